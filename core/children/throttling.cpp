#include "core/children/throttling.hpp"

#include <algorithm>
#include <optional>
#include <string>

#include "core/arrays/arrays.hpp"
#include "core/children/children.hpp"
#include "core/children/family_load.hpp"
#include "core/children/throttled_time.hpp"
#include "core/journal/journal_rows.hpp"
#include "core/machine/row_budget.hpp"
#include "core/plan_documents/document_rows.hpp"
#include "core/plan_validation/sub_plan_rules.hpp"
#include "core/plans/plan_record.hpp"
#include "core/records/record_reader.hpp"
#include "core/recovery/task_at_work.hpp"
#include "core/sub_plans/sub_plans.hpp"

namespace hive::core {
namespace {

// All of these are part of the rules.
constexpr std::uint32_t tasks_per_turn = 10;
/// A turn is followed by a pause of a microsecond for each task that it created and each one that is pending. A family
/// at its bound thus grows by 100 tasks a second, and by 10 when ten times as much is pending.
constexpr std::uint64_t pause_units_per_ms = 1'000;
constexpr std::int64_t turn_pause_ms_min = 100;
constexpr std::int64_t turn_pause_ms_max = 60'000;
/// The calls of a function come later and cannot be charged to its turn, so its start counts as so many tasks.
constexpr std::uint64_t function_start_cost = 100;
/// Once a family has so many calling types, every type counts as one.
constexpr int calling_types_max = 64;

static_assert(task_tier((child_depth_max + 1) * (sub_plan_depth_max + 1)) < tier_of_line(~std::uint32_t{0}));

bool is_calling_type(const v1::FamilyLoad& load, const std::string& type) {
  const auto& types = load.calling_types();
  return types.size() == calling_types_max || std::find(types.begin(), types.end(), type) != types.end();
}

/// Whether a step or item stays within its share of the bound if it creates `count` tasks. Each plan divides its share
/// equally among its steps, and each array among its items, so the shares at one depth add up to the bound at most.
/// A called task has no share, because the number of calls is not known in advance.
bool fits_share(const context& on, v1::TaskStatus step, std::uint64_t count) {
  while (step.plan_id() != 0 && count <= family_pending_max) {
    if (is_item(step)) count *= require_array(on, step.array_id()).row.count();
    const auto plan = views::read_plan(on.tables, step.plan_id());
    if (!plan) return false;
    count *= plan->step_count();
    auto above = load_status(on, task_id{plan->parent_step_id() != 0 ? plan->parent_step_id() : step.plan_id()});
    if (!above) return false;
    if (plan->parent_step_id() == 0) return !above->has_parent() && count <= family_pending_max;
    step = *std::move(above);
  }
  return false;
}

bool is_small_sub_plan(const context& on, const v1::TaskStatus& step) {
  if (!fits_share(on, step, 1)) return false;  // saves reading the document
  const plan_id outer{step.plan_id()};
  const std::uint64_t root = root_of(outer.value, views::read_plan(on.tables, outer.value).value_or(v1::PlanSpec{}));
  const auto head = read_document_part(on.tables, root, require_plan_step(on, outer, step.step_index()).sub_plan(), 0);
  return head && fits_share(on, step, head->step_count());
}

/// All items and copies of one step of a plan file share a line, and so do the called tasks of one type. Lines are
/// served from the highest number down, so earlier steps get higher numbers.
std::uint32_t line_of(const context& on, const v1::TaskStatus& status, std::uint32_t tier) {
  constexpr std::uint32_t line_mask = (std::uint32_t{1} << line_bits) - 1;
  constexpr std::uint32_t hash_factor = 65'599;
  std::uint32_t hash = 0;
  if (const auto plan = views::read_plan(on.tables, status.plan_id())) {
    hash = plan->document_number() * hash_factor + status.step_index();
  } else {
    for (const char one : type_of(on, status)) hash = hash * hash_factor + static_cast<unsigned char>(one);
  }
  return (tier << line_bits) | (~hash & line_mask);
}

/// The task goes on when the tier of `line` is no longer throttled, or when it gets a turn.
void enqueue_throttled(context& on, std::uint64_t root, v1::FamilyLoad& load, std::uint32_t line, task_id id) {
  on.tables.put(table::family_throttled, throttled_prefix(root, line).time(on.now).u64(id.value), {});
  if (load.turn_unix_ms() != 0) return;
  load.set_turn_unix_ms(due_after(on.now, turn_pause_ms_min));
  arm_timer(on, load.turn_unix_ms(), timer_kind::family_turn, root);
  store_family_load(on, root, load);
}

v1::FamilyLoad load_of_family(const context& on, std::uint64_t root) {
  return read_family_load(on.tables, root).value_or(v1::FamilyLoad{});
}

/// The oldest row of the highest line below `line_end`.
std::optional<std::string> first_throttled(const context& on, std::uint64_t root, std::uint32_t line_end) {
  std::optional<std::uint32_t> line;
  on.tables.scan_back(table::family_throttled, throttled_prefix(root, line_end),
                      [&](std::string_view row, std::string_view) {
                        if (read_u64(row, 0) == root) line = line_of_throttled(row);
                        return false;
                      });
  std::optional<std::string> first;
  if (!line) return first;
  on.tables.scan(table::family_throttled, throttled_prefix(root, *line), [&](std::string_view row, std::string_view) {
    first = row;
    return false;
  });
  return first;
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

bool throttle_sub_plan(context& on, task_id id, const v1::TaskStatus& status) {
  if (!on.has_level_21()) return false;
  const v1::FamilyPlace place = find_family_place(on.tables, id.value, status);
  auto load = read_family_load(on.tables, place.root_task_id());
  if (!load || !is_throttled(*load, task_tier(place.depth())) || is_small_sub_plan(on, status)) return false;
  enqueue_throttled(on, place.root_task_id(), *load, line_of(on, status, task_tier(place.depth())), id);
  return true;
}

std::uint32_t throttle_items(context& on, task_id id, const v1::TaskStatus& status, std::uint32_t wanted) {
  const v1::FamilyPlace place = find_family_place(on.tables, id.value, status);
  auto load = read_family_load(on.tables, place.root_task_id());
  if (!load || !is_throttled(*load, array_tier(place.depth()))) return wanted;
  array_record array = require_array(on, status.array_id());
  // The arrays of an outermost plan are within their own bounds. Items that were set aside are no new work.
  const bool creates_work = array.row.are_items_queued() ? place.depth() > 0
                                                         : is_throttled(*load, task_tier(place.depth())) &&
                                                               is_calling_type(*load, type_of(on, status));
  if (!creates_work || array.row.set_aside() != 0) return wanted;
  if (array.row.are_items_queued() && fits_share(on, status, array.row.count())) return wanted;
  if (array.row.family().has_turn()) {
    array.row.mutable_family()->clear_has_turn();
    store_array(on, array);
    return std::min(wanted, array.row.are_items_queued() ? tasks_per_turn : 1);
  }
  enqueue_throttled(on, place.root_task_id(), *load, line_of(on, status, array_tier(place.depth())), id);
  if (!array.row.has_family()) *array.row.mutable_family() = place;
  array.row.set_is_held_up(true);
  store_array(on, array);
  return 0;
}

bool throttle_task(context& on, task_id id, v1::TaskStatus& status) {
  if (status.family().has_turn()) {
    status.mutable_family()->clear_has_turn();
    return false;
  }
  // A retry repeats calls that it has made, and a function's cleanup has a deadline.
  if ((status.attempt() != 0 && !status.journal().is_waking()) || is_undoing(status)) return false;
  const v1::FamilyPlace place = find_family_place(on.tables, id.value, status);
  auto load = read_family_load(on.tables, place.root_task_id());
  if (!load || !is_throttled(*load, task_tier(place.depth())) || !is_calling_type(*load, type_of(on, status)))
    return false;
  // It waits a tier lower, so that tasks are not queued again faster than workers take them. For the same reason it
  // counts as pending from now on, even in an outermost plan.
  enqueue_throttled(on, place.root_task_id(), *load, line_of(on, status, array_tier(place.depth())), id);
  transition(on, id, status, v1::TASK_STATE_SCHEDULED, v1::REASON_THROTTLED);
  *status.mutable_family() = place;
  store_status(on, id, status);
  return true;
}

void note_call(context& on, const v1::TaskStatus& caller, const v1::FamilyPlace& child) {
  auto load = read_family_load(on.tables, child.root_task_id());
  if (!load || !is_throttled(*load, task_tier(child.depth() - 1)) || is_calling_type(*load, type_of(on, caller)))
    return;
  load->add_calling_types(type_of(on, caller));
  store_family_load(on, child.root_task_id(), *load);
}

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
