#include "core/families/throttling.hpp"

#include <algorithm>
#include <string>

#include "core/admission/array_record.hpp"
#include "core/admission/family_load.hpp"
#include "core/plan_documents/document_rows.hpp"
#include "core/plan_validation/sub_plan_rules.hpp"
#include "core/records/record_reader.hpp"
#include "core/state/plan_record.hpp"
#include "core/tasks/child_links.hpp"
#include "core/tasks/task_transitions.hpp"

namespace hive::core {
namespace {

/// Once a family has so many calling types, every type counts as one. Part of the rules.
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

}  // namespace

v1::FamilyLoad load_of_family(const context& on, std::uint64_t root) {
  return read_family_load(on.tables, root).value_or(v1::FamilyLoad{});
}

bool throttle_sub_plan(context& on, task_id id, const v1::TaskStatus& status) {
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
  if (status.has_kept_units()) return false;  // the pending work may be waiting for them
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

}  // namespace hive::core
