#include "core/checker/check_sub_plans.hpp"

#include <algorithm>
#include <string>
#include <vector>

#include "base/file_tree.hpp"
#include "core/plan_documents/document_rows.hpp"
#include "core/plan_validation/sub_plan_rules.hpp"
#include "core/records/argument_rows.hpp"
#include "core/scope/signal_wait_rows.hpp"

namespace hive::core::views {
namespace {

bool is_being_removed(const v1::PlanStatus& status) {
  return status.sweep() == v1::PlanStatus::SWEEP_DROP || status.sweep() == v1::PlanStatus::SWEEP_PURGE;
}

void check_sub_plan_link(check_run& run, std::uint64_t id, const v1::PlanSpec& spec, const v1::PlanStatus& status) {
  const std::string name = "sub-plan " + to_string(plan_id{id});
  const auto step = read_status(run.tables, spec.parent_step_id());
  if (!step || step->sub_plan().plan_id() != id) {
    run.expect(run.has_timer_of(timer_kind::sub_plan, id), name, "has no step, and no timer that purges it");
    run.expect(is_final_state(status.state()) || status.state() == v1::PLAN_STATE_STAGED, name,
               "has no step, but has not ended");
    return;
  }
  run.expect(step->plan_id() == spec.parent_plan_id(), name, "its step belongs to another plan");
  run.expect(is_final_state(status.state()) || step->reason() == v1::REASON_SUB_PLAN, name,
             "has not ended, but its step is not running");
  const auto outer = read_plan(run.tables, spec.parent_plan_id());
  run.expect(spec.depth() <= sub_plan_depth_max && (!outer || outer->depth() + 1 == spec.depth()), name,
             "its depth is wrong");
}

void check_large_arguments(check_run& run, std::uint64_t id, const v1::PlanSpec& spec) {
  const std::string name = "plan of " + to_string(plan_id{id});
  for (int i = 0; const v1::LargeArgument& listed : spec.large_arguments()) {
    const auto json = read_large_argument(run.tables, id, i++);
    run.expect(json && json->size() == listed.bytes() && sha256_hex(*json) == listed.digest(), name,
               "a large argument is missing, or does not match its digest");
  }
  run.expect(!run.has(table::plan_document, argument_key(id, spec.large_arguments_size())), name,
             "has a large argument that it does not list");
}

void check_plan_links(check_run& run, std::uint64_t id, const v1::PlanSpec& spec) {
  const auto status = read_plan_status(run.tables, id);
  if (!status || is_being_removed(*status)) return;
  const std::string name = "plan of " + to_string(plan_id{id});
  run.expect(spec.has_documents() == run.has(table::plan_document, document_key(id, 0, 0)), name,
             "its spec and table plan_document contradict each other");
  if (spec.parent_step_id() != 0) check_sub_plan_link(run, id, spec, *status);
  if (status->state() == v1::PLAN_STATE_STAGED) return;
  const auto parent = read_status(run.tables, id);
  run.expect(!parent || parent->is_sub_plan() == (spec.parent_step_id() != 0), name,
             "the plan and its parent task disagree on whether it is a sub-plan");
  run.expect(spec.rerun_of_plan_id() == 0 || status->reuse_next() == spec.step_count(), name,
             "has started before all its reused results were copied");
}

bool is_swept_soon(const check_run& run, std::uint64_t plan) {
  for (auto timer = run.timers.lower_bound({timer_kind::sub_plan_sweep, 0});
       timer != run.timers.end() && timer->first.first == timer_kind::sub_plan_sweep; ++timer) {
    if (read_u64(timer->second, 0) == plan) return true;
  }
  return false;
}

/// Something must be going to happen to a running step: its sub-plan works, its plan is resumed, or a timer fires.
void check_running_step(check_run& run, std::uint64_t id, const v1::TaskStatus& status) {
  const std::string name = to_string(task_id{id});
  run.expect(status.has_sub_plan() && run.has(table::sub_plan, key{}.u64(status.plan_id()).u64(id)), name,
             "runs a sub-plan, but is missing in table sub_plan");
  const auto outer = read_plan_status(run.tables, status.plan_id());
  if (!outer || run.has_timer_of(timer_kind::sub_plan, id) || is_swept_soon(run, status.plan_id())) return;
  if (run.has_timer_of(timer_kind::child_end, status.sub_plan().plan_id())) return;
  const auto plan = read_plan_status(run.tables, status.sub_plan().plan_id());
  const bool is_stopping = status.sub_plan().stop_reason() != v1::REASON_UNSPECIFIED;
  if (!plan || status.sub_plan().attempt() != status.attempt()) {
    const bool waits = outer->state() == v1::PLAN_STATE_PAUSED || run.throttled.contains(id) ||
                       run.has_timer_of(timer_kind::ancestor_check, status.plan_id());
    run.expect(waits && !is_stopping, name, "has no timer that starts its sub-plan");
    return;
  }
  run.expect(!is_final_state(plan->state()), name, "is still running, but its sub-plan has ended");
  run.expect(!is_stopping || plan->state() == v1::PLAN_STATE_CANCELING || plan->is_finishing(), name,
             "is stopping, but its sub-plan is not");
  run.expect(!plan->is_paused_by_parent() || outer->state() == v1::PLAN_STATE_PAUSED, name,
             "its sub-plan is paused for a plan that is not");
}

std::vector<std::string> expected_signal_rows(const check_run& run, std::uint64_t id, const v1::TaskStatus& status) {
  const auto step = read_step(run.tables, status.plan_id(), status.step_index());
  std::vector<std::string> rows;
  for (const std::uint64_t holder : signal_holders(run.tables, status.plan_id()))
    rows.emplace_back(signal_prefix(holder, step ? step->wait().signal() : std::string{}).u64(id).view());
  return rows;
}

}  // namespace

void check_sub_plan_task(check_run& run, std::uint64_t id, const v1::TaskStatus& status) {
  if (status.reason() == v1::REASON_SUB_PLAN) check_running_step(run, id, status);
  if (status.reason() != v1::REASON_WAITS_FOR_SIGNAL) return;
  for (const std::string& row : expected_signal_rows(run, id, status)) {
    run.expect(run.has(table::signal_wait, row), to_string(task_id{id}),
               "waits for a signal, but is missing in table signal_wait");
  }
}

void check_sub_plans(check_run& run) {
  run.for_each<v1::PlanSpec>(table::plan, [&](std::string_view at, const v1::PlanSpec& spec) {
    check_plan_links(run, read_u64(at, 0), spec);
    check_large_arguments(run, read_u64(at, 0), spec);
  });
  run.for_each<v1::PreparedPlan>(table::plan_document, [&](std::string_view at, const v1::PreparedPlan& row) {
    const std::string name = check_run::row_name(table::plan_document, at);
    run.expect(run.has(table::plan, at.substr(0, 8)), name, "its plan does not exist");
    const std::uint32_t parts = (row.step_count() + document_part_steps - 1) / document_part_steps;
    run.expect(run.has(table::plan_document, document_key(read_u64(at, 0), read_u32(at, 8), parts)), name,
               "the last part of its document is missing");
  });
  run.for_each_row(table::sub_plan, [&](std::string_view at, std::string_view) {
    const auto status = read_status(run.tables, read_u64(at, 8));
    run.expect(status && status->reason() == v1::REASON_SUB_PLAN && status->plan_id() == read_u64(at, 0),
               check_run::row_name(table::sub_plan, at), "its step does not run a sub-plan");
  });
  run.for_each_row(table::signal_wait, [&](std::string_view at, std::string_view) {
    const std::uint64_t id = at.size() < 8 ? 0 : read_u64(at, at.size() - 8);
    const auto status = read_status(run.tables, id);
    const bool waits = status && status->reason() == v1::REASON_WAITS_FOR_SIGNAL;
    const auto rows = waits ? expected_signal_rows(run, id, *status) : std::vector<std::string>{};
    run.expect(std::find(rows.begin(), rows.end(), at) != rows.end(), check_run::row_name(table::signal_wait, at),
               "its step does not wait for this signal");
  });
}

}  // namespace hive::core::views
