// Lets the work that core/families/throttling.hpp has held back go on.
#include <algorithm>
#include <optional>
#include <string>

#include "core/admission/family_load.hpp"
#include "core/arrays/arrays.hpp"
#include "core/children/children.hpp"
#include "core/families/throttled_time.hpp"
#include "core/families/throttling.hpp"
#include "core/journal/journal_rows.hpp"
#include "core/state/row_budget.hpp"
#include "core/state/task_at_work.hpp"
#include "core/sub_plans/sub_plans.hpp"
#include "core/tables/scans.hpp"
#include "core/tasks/task_hooks.hpp"
#include "core/tasks/task_transitions.hpp"

namespace hive::core {
namespace {

// All of these are part of the rules.
/// A turn is followed by a pause of a microsecond for each task that it created and each one that is pending. A family
/// at its bound thus grows by 100 tasks a second, and by 10 when ten times as much is pending.
constexpr std::uint64_t pause_units_per_ms = 1'000;
constexpr std::int64_t turn_pause_ms_max = 60'000;
/// The calls of a function come later and cannot be charged to its turn, so its start counts as so many tasks.
constexpr std::uint64_t function_start_cost = 100;

/// The oldest row of the highest line below `line_end`.
std::optional<std::string> first_throttled(const context& on, std::uint64_t root, std::uint32_t line_end) {
  std::optional<std::uint32_t> line;
  on.tables.scan_back(table::family_throttled, throttled_prefix(root, line_end),
                      [&](std::string_view row, std::string_view) {
                        if (read_u64(row, 0) == root) line = line_of_throttled(row);
                        return false;
                      });
  if (!line) return std::nullopt;
  return first_key(on.tables, table::family_throttled, throttled_prefix(root, *line));
}

constexpr std::uint32_t all_lines = ~std::uint32_t{0};

/// Returns the cost of what it will create later.
std::uint64_t resume_array(context& on, const v1::TaskStatus& status, bool has_turn) {
  array_record array = require_array(on, status.array_id());
  if (!array.row.is_held_up() || !array.row.has_family()) return 0;
  array.row.set_is_held_up(false);
  array.row.mutable_family()->set_has_turn(has_turn);
  store_array(on, array);
  if (!array.row.are_items_queued()) return function_start_cost;
  queue_items(on, array);  // at once, so that the next array sees these items as pending
  return 0;
}

/// Lets the task of a throttled row go on, if it still waits. Returns the cost of what it will create later.
std::uint64_t resume_throttled(context& on, const std::string& row, bool has_turn) {
  on.tables.erase(table::family_throttled, row);
  const task_id id{task_of_throttled(row)};
  const working_on next{on, id};
  auto status = load_status(on, id);
  if (!status) return 0;
  extend_run_timeouts_above(on, *status, on.now - since_of_throttled(row));
  if (status->reason() == v1::REASON_ITEMS && status->state() == v1::TASK_STATE_RUNNING)
    return resume_array(on, *status, has_turn);
  if (status->reason() == v1::REASON_SUB_PLAN) resume_sub_plan(on, id);
  if (status->reason() != v1::REASON_THROTTLED) return 0;
  status->mutable_family()->set_has_turn(has_turn);
  if (status->journal().is_waking()) {
    queue_waking({on, id, *status});
    store_status(on, id, *status);
    admit_task(on, id, *status);
  } else {
    requeue_task(on, id, *status, v1::REASON_WAITS_FOR_WORKER);
  }
  return function_start_cost;
}

/// Resumes the tiers that are no longer throttled, the highest first. Returns false if the budget ended before.
bool resume_unthrottled(context& on, std::uint64_t root) {
  const std::uint32_t count_max = std::max<std::uint32_t>(1, on.state.limits.sweep_steps_max);
  for (std::uint32_t count = 0;; ++count) {
    const auto row = first_throttled(on, root, all_lines);
    if (!row || is_throttled(load_of_family(on, root), tier_of_throttled(*row))) return true;
    if (count == count_max || (count > 0 && is_budget_spent(on))) return false;
    resume_throttled(on, *row, /*has_turn=*/false);
  }
}

/// Lets a little work of the next line in rotation go on, and sets the time of the next turn.
void give_turn(context& on, std::uint64_t root) {
  v1::FamilyLoad load = load_of_family(on, root);
  std::uint32_t line = load.turn_tier();  // the line's number, which begins with its tier
  auto row = first_throttled(on, root, line);
  if (!row) row = first_throttled(on, root, all_lines);
  const std::uint32_t tier = row ? tier_of_throttled(*row) : 0;
  std::uint64_t created = 0;
  while (row && tier_of_throttled(*row) == tier && created < tasks_per_turn) {
    line = line_of_throttled(*row);
    const std::uint64_t before = pending_from(load, tier + 1);
    const std::uint64_t later = resume_throttled(on, *row, /*has_turn=*/true);
    load = load_of_family(on, root);
    const std::uint64_t after = pending_from(load, tier + 1);
    created += std::max<std::uint64_t>({1, later, after - std::min(before, after)});
    row = first_throttled(on, root, line + 1);
  }
  const auto pause_ms = static_cast<std::int64_t>(created * pending_from(load, tier + 1) / pause_units_per_ms);
  load.set_turn_tier(line);
  load.set_turn_unix_ms(due_after(on.now, std::clamp(pause_ms, turn_pause_ms_min, turn_pause_ms_max)));
  arm_timer(on, load.turn_unix_ms(), timer_kind::family_turn, root);
  store_family_load(on, root, load);
}

}  // namespace

void on_family_turn(context& on, std::uint64_t root) {
  const std::int64_t turn_unix_ms = load_of_family(on, root).turn_unix_ms();
  if (turn_unix_ms == 0) return;
  if (!resume_unthrottled(on, root)) arm_timer(on, on.now, timer_kind::family_turn, root);
  if (turn_unix_ms <= on.now && first_throttled(on, root, all_lines)) give_turn(on, root);
  if (first_throttled(on, root, all_lines)) return;
  v1::FamilyLoad load = load_of_family(on, root);
  // The pause after a turn stands, or work that arrives meanwhile would get the next one early.
  if (load.turn_unix_ms() > on.now && is_throttled(load, 0)) return;
  load.clear_turn_unix_ms();
  load.clear_turn_tier();
  store_family_load(on, root, load);
}

}  // namespace hive::core
