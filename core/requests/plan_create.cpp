#include "core/requests/plan_create.hpp"

#include <algorithm>
#include <map>
#include <string>

#include "base/argument_limits.hpp"
#include "base/plan_flags.hpp"
#include "core/admission/admission.hpp"
#include "core/admission/plan_units.hpp"
#include "core/admission/signature_budget.hpp"
#include "core/admission/task_index.hpp"
#include "core/definitions/definitions.hpp"
#include "core/files/lineage.hpp"
#include "core/journal/retried_calls.hpp"
#include "core/listing/scope_view.hpp"
#include "core/plan_documents/document_rows.hpp"
#include "core/plan_documents/linking.hpp"
#include "core/plan_validation/step_rules.hpp"
#include "core/plans/plan_changes.hpp"
#include "core/plans/plan_line.hpp"
#include "core/records/argument_rows.hpp"
#include "core/records/record_reader.hpp"
#include "core/requests/plan_head_check.hpp"
#include "core/requests/plan_parent_spec.hpp"
#include "core/requests/plan_part.hpp"
#include "core/requests/replaced_plans.hpp"
#include "core/requests/unique_claims.hpp"
#include "core/scope/carried_inputs.hpp"
#include "core/scope/needed_runs.hpp"
#include "core/state/plan_record.hpp"
#include "core/state/within_scope.hpp"
#include "core/tasks/child_links.hpp"
#include "core/tasks/idempotency.hpp"
#include "core/tasks/task_creation.hpp"
#include "core/tasks/task_hooks.hpp"
#include "core/tasks/task_rows.hpp"
#include "core/tasks/uniqueness.hpp"
#include "core/validation/scoped_steps.hpp"
#include "core/validation/spec_rules.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

/// If this key has created a plan: the answer to a command that asks for one with it.
std::optional<v1::Outcome> find_by_key(const context& on, const std::string& name, std::uint64_t content_hash) {
  if (name.empty()) return std::nullopt;
  const auto holder = find_key_holder(on, plan_idempotency_key(name), content_hash);
  if (!holder) return std::nullopt;
  const auto plan = load_plan(on, plan_id{holder->id});
  if (!plan) return std::nullopt;
  if (const auto foreign = check_key_holder(on.tables, on.scope, holder->id, name, "idempotency_key"))
    return refuse(*foreign);
  if (!holder->has_same_content) return refuse(key_is_taken(name, "plan", holder->id, "idempotency_key"));
  return accept_plan(*plan, true);
}

/// Another one has the unique key of this plan: what its creation answers. `after`: that one gives way, and has to end
/// first. Nothing else is changed.
std::optional<v1::Outcome> find_by_unique_key(context& on, const plan_record& plan, task_id& after) {
  if (!plan.spec.has_staged_parent()) return std::nullopt;
  auto [answered, holder_to_end, warning] = claim_unique_key(on, plan.spec.staged_parent());
  after = holder_to_end;
  if (!answered) return std::nullopt;
  const auto taken = [](const std::string& why) { return refuse(errc::already_exists, why, "parent_spec.unique.key"); };
  if (!is_ok(answered->status())) return taken(answered->status().message());
  if (const auto holder = load_plan(on, plan_id{answered->id()})) return accept_plan(*holder, true);
  return taken("task " + to_string(task_id{answered->id()}) + " holds the unique key and is not a plan");
}

/// A rerun stays within the scope of the plan that it runs again, whoever asks for it.
result<void> take_scope(const context& on, const v1::BeginPlan& command, v1::PlanSpec& spec) {
  const auto earlier =
      command.rerun_of_plan_id() != 0 ? views::read_plan(on.tables, command.rerun_of_plan_id()) : std::nullopt;
  auto scope = narrow_scope(on, earlier ? scope_in(*earlier) : nullptr);
  if (!scope) return scope.failure();
  if (*scope) *spec.mutable_scope() = **std::move(scope);
  return {};
}

