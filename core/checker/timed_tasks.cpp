#include "core/checker/timed_tasks.hpp"

#include <limits>
#include <string_view>

#include "core/records/retention_rows.hpp"
#include "core/records/timer_rows.hpp"

namespace hive::core::views {

bool timed_tasks::contains(std::uint64_t id) {
  const std::uint64_t group = id / retention_group_size;
  if (group < begin_ || group >= end_) load_from(group);
  const auto found = bits_.find(group);
  return found != bits_.end() && (found->second & retention_bit(id)) != 0;
}

void timed_tasks::load_from(std::uint64_t group) {
  bits_.clear();
  begin_ = group;
  end_ = std::numeric_limits<std::uint64_t>::max();
  scan_timers(tables_, [this](std::string_view row, std::string_view value) {
    if (row.size() != timer_row_bytes || kind_of_timer(row) != kind_) return true;
    // Only retention timers share rows.
    for (const std::uint64_t id : retained_tasks(row, kind_ == timer_kind::retention ? value : "")) add(id);
    return true;
  });
}

void timed_tasks::add(std::uint64_t id) {
  const std::uint64_t group = id / retention_group_size;
  if (group < begin_ || group >= end_) return;
  bits_[group] |= retention_bit(id);
  if (bits_.size() <= groups_max_) return;
  end_ = bits_.rbegin()->first;
  bits_.erase(end_);
}

}  // namespace hive::core::views
