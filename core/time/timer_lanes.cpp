#include "core/time/timer_lanes.hpp"

#include <map>
#include <utility>

#include "core/records/failed_timers.hpp"
#include "core/records/family_rows.hpp"
#include "core/records/record_reader.hpp"

namespace hive::core {
namespace {

// All of these are part of the rules. Moving a timer writes two rows, which count against the tick's budget.
constexpr std::size_t newest_in_full = 1'500;
/// Beyond that, only a few timers of each due time and kind are read, so that a large group hides no older one.
constexpr std::size_t newest_of_group = 16;
constexpr std::size_t newest_max = 2'000;
constexpr std::size_t oldest_moved_max = 1'000;
constexpr std::size_t oldest_read_max = 5'000;
/// The due time and the kind.
constexpr std::size_t timer_group_bytes = 9;
/// Owners below this are signatures, and those from 2^48 on are tasks.
constexpr std::uint64_t first_kind_owner = std::uint64_t{1} << 32U;

timer_class class_of_timer(timer_kind kind) {
  switch (kind) {
    case timer_kind::ready:
    case timer_kind::queue_timeout:
    case timer_kind::run_timeout:
    case timer_kind::total_timeout:
    case timer_kind::cancel_grace:
    case timer_kind::plan_deadline:
    case timer_kind::journal_due:
    case timer_kind::limit_key:
    case timer_kind::token_expiry:
    case timer_kind::schedule_start:
      return timer_class::deadline;
    // No default, so that the compiler asks for the class of a new kind.
    case timer_kind::retention:
    case timer_kind::plan_sweep:
    case timer_kind::plan_upload:
    case timer_kind::release:
    case timer_kind::event_retention:
    case timer_kind::worker_retention:
    case timer_kind::array_sweep:
    case timer_kind::hold_retention:
    case timer_kind::purged_stream:
    case timer_kind::queue_sort:
    case timer_kind::plan_line:
    case timer_kind::bulk_change:
    case timer_kind::journal_purge:
    case timer_kind::child_sweep:
    case timer_kind::child_end:
    case timer_kind::sub_plan:
    case timer_kind::sub_plan_sweep:
    case timer_kind::signal_wait:
    case timer_kind::files:
    case timer_kind::call_expiry:
    case timer_kind::sender_key_expiry:
    case timer_kind::stream_trim:
    case timer_kind::ask_check:
    case timer_kind::drain_sweep:
    case timer_kind::recovery:
    case timer_kind::array_gather:
    case timer_kind::ancestor_check:
    case timer_kind::family_turn:
      break;
  }
  return timer_class::background;
}

/// Finds the owners of the timers that one tick moves.
class timer_owners {
 public:
  explicit timer_owners(const table_reader& tables) : tables_(tables) {}

  std::uint64_t of(const due_timer& timer) {
    const task_id task = owner_of_timer(tables_, timer.row, timer.value);
    const std::optional<std::uint64_t> owner = task.is_set() ? of_task(task.value) : std::nullopt;
    return owner.value_or(first_kind_owner + static_cast<std::uint64_t>(kind_of_timer(timer.row)));
  }

 private:
  std::optional<std::uint64_t> of_task(std::uint64_t id) {
    const auto status = views::read_status(tables_, id);
    if (!status) return std::nullopt;
    if (status->has_family()) return status->family().root_task_id();
    if (status->plan_id() != 0) {
      const auto [known, is_new] = plan_roots_.try_emplace(status->plan_id());
      if (is_new) known->second = find_family_place(tables_, id, *status).root_task_id();
      return known->second;
    }
    const bool stands_alone = !status->has_parent() && !status->has_children() && !status->is_plan_parent() &&
                              !status->is_array() && status->array_id() == 0;
    return stands_alone ? status->signature_id() : find_family_place(tables_, id, *status).root_task_id();
  }