/// The plan as it is when nothing has arrived yet; no table and no counter has been touched.
result<plan_record> check_begin(const context& on, const v1::BeginPlan& command) {
  if (auto wrong = check_plan_head(command, on.state.limits)) return *wrong;
  plan_record plan;
  plan.read_at = on.state.undo.mark();
  if (command.parent_task_id() == 0) {
    auto spec = plan_parent_spec(on, command);
    if (!spec) return spec.failure();
    if (spec->has_fan_out()) {
      return invalid("parent_spec.fan_out", "a plan's parent task cannot be an array; put the items on a step");
    }
    *plan.spec.mutable_staged_parent() = std::move(*spec);
  } else {
    if (!command.document().limits().empty())
      return invalid("document.limits", "a plan that is attached to an existing task cannot have limits");
    if (!command.document().labels().empty())
      return invalid("document.labels", "a plan that is attached to an existing task uses that task's labels");
    plan.id = plan_id{command.parent_task_id()};
    if (auto wrong = check_parent(on, plan.id)) return *wrong;
    if (on.tables.get(table::plan_status, plan_key(plan.id))) {
      return error{errc::already_exists, "a plan is already being uploaded for this task: drop it first",
                   "parent_task_id"};
    }
  }
  const v1::PlanDocument& document = command.document();
  plan.spec.set_name(document.name());
  plan.spec.set_failure_policy(document.failure_policy() == v1::FAILURE_POLICY_CONTINUE ? v1::FAILURE_POLICY_CONTINUE
                                                                                        : v1::FAILURE_POLICY_FAIL_FAST);
  plan.spec.set_step_count(command.step_count());
  plan.spec.set_edge_count(command.edge_count());
  plan.spec.set_deadline_ms(document.deadline_ms());
  plan.spec.set_arguments(document.arguments());
  plan.spec.set_expression_version(1);  // migration/ tells the plans of release 1.0.0 by a 0
  *plan.spec.mutable_number_spellings() = document.number_spellings();
  plan.spec.set_result(document.result());
  plan.spec.set_max_parallel(document.max_parallel());
  plan.spec.set_finally_timeout_ms(document.finally_timeout_ms());
  copy_plan_flags(document, plan.spec);
  plan.spec.set_description(document.description());
  *plan.spec.mutable_no_cache() = document.no_cache();
  *plan.spec.mutable_outputs() = document.outputs();
  plan.spec.set_rerun_of_plan_id(command.rerun_of_plan_id());
  plan.spec.set_has_documents(command.has_documents());
  if (command.rerun_of_plan_id() != 0) {
    plan.spec.set_outer_side_effects(side_effects_for_rerun(on.tables, plan_id{command.rerun_of_plan_id()}));
    if (const auto earlier = views::read_plan(on.tables, command.rerun_of_plan_id()))
      plan.spec.set_outer_runs(runs_above(on.tables, *earlier));
  }
  if (command.rerun_of_plan_id() != 0 && !inputs_above(on.tables, command.rerun_of_plan_id()).empty())
    plan.status.mutable_fingerprints()->set_has_unchecked_inputs(true);
  if (auto taken = take_scope(on, command, plan.spec); !taken) return taken.failure();
  plan.spec.set_idempotency_key(command.idempotency_key());
  plan.spec.set_content_hash(command.content_hash());
  plan.spec.set_definition(command.definition());
  plan.spec.set_definition_version(command.definition_version());
  return plan;
}

/// The plan's documents, with the definitions that its steps run as they are now.
result<v1::PlanDocuments> linked_documents(const context& on, const plan_record& plan, const v1::BeginPlan& command) {
  v1::PlanDocuments documents;
  if (plan.spec.has_documents()) {
    documents = command.documents();
    if (auto linked = link_definitions(on.tables, documents, plan.spec.arguments(), on.state.limits); !linked)
      return within("document.", linked.failure());
  }
  if (plan.spec.has_scope()) {
    if (auto denied = check_head_scope(plan.spec.scope(), plan.spec.staged_parent(), documents)) return *denied;
  }
  return documents;
}

/// Hands out the ids and writes the staged plan.
void write_begin(context& on, plan_record& plan, const v1::PlanDocuments& documents) {
  if (!plan.id.is_set()) plan.id = take_task_ids(on);
  plan.spec.set_first_step_task_id(take_task_ids(on, plan.spec.step_count()).value);
  plan.status.set_state(v1::PLAN_STATE_STAGED);
  plan.status.set_created_unix_ms(on.now);
  plan.status.set_created_by(std::string{on.by});
  if (are_large_arguments(plan.spec.arguments().size())) put_large_arguments(on.tables, plan.id.value, plan.spec);
  put_message(on, table::plan, plan_key(plan.id), plan.spec);
  if (plan.spec.has_documents()) {
    put_documents(on.tables, plan.id.value, documents);
    // Only a plan that tracks its lineage passes its scheduled time down, so that older plans finish without it.
    const bool passes_time_down = plan.spec.staged_parent().has_made_for() && !documents.plans().empty();
    plan.status.set_tracks_lineage(passes_time_down || needs_lineage(documents));
  }
  arm_timer(on, due_after(on.now, on.state.limits.plan_upload_ms), timer_kind::plan_upload, plan.id.value);
}

