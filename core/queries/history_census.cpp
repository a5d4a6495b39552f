#include "core/queries/history_census.hpp"

#include <algorithm>
#include <limits>
#include <utility>

#include "core/records/event_numbering.hpp"
#include "core/records/retention_rows.hpp"
#include "hive/v1/task.pb.h"

namespace hive::core {
namespace {

constexpr std::size_t census_timers_per_step = 20'000;
constexpr std::size_t census_sample_max = 2'048;
constexpr std::size_t census_first_tasks = 512;
constexpr std::uint64_t census_event_samples = 256;

/// Fibonacci hashing, so that every tenth task failing does not skew the sample. Each pass chooses the same tasks,
/// whose pages therefore stay cached.
bool is_in_sample(std::uint64_t id, std::uint64_t weight) {
  return id * 0x9e3779b97f4a7c15ULL <= std::numeric_limits<std::uint64_t>::max() / weight;
}

std::vector<std::uint64_t> first_failed_tasks(const table_reader& tables) {
  std::vector<std::uint64_t> ids;
  const key failed = key{}.u8(static_cast<std::uint8_t>(v1::TASK_STATE_FAILED));
  tables.scan(table::task_by_state, failed, [&](std::string_view row, std::string_view) {
    if (!row.starts_with(failed.view())) return false;
    ids.push_back(read_u64(row, 1));
    return ids.size() < census_first_tasks;
  });
  return ids;
}

void measure_events(const table_reader& tables, history_figures& figures) {
  const event_span stored = stored_events(tables);
  const event_numbering numbering{tables};
  const std::uint64_t count = numbering.count(stored.first, stored.end);
  figures.event_count = count;
  scan_events(tables, stored.first, [&](const v1::Event& event) {
    figures.events.since_unix_ms = event.time_unix_ms();
    return false;
  });
  const std::uint64_t samples = std::min(count, census_event_samples);
  for (std::uint64_t i = 0; i < samples; ++i) {
    const std::uint64_t seq = numbering.after(stored.first, i * count / samples);
    tables.scan_back(table::event, key{}.u64(seq + 1), [&](std::string_view row, std::string_view value) {
      const std::uint64_t in_row = std::max<std::uint64_t>(count_events(read_u64(row, 0), value), 1);
      figures.events.bytes += (row.size() + value.size()) * count / samples / in_row;
      return false;
    });
  }
}

}  // namespace

void history_census::consider(std::uint64_t id) {
  if (first_to_expire_.size() < census_first_tasks) first_to_expire_.push_back(id);
  if (!is_in_sample(id, weight_)) return;
  sample_.push_back(id);
  if (sample_.size() <= census_sample_max) return;
  // A task that was retried has several timers.
  std::ranges::sort(sample_);
  sample_.erase(std::unique(sample_.begin(), sample_.end()), sample_.end());
  if (sample_.size() <= census_sample_max / 2) return;
  weight_ *= 2;
  std::erase_if(sample_, [this](std::uint64_t one) { return !is_in_sample(one, weight_); });
}

history_figures history_census::evaluate(const table_reader& tables, std::int64_t now_unix_ms) const {
  history_figures figures;
  // The groups overlap, so the largest sum counts.
  const auto measure = [&](const std::vector<std::uint64_t>& ids, std::uint64_t weight) {
    history_figures group;
    for (const std::uint64_t id : ids) {
      const auto task = read_finished_task(tables, id, now_unix_ms);
      if (!task) continue;
      group.of(task->kind).bytes += task->bytes * weight;
      history_part& part = figures.of(task->kind);
      part.bytes = std::max(part.bytes, group.of(task->kind).bytes);
      if (part.since_unix_ms == 0 || task->ended_unix_ms < part.since_unix_ms) part.since_unix_ms = task->ended_unix_ms;
    }
  };
  measure(sample_, weight_);
  if (weight_ > 1) {
    measure(first_to_expire_, 1);
    measure(first_failed_tasks(tables), 1);
  }
  measure_events(tables, figures);
  return figures;
}

std::optional<history_figures> history_census::step(const table_reader& tables, std::int64_t now_unix_ms) {
  std::size_t rows = 0;
  const std::string from = std::exchange(next_timer_, {});
  tables.scan(table::timer, from, [&](std::string_view row, std::string_view value) {
    if (++rows > census_timers_per_step) {
      next_timer_ = row;
      return false;
    }
    if (static_cast<timer_kind>(read_number(row, 8, 1)) != timer_kind::retention) return true;
    for (const std::uint64_t id : retained_tasks(row, value)) consider(id);
    return true;
  });
  if (!next_timer_.empty()) return std::nullopt;
  return std::exchange(*this, history_census{}).evaluate(tables, now_unix_ms);
}

}  // namespace hive::core