  const table_reader& tables_;
  std::map<std::uint64_t, std::uint64_t> plan_roots_;
};

void collect_to_move(std::vector<due_timer>& timers, std::string_view row, std::string_view value) {
  if (kind_of_timer(row) != timer_kind::retention) timers.push_back({std::string{row}, std::string{value}});
}

std::vector<due_timer> read_newest_due(const context& on) {
  std::vector<due_timer> timers;
  std::size_t read = 0;
  std::string before{key{}.u64(static_cast<std::uint64_t>(on.now) + 1).view()};
  for (bool skips_group = true; skips_group && read < newest_max;) {
    skips_group = false;
    std::string group;
    std::size_t of_group = 0;
    on.tables.scan_back(table::timer, before, [&](std::string_view row, std::string_view value) {
      if (row.substr(0, timer_group_bytes) != group) of_group = 0;
      if (of_group++ == 0) group = row.substr(0, timer_group_bytes);
      collect_to_move(timers, row, value);
      const bool is_sampled = ++read >= newest_in_full || kind_of_timer(row) == timer_kind::retention;
      skips_group = is_sampled && of_group >= newest_of_group;
      return !skips_group && read < newest_max;
    });
    before = group;
  }
  return timers;
}

/// Advances `from`, which starts over when it reaches the present.
std::vector<due_timer> read_oldest_due(const context& on, std::string& from) {
  std::vector<due_timer> timers;
  std::size_t read = 0;
  std::string next;
  on.tables.scan(table::timer, from, [&](std::string_view row, std::string_view value) {
    if (due_of_timer(row) > on.now) return false;
    if (read++ == oldest_read_max || timers.size() == oldest_moved_max) {
      next = row;
      return false;
    }
    collect_to_move(timers, row, value);
    return true;
  });
  from = std::move(next);
  return timers;
}

void move_to_lanes(context& on, const std::vector<due_timer>& timers, timer_owners& owners) {
  for (const due_timer& timer : timers) {
    on.state.timer_at_work = timer.row;  // a tick that throws must set a timer aside, or every later one throws too
    const auto of = static_cast<std::uint8_t>(class_of_timer(kind_of_timer(timer.row)));
    const key in_lane = key{}.u8(of).u64(owners.of(timer)).bytes(timer.row);
    // The key was armed again, for something else, in the millisecond in which it first moved. This one moves later.
    if (!timer.value.empty() && on.tables.get(table::timer_backlog, in_lane).value_or(timer.value) != timer.value)
      continue;
    on.tables.erase(table::timer, timer.row);
    on.tables.put(table::timer_backlog, in_lane, timer.value);
  }
}

}  // namespace

bool has_timer_backlog(const context& on) {
  return on.tables.get(table::timer_backlog, lane_cursors_key()).has_value();
}

lane_cursors load_lane_cursors(const context& on) {
  const auto row = on.tables.get(table::timer_backlog, lane_cursors_key());
  if (!row) return {};
  return {read_u64(*row, 0), read_u64(*row, 8), std::string{row->substr(16)}};
}

void store_lane_cursors(context& on, const lane_cursors& cursors) {
  if (const auto due = next_timer_due(on.tables); !due || *due > on.now) {
    on.tables.erase(table::timer_backlog, lane_cursors_key());
    return;
  }
  on.tables.put(table::timer_backlog, lane_cursors_key(),
                key{}.u64(cursors.deadline_owner).u64(cursors.background_owner).bytes(cursors.sorted_to));
}

void sort_due_timers(context& on, lane_cursors& cursors) {
  timer_owners owners{on.tables};
  move_to_lanes(on, read_newest_due(on), owners);
  move_to_lanes(on, read_oldest_due(on, cursors.sorted_to), owners);
}

std::vector<due_timer> read_lane(const context& on, timer_class of, std::uint64_t owner_from, std::size_t count_max) {
  std::vector<due_timer> timers;
  const key from = key{}.u8(static_cast<std::uint8_t>(of)).u64(owner_from);
  on.tables.scan(table::timer_backlog, from, [&](std::string_view row, std::string_view value) {
    if (!row.starts_with(timers.empty() ? from.view().substr(0, 1) : timers.front().lane)) return false;
    timers.push_back(
        {std::string{row.substr(timer_lane_bytes)}, std::string{value}, std::string{row.substr(0, timer_lane_bytes)}});
    return timers.size() < count_max;
  });
  return timers;
}

bool take_timer(context& on, const due_timer& timer) {
  const bool is_there = timer.lane.empty()
                            ? on.tables.erase(table::timer, timer.row)
                            : on.tables.erase(table::timer_backlog, key{}.bytes(timer.lane).bytes(timer.row));
  if (is_there) on.state.timer_at_work.assign(timer.row).append(timer.lane);
  return is_there;
}

std::string_view restore_timer(context& on, std::string_view timer_at_work) {
  if (timer_at_work.size() <= timer_row_bytes) return timer_at_work;
  const std::string_view row = timer_at_work.substr(0, timer_row_bytes);
  const key in_lane = key{}.bytes(timer_at_work.substr(timer_row_bytes)).bytes(row);
  // If the tick that failed had moved the timer, it is back already.
  if (const auto value = on.tables.get(table::timer_backlog, in_lane)) {
    on.tables.put(table::timer, row, std::string{*value});
    on.tables.erase(table::timer_backlog, in_lane);
  }
  return row;
}

}  // namespace hive::core