void write_step(context& on, const plan_record& plan, std::uint32_t index, const v1::PlannedStep& planned,
                std::map<std::uint32_t, std::uint32_t>& counts) {
  const task_id id = step_task(plan, index);
  const v1::PlanStep& step = planned.step();
  v1::TaskSpec spec = planned.task();
  spec.set_plan_id(plan.id.value);
  spec.set_step_index(index);
  if (plan.spec.staged_parent().has_made_for()) *spec.mutable_made_for() = plan.spec.staged_parent().made_for();
  if (on.made_for != nullptr) *spec.mutable_made_for() = *on.made_for;
  insert_spec(on, id, spec);

  v1::TaskStatus status = new_status(on, spec);
  charge_new_task(on, plan.id, status);
  status.set_state(v1::TASK_STATE_BLOCKED);
  status.set_reason(v1::REASON_DEPENDENCIES);
  // `finally` steps wait for the end of all others, too.
  status.set_unmet_needs(static_cast<std::uint32_t>(step.needs_size()) + (step.is_finally() ? 1 : 0));
  status.set_trigger(step.trigger());
  status.set_allows_failure(step.allow_failure());
  status.set_has_rules(has_step_rules(step) || status.is_array());
  if (step.sub_plan() != 0 && !status.is_array()) status.mutable_sub_plan();
  status.set_plan_id(plan.id.value);
  status.set_step_index(index);
  insert_status(on, id, status);
  put_index(on, id, status);
  ++counts[status.signature_id()];

  put_message(on, table::plan_step, step_key(plan.id, index), step);
  on.tables.put(table::plan_step_name, step_name_key(plan.id, step.name()), key{}.u32(index));
  for (const std::uint32_t need : step.needs()) on.tables.put(table::plan_edge, edge_key(plan.id, need, index), {});
}

void write_part(context& on, plan_record& plan, const step_list& steps) {
  std::map<std::uint32_t, std::uint32_t> counts;
  for (const auto& before : plan.status.staged_counts()) counts[before.signature_id()] = before.count();
  std::uint64_t edges = 0;
  std::uint32_t index = plan.status.steps_arrived();
  bool holds_more = false;
  for (const auto& step : steps) {
    write_step(on, plan, index++, step, counts);
    if (plan.spec.has_staged_parent())
      holds_more |= cover_step(on, *plan.spec.mutable_staged_parent()->mutable_limits(), step.task());
    edges += static_cast<std::uint64_t>(step.step().needs_size());
    // A sub-plan does as the plan above it.
    if (plan.spec.parent_step_id() == 0 && needs_lineage(step)) plan.status.set_tracks_lineage(true);
    if (step.step().takes_fingerprints()) plan.status.mutable_fingerprints()->set_has_step(true);
    if (step.step().is_finally()) plan.status.set_finally_steps(plan.status.finally_steps() + 1);
    if (is_ruled(step.step()) || step.task().has_fan_out()) plan.status.set_has_rules(true);
  }
  if (holds_more) put_message(on, table::plan, plan_key(plan.id), plan.spec);
  plan.status.set_steps_arrived(index);
  plan.status.set_edges_arrived(plan.status.edges_arrived() + edges);
  plan.status.clear_staged_counts();
  for (const auto& [signature, count] : counts) {
    v1::SignatureCount& row = *plan.status.add_staged_counts();
    row.set_signature_id(signature);
    row.set_count(count);
  }
}

/// Whether the plan is a backfilled run. core/schedules/backfill.cpp starts it, and its deadline.
bool takes_turns(const context& on) { return on.made_for != nullptr && on.made_for->takes_turns(); }

