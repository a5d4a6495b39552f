#include <algorithm>

#include "core/time/timer_rules.hpp"

namespace hive::core {
namespace {

constexpr const char* gaps_key = "gaps";
/// Beyond so many the oldest two become one.
constexpr std::size_t gaps_max = 64;
constexpr std::size_t gap_bytes = 16;

/// Nothing that was there when the oldest gap ended is kept any more.
bool is_oldest_over(const context& on) {
  const core_limits& limits = on.state.limits;
  const time_gap& oldest = on.state.gaps.front();
  std::int64_t longest_ms = std::max(limits.retention_ms, limits.event_retention_ms);
  on.state.signatures.limits().for_each_queue([&](const v1::Queue& queue) {
    const v1::Retention& times = queue.retention();
    longest_ms =
        std::max({longest_ms, queue.retention_ms(), times.completed_ms(), times.failed_ms(), times.canceled_ms()});
  });
  return purge_due(on, oldest.end_unix_ms - 1, longest_ms) <= on.now;
}

void store_gaps(context& on) {
  std::string bytes;
  for (const time_gap& gap : on.state.gaps) {
    bytes += key{}.time(gap.end_unix_ms).time(gap.ms).view();
  }
  on.tables.put(table::meta, gaps_key, bytes);
}

}  // namespace

v1::Outcome apply_note_gap(context& on, const v1::NoteGap& command) {
  if (command.gap_ms() < 1) return refuse(errc::invalid_argument, "must be at least 1", "gap_ms");
  auto& gaps = on.state.gaps;
  // A task's own retention can be longer than any other, so gaps stay while there is room for them.
  const std::size_t kept_min = gaps_max - 1;
  while (gaps.size() > kept_min && is_oldest_over(on)) gaps.erase(gaps.begin());
  if (gaps.size() == gaps_max) {
    gaps[1].ms = due_after(gaps[1].ms, gaps[0].ms);
    gaps.erase(gaps.begin());
  }
  gaps.push_back({on.now, command.gap_ms()});
  store_gaps(on);
  return {};
}

std::vector<time_gap> load_gaps(const table_reader& tables) {
  std::vector<time_gap> gaps;
  const auto bytes = tables.get(table::meta, gaps_key);
  if (!bytes) return gaps;
  if (bytes->size() % gap_bytes != 0) throw table_error(errc::data_loss, "meta gaps is invalid");
  for (std::size_t at = 0; at < bytes->size(); at += gap_bytes) {
    gaps.push_back(
        {static_cast<std::int64_t>(read_u64(*bytes, at)), static_cast<std::int64_t>(read_u64(*bytes, at + 8))});
  }
  return gaps;
}

}  // namespace hive::core
