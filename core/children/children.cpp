#include "core/children/children.hpp"

#include <string>
#include <vector>

#include "core/admission/family_load.hpp"
#include "core/families/throttling.hpp"
#include "core/records/journal_reader.hpp"
#include "core/records/record_reader.hpp"
#include "core/requests/plan_create.hpp"
#include "core/requests/task_rules.hpp"
#include "core/scope/array_rows.hpp"
#include "core/state/row_budget.hpp"
#include "core/state/task_at_work.hpp"
#include "core/sub_plans/sub_plans.hpp"
#include "core/tasks/child_links.hpp"
#include "core/tasks/inheritance.hpp"
#include "core/tasks/uniqueness.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

/// A child that is not detached ends with the tasks above it, so it could never start behind one of them.
std::optional<error> check_child_can_start(const context& on, const child_order& order) {
  const v1::Unique& unique = order.task.unique();
  if (unique.lasting() != v1::Unique::WAITING || order.link.is_detached()) return std::nullopt;
  for (task_id above{order.link.task_id()}; above.is_set();) {
    const auto status = load_status(on, above);
    if (!status) break;
    if (waits_for_task(on, unique, above, *status)) {
      return error{errc::failed_precondition,
                   "the child would start only after " + to_string(above) +
                       ", which has the same unique key and waits for it; detach the child, or give it another key",
                   "unique.key"};
    }
    if (status->has_parent()) {
      above = task_id{status->parent().is_detached() ? 0 : status->parent().task_id()};
    } else {
      above = task_id{is_item(*status) ? read_array(on.tables, status->array_id()).task_id() : status->plan_id()};
    }
  }
  return std::nullopt;
}

v1::Outcome create_child(context& on, const child_order& order) {
  const v1::TaskSpec parent = require_spec_without_payload(on, task_id{order.link.task_id()});
  const bool has_key =
      !(order.plan != nullptr ? order.plan->begin().idempotency_key() : order.task.idempotency_key()).empty();
  if (has_key)
    return refuse(invalid("idempotency_key", "cannot be set for a child, which is started only once anyway"));
  const inheritance for_work{.takes_priority = !order.has_priority, .takes_fairness = true};
  if (order.plan == nullptr) {
    if (const auto stuck = check_child_can_start(on, order)) return refuse(*stuck);
    v1::CreateTask create;
    inherit(parent, for_work, *create.mutable_spec() = order.task);
    return apply_create_task(on, create);
  }
  v1::CreatePlan create = *order.plan;
  inherit(parent, {.takes_priority = !order.has_priority}, *create.mutable_begin()->mutable_parent_spec());
  for (v1::PlannedStep& step : *create.mutable_steps()) {
    const bool needs_worker = !step.step().needs_no_worker() && !step.step().has_wait();
    if (needs_worker) inherit(parent, for_work, *step.mutable_task());
  }
  return apply_create_plan(on, create);
}

bool is_spared(const context& on, const v1::TaskStatus& parent, task_id child) {
  const auto status = load_status(on, child);
  return status && is_spared_by_cancel(on.tables, parent, child.value, status->parent());
}

}  // namespace

std::string creator_of(const context& on, const v1::TaskStatus& status) {
  if (status.plan_id() == 0) return status.created_by();
  const auto plan = views::read_plan_status(on.tables, status.plan_id());
  return plan ? plan->created_by() : std::string{};
}

result<task_id> start_child(context& on, const child_order& order) {
  const task_id parent{order.link.task_id()};
  const v1::TaskStatus before = load_status(on, parent).value();
  if (depth_of(on, before) >= child_depth_max) {
    return error{errc::resource_exhausted,
                 "children can be nested at most " + std::to_string(child_depth_max) + " deep", "depth"};
  }
  const std::string creator = creator_of(on, before);
  context as_creator = on;
  as_creator.by = creator;
  as_creator.made_for = nullptr;
  if (order.link.has_called_by()) as_creator.called_by = &order.link.called_by();
  const creating_below below{as_creator, parent, before};
  const v1::Outcome created = create_child(as_creator, order);
  on.work_done = as_creator.work_done;
  if (!is_ok(created.status())) return to_error(created.status());
  const task_id child{created.id()};
  if (created.is_replay())
    return error{errc::already_exists, "task " + to_string(child) + " holds the unique key", "unique.key"};

  if (as_creator.family != nullptr) note_call(on, before, *as_creator.family);
  v1::TaskStatus status = load_status(on, child).value();
  link_child(on, child, status, order.link);
  store_status(on, child, status);
  if (is_final(status.state()) && order.link.name().empty()) arm_timer(on, on.now, timer_kind::child_end, child.value);
  return child;
}

void on_child_sweep_timer(context& on, task_id parent) {
  const auto row = on.tables.get(table::child, sweep_row(parent));
  if (!row) return;
  const std::uint64_t first = read_u64(*row, 0);
  const std::uint64_t end = read_u64(*row, 8);
  on.tables.erase(table::child, sweep_row(parent));
  std::vector<task_id> children;
  on.tables.scan(table::child, child_row(parent.value, first), [&](std::string_view at, std::string_view) {
    if (read_u64(at, 0) != parent.value || read_u64(at, 8) >= end) return false;
    children.push_back(task_id{read_u64(at, 8)});
    return children.size() < on.state.limits.sweep_steps_max;
  });
  if (children.empty()) return;
  const stored_text why = hive_text("its parent " + to_string(parent) + " has ended or was canceled");
  const auto function = load_status(on, parent);
  const bool has_shields = function && function->journal().open_shielded() != 0;
  std::uint64_t next = first;
  for (const task_id child : children) {
    next = child.value + 1;
    if (has_shields && is_spared(on, *function, child)) continue;
    const working_on canceled{on, child};
    cancel_task_for(on, child, {v1::TASK_STATE_CANCELED, v1::REASON_PARENT_CANCELED, why});
    if (is_budget_spent(on)) break;
  }
  // The end of a child may have begun a new sweep, which covers the rest of this one.
  if (on.tables.get(table::child, sweep_row(parent))) return;
  if (children.size() < on.state.limits.sweep_steps_max && next > children.back().value) return;
  on.tables.put(table::child, sweep_row(parent), key{}.u64(next).u64(end));
  arm_timer(on, on.now, timer_kind::child_sweep, parent.value);
}

void on_child_end_timer(context& on, task_id child) {
  if (const auto status = load_status(on, child)) on_sub_plan_ended(on, task_id{status->parent().task_id()});
}

}  // namespace hive::core