/// The parent is made at the commit, under the id that was kept for it. It runs at once, unless the plan has to wait
/// for the end of `after`, or for its limits. True: it runs.
bool create_parent(context& on, const plan_record& plan, task_id after) {
  const task_id id = plan.id;
  const v1::TaskSpec& spec = plan.spec.staged_parent();
  insert_spec(on, id, spec);
  v1::TaskStatus status = new_status(on, spec);
  charge_new_task(on, id, status);
  ask_for_limits(on, id, status, &spec);
  status.set_is_plan_parent(true);
  status.set_is_sub_plan(plan.spec.parent_step_id() != 0);
  const v1::Reason obstacle = takes_turns(on)  ? v1::REASON_BACKFILL
                              : after.is_set() ? v1::REASON_RESTARTING
                                               : find_plan_obstacle(on, status);
  const bool runs = obstacle == v1::REASON_UNSPECIFIED;
  status.set_state(runs ? v1::TASK_STATE_RUNNING : v1::TASK_STATE_BLOCKED);
  status.set_reason(runs ? v1::REASON_PLAN : obstacle);
  if (after.is_set()) stand_behind(on, after, id, status);
  status.set_queued_unix_ms(on.now);
  if (runs) {
    status.set_attempt(1);
    status.set_leased_unix_ms(on.now);
    status.set_started_unix_ms(on.now);
    take_units(on, status);
  }
  if (status.is_sub_plan()) {
    v1::ParentLink link;
    link.set_task_id(plan.spec.parent_step_id());
    link_child(on, id, status, link);
  }
  put_index(on, id, status);
  count_task(on, status, 1);
  if (status.schedule_id() != 0) on_scheduled_task_changed(on, id, status, v1::TASK_STATE_UNSPECIFIED);
  if (spec.has_unique()) take_unique_key(on, id, status, spec);
  status.set_created_seq(emit_task(on, event_name::task_created, id, status).value);
  arm_total_timeout(on, id, status, spec);
  store_status(on, id, status);
  if (runs) emit_task(on, event_name::task_started, id, status);
  return runs;
}

/// The plan becomes visible, and starts unless it has to wait. The caller has checked that it is whole and its parent
/// fit.
v1::Outcome start_plan(context& on, plan_record& plan, task_id after) {
  bool runs = true;
  disarm_upload(on, plan);
  for (const auto& arrived : plan.status.staged_counts()) {
    v1::TaskStatus status;
    status.set_state(v1::TASK_STATE_BLOCKED);
    status.set_signature_id(arrived.signature_id());
    count_task(on, status, arrived.count());
  }
  plan.status.clear_staged_counts();
  if (plan.spec.has_staged_parent()) {
    runs = create_parent(on, plan, after);
    plan.spec.clear_staged_parent();
    put_message(on, table::plan, plan_key(plan.id), plan.spec);
  } else {
    v1::TaskStatus parent = require_step(on, plan.id);
    adopt_parent(on, plan.id, parent);
  }
  if (!plan.spec.idempotency_key().empty()) {
    put_key_holder(on, plan_idempotency_key(plan.spec.idempotency_key()), plan.id.value, plan.spec.content_hash());
  }
  index_definition_run(on, plan.id, plan.spec);
  if (!takes_turns(on)) arm_deadline(on, plan);
  set_plan_state(on, plan, runs ? v1::PLAN_STATE_RUNNING : v1::PLAN_STATE_WAITING);
  emit_plan(on, event_name::plan_created, plan);
  if (runs) {
    start_sweep(on, plan, v1::PlanStatus::SWEEP_START);
    settle(on, plan);
  }
  store_plan(on, plan);
  return accept_plan(plan);
}

std::uint32_t first_finally_of(const plan_record& plan) {
  const std::uint32_t arrived = plan.status.finally_steps();
  return arrived == 0 ? plan.spec.step_count() : plan.status.steps_arrived() - arrived;
}

/// A staged plan that may be changed; else why not.
result<plan_record> find_staged(const context& on, plan_id id) {
  auto plan = load_plan(on, id);
  if (!plan || plan->status.sweep() == v1::PlanStatus::SWEEP_DROP) return no_such_plan(id);
  if (plan->status.state() != v1::PLAN_STATE_STAGED) {
    return error{errc::failed_precondition, "the plan has been committed already", "plan_id"};
  }
  return *std::move(plan);
}

error incomplete(const char* what, std::uint64_t arrived, std::uint64_t promised) {
  return {
      errc::failed_precondition,
      "the plan is incomplete: received " + std::to_string(arrived) + " of " + std::to_string(promised) + " " + what,
      {}};
}

}  // namespace

v1::Outcome apply_begin_plan(context& on, const v1::BeginPlan& command) {
  if (auto known = find_by_key(on, command.idempotency_key(), command.content_hash())) return *std::move(known);
  auto plan = check_begin(on, command);
  if (!plan) return refuse(plan.failure());
  const auto documents = linked_documents(on, *plan, command);
  if (!documents) return refuse(documents.failure());
  write_begin(on, *plan, *documents);
  store_plan(on, *plan);
  return accept_plan(*plan);
}

