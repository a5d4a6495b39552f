#include "core/tasks/backoff.hpp"

#include <algorithm>
#include <limits>

#include "core/records/journal_reader.hpp"
#include "core/state/plan_record.hpp"
#include "core/state/task_state.hpp"

namespace hive::core {
namespace {

constexpr std::int64_t permille_whole = 1000;

// splitmix64 (Steele, Lea, Flood 2014): spreads the bits of small numbers.
std::uint64_t mix(std::uint64_t value) {
  value += 0x9e3779b97f4a7c15ULL;
  value = (value ^ (value >> 30U)) * 0xbf58476d1ce4e5b9ULL;
  value = (value ^ (value >> 27U)) * 0x94d049bb133111ebULL;
  return value ^ (value >> 31U);
}

// value * factor / 1000, capped; value >= 0, factor > 0.
std::int64_t scale(std::int64_t value, std::int64_t factor, std::int64_t cap) {
  if (value / permille_whole > cap / factor) return cap;
  const std::int64_t whole = value / permille_whole * factor;
  const std::int64_t rest = value % permille_whole * factor / permille_whole;
  return rest > cap - whole ? cap : whole + rest;
}

}  // namespace

std::uint32_t attempts_of(const v1::RetryPolicy& policy, const core_limits& limits) {
  return policy.max_attempts() == 0 ? limits.retry_attempts : policy.max_attempts();
}

std::uint32_t attempts_left_of(const v1::TaskStatus& status, const v1::RetryPolicy& policy, const core_limits& limits) {
  const std::uint32_t allowed = attempts_of(policy, limits);
  if (is_undoing(status)) return 1;
  return std::max(allowed - std::min(allowed, status.failures()), is_persistent_child(status) ? 2U : 1U);
}

std::int64_t backoff_ms(const v1::RetryPolicy& policy, const core_limits& limits, std::uint32_t failures, task_id id,
                        std::uint32_t attempt_number) {
  const auto or_default = [](std::int64_t value, std::int64_t standard) { return value > 0 ? value : standard; };
  const std::int64_t cap = or_default(policy.backoff_max_ms(), limits.backoff_max_ms);
  const std::int64_t multiplier = or_default(policy.backoff_multiplier_permille(), limits.backoff_multiplier_permille);
  std::int64_t delay = std::min(cap, or_default(policy.backoff_initial_ms(), limits.backoff_initial_ms));
  if (multiplier > permille_whole) {
    for (std::uint32_t i = 1; i < failures && delay < cap; ++i) {
      const std::int64_t next = scale(delay, multiplier, cap);
      if (next == delay) break;  // too small to grow in whole milliseconds
      delay = next;
    }
  }
  const auto jitter = std::min<std::int64_t>(policy.jitter_permille(), permille_whole);
  if (jitter == 0) return delay;
  const std::int64_t span = scale(delay, jitter, std::numeric_limits<std::int64_t>::max() - 1);
  const std::uint64_t hash = mix(id.value ^ mix(attempt_number));
  return delay - static_cast<std::int64_t>(hash % (static_cast<std::uint64_t>(span) + 1));
}

std::int64_t return_backoff_ms(const core_limits& limits, std::uint32_t returns) {
  const std::int64_t cap = std::max(limits.return_backoff_ms, limits.backoff_max_ms);
  std::int64_t delay = limits.return_backoff_ms;
  for (std::uint32_t i = 1; i < returns && delay > 0 && delay < cap; ++i) delay = delay > cap / 2 ? cap : delay * 2;
  return delay;
}

bool is_in_retry_time(const context& on, v1::TaskStatus& status, std::int64_t due_unix_ms) {
  if (!status.has_rules()) return true;
  const std::int64_t time_ms = require_plan_step(on, plan_id{status.plan_id()}, status.step_index()).retry_time_ms();
  if (time_ms == 0) return true;
  if (status.failures() == 1) status.set_retry_until_unix_ms(due_after(status.leased_unix_ms(), time_ms));
  return due_unix_ms <= status.retry_until_unix_ms();
}

}  // namespace hive::core