v1::Outcome apply_append_steps(context& on, const v1::AppendSteps& command) {
  auto plan = find_staged(on, plan_id{command.plan_id()});
  if (!plan) return refuse(plan.failure());
  if (command.steps().empty()) return refuse(invalid("steps", "a part needs at least one step"));
  if (command.first_index() != plan->status.steps_arrived()) {
    return refuse(errc::failed_precondition,
                  "the next part starts at step " + std::to_string(plan->status.steps_arrived()) + ", not at " +
                      std::to_string(command.first_index()),
                  "first_index");
  }
  const arrival to{plan->id, command.first_index(), plan->spec.step_count(),
                   plan->spec.edge_count() - plan->status.edges_arrived(), first_finally_of(*plan)};
  if (auto denied = check_part_scope(plan->spec, command.steps())) return refuse(*denied);
  if (auto wrong = check_part(on, to, command.steps())) return refuse(*wrong);
  if (auto wrong = check_part_units(on, plan->spec.staged_parent().limits(), command.steps())) return refuse(*wrong);
  write_part(on, *plan, command.steps());
  store_plan(on, *plan);
  return accept_plan(*plan);
}

v1::Outcome apply_commit_plan(context& on, const v1::CommitPlan& command) {
  auto plan = find_staged(on, plan_id{command.plan_id()});
  if (!plan) {
    const auto committed = load_plan(on, plan_id{command.plan_id()});
    if (committed && !is_hidden(*committed)) return accept_plan(*committed, true);
    return refuse(plan.failure());
  }
  const v1::PlanStatus& status = plan->status;
  if (status.steps_arrived() != plan->spec.step_count()) {
    return refuse(incomplete("steps", status.steps_arrived(), plan->spec.step_count()));
  }
  if (status.edges_arrived() != plan->spec.edge_count()) {
    return refuse(incomplete("needs", status.edges_arrived(), plan->spec.edge_count()));
  }
  if (plan->spec.rerun_of_plan_id() != 0 && status.reuse_next() != plan->spec.step_count())
    return refuse(incomplete("reused results", status.reuse_next(), plan->spec.step_count()));
  if (auto known = find_by_key(on, plan->spec.idempotency_key(), plan->spec.content_hash())) {
    // Two came with this key at the same time and the other one was first. What is refused leaves no trace, so another
    // plan than that one stays staged until it is dropped.
    if (is_ok(known->status())) drop_staged(on, *plan);
    return *std::move(known);
  }
  if (!plan->spec.has_staged_parent()) {
    if (auto wrong = check_parent(on, plan->id)) return refuse(*wrong);
  }
  const auto replaced = find_replaced_plan(on, plan->spec, command);
  if (!replaced) return refuse(replaced.failure());
  task_id after;
  if (auto taken = find_by_unique_key(on, *plan, after)) {
    if (is_ok(taken->status())) drop_staged(on, *plan);
    return *std::move(taken);
  }
  if (replaced->is_set()) mark_replaced(on, *replaced, plan->id);
  return start_plan(on, *plan, after);
}

v1::Outcome apply_create_plan(context& on, const v1::CreatePlan& command) {
  const v1::BeginPlan& begin = command.begin();
  if (auto known = find_by_key(on, begin.idempotency_key(), begin.content_hash())) return *std::move(known);
  auto plan = check_begin(on, begin);
  if (!plan) return refuse(plan.failure());
  if (static_cast<std::uint64_t>(command.steps_size()) < begin.step_count()) {
    return refuse(incomplete("steps", static_cast<std::uint64_t>(command.steps_size()), begin.step_count()));
  }
  std::uint64_t edges = 0;
  for (const auto& step : command.steps()) edges += static_cast<std::uint64_t>(step.step().needs_size());
  if (edges < begin.edge_count()) return refuse(incomplete("needs", edges, begin.edge_count()));
  if (auto denied = check_part_scope(plan->spec, command.steps())) return refuse(*denied);
  if (auto wrong =
          check_part(on, {{}, 0, begin.step_count(), begin.edge_count(), begin.step_count()}, command.steps())) {
    return refuse(*wrong);
  }
  if (auto wrong = check_part_units(on, plan->spec.staged_parent().limits(), command.steps())) return refuse(*wrong);
  if (plan->spec.rerun_of_plan_id() != 0) return refuse(invalid("rerun_of_plan_id", "a rerun must be staged"));
  const auto documents = linked_documents(on, *plan, begin);
  if (!documents) return refuse(documents.failure());
  task_id after;
  if (auto taken = find_by_unique_key(on, *plan, after)) return *std::move(taken);
  write_begin(on, *plan, *documents);
  write_part(on, *plan, command.steps());
  return start_plan(on, *plan, after);
}

v1::Outcome apply_drop_plan(context& on, const v1::DropPlan& command) {
  auto plan = find_staged(on, plan_id{command.plan_id()});
  if (!plan) return refuse(plan.failure());
  v1::Outcome outcome = accept_plan(*plan);
  drop_staged(on, *plan);
  return outcome;
}

}  // namespace hive::core
