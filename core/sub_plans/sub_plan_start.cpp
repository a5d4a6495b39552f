#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "base/argument_limits.hpp"
#include "core/admission/family_load.hpp"
#include "core/admission/kept_units.hpp"
#include "core/admission/plan_units.hpp"
#include "core/expr/json.hpp"
#include "core/expr/key_order.hpp"
#include "core/plan_documents/document_rows.hpp"
#include "core/plan_validation/fingerprint_step.hpp"
#include "core/plan_validation/plan_parameters.hpp"
#include "core/plans/plan_changes.hpp"
#include "core/queries/queries.hpp"
#include "core/records/argument_rows.hpp"
#include "core/records/record_reader.hpp"
#include "core/requests/plan_create.hpp"
#include "core/runs/seeds.hpp"
#include "core/scope/fingerprints.hpp"
#include "core/state/within_scope.hpp"
#include "core/sub_plans/sub_plan_record.hpp"
#include "core/tasks/inheritance.hpp"
#include "core/tasks/inherited_time.hpp"
#include "core/tasks/stopping.hpp"
#include "core/tasks/sub_plan_task.hpp"
#include "core/tasks/task_creation.hpp"
#include "core/validation/limit_checks.hpp"
#include "core/validation/spec_rules.hpp"

namespace hive::core {
namespace {

/// While it lives, the command acts for the one who created a plan.
class acting_for {
 public:
  acting_for(context& on, const plan_record& plan) : on_(on), own_(std::exchange(on.by, plan.status.created_by())) {}
  acting_for(const acting_for&) = delete;
  acting_for& operator=(const acting_for&) = delete;
  acting_for(acting_for&&) = delete;
  acting_for& operator=(acting_for&&) = delete;
  ~acting_for() { on_.by = own_; }

 private:
  context& on_;
  std::string_view own_;
};

result<v1::PreparedPlan> require_document(const context& on, const plan_record& outer, std::uint32_t number,
                                          std::uint32_t part) {
  auto row = read_document_part(on.tables, root_of(outer.id.value, outer.spec), number, part);
  if (!row) return error{errc::not_found, "its document is missing", "sub_plan"};
  return *std::move(row);
}

/// Replaces the parameters of `head` by their values, as BeginPlan has them.
result<void> fill_arguments(context& on, const std::string& payload, v1::PlanDocument& head) {
  expr::budget cost;
  if (are_large_arguments(payload.size())) cost.widen();
  const expr::key_order_scope key_order;
  const auto given = expr::read_json(payload.empty() ? "{}" : payload, cost);
  on.work_done += cost.work_done;
  if (!given || !given->is_map())
    return error{errc::invalid_argument, "must be an object with a value for each parameter", "params"};
  set_given_arguments(given->as_map(), head);
  auto resolved = resolve_arguments(head, on.state.limits);
  if (!resolved) return resolved.failure();
  head.clear_parameters();
  head.set_arguments(std::move(resolved->json));
  *head.mutable_number_spellings() = std::move(resolved->number_spellings);
  return {};
}

/// The parent task of the sub-plan. It has the labels of the plan above, so that a hold on one of them reaches down.
v1::TaskSpec sub_plan_parent(const context& on, const v1::TaskSpec& step, const v1::TaskSpec& outer,
                             const v1::PlanDocument& head) {
  v1::TaskSpec parent;
  parent.set_title(step.title());
  inherit(step, {}, parent);
  for (const v1::Label& label : outer.labels()) {
    const bool is_own = std::any_of(head.labels().begin(), head.labels().end(),
                                    [&](const v1::Label& one) { return one.key() == label.key(); });
    const auto count = static_cast<std::uint32_t>(parent.labels_size() + head.labels_size());
    if (!is_own && count < on.state.limits.labels_max) *parent.add_labels() = label;
  }
  return parent;
}

/// The listing_lines() of all steps of a sub-plan. `document` is the first part of its document.
std::string read_listing(const context& on, const plan_record& outer, std::uint32_t number,
                         const v1::PreparedPlan& document) {
  std::string listing;
  const auto is_external = [](const v1::PlanParameter& one) { return one.external() != v1::FINGERPRINT_UNSPECIFIED; };
  if (std::ranges::none_of(document.head().parameters(), is_external)) return listing;
  for (std::uint32_t first = 0; first < document.step_count(); first += document_part_steps) {
    if (const auto part = require_document(on, outer, number, (first / document_part_steps) + 1))
      listing += listing_lines(document.head(), {part->steps().begin(), part->steps().end()});
  }
  return listing;
}

/// Whether the sub-plan has an external input without a fitting fingerprint, and its document has no step to take it.
bool lacks_fingerprint_step(const context& on, const plan_record& outer, std::uint32_t number,
                            const std::string& arguments) {
  const auto document = require_document(on, outer, number, 0);
  if (!document) return false;
  input_list inputs = inputs_in_arguments(document->head(), arguments, read_listing(on, outer, number, *document));
  const known_inputs known{on.tables, outer.status};
  if (std::ranges::all_of(inputs, [&known](const external_input& one) { return known.has(one); })) return false;
  const auto first = require_document(on, outer, number, 1);
  return first && !first->steps(0).step().takes_fingerprints();
}

/// Makes room for the step that begin_sub_plan() has counted in addition to those of the document.
result<void> insert_fingerprint_step(const context& on, const plan_record& outer, const plan_record& plan,
                                     v1::PreparedPlan& part) {
  const auto document = require_document(on, outer, plan.spec.document_number(), 0);
  if (!document || document->step_count() == plan.spec.step_count()) return {};
  if (plan.status.steps_arrived() != 0) {
    for (v1::PlannedStep& planned : *part.mutable_steps()) shift_needs(*planned.mutable_step(), 1);
    return {};
  }
  v1::PlanDocuments own;
  *own.mutable_head() = document->head();
  std::vector<v1::PlannedStep> steps{part.steps().begin(), part.steps().end()};
  auto added = add_fingerprint_step(own, on.state.limits, steps, {},
                                    read_listing(on, outer, plan.spec.document_number(), *document));
  if (!added) return added;
  steps.front().mutable_step()->set_position(document->step_count());
  part.mutable_steps()->Assign(steps.begin(), steps.end());
  return {};
}

/// Stages a sub-plan without steps.
result<plan_id> begin_sub_plan(context& on, const plan_record& outer, task_id id, const v1::TaskSpec& step,
                               std::uint32_t number, v1::PreparedPlan document) {
  const v1::TaskSpec outer_parent = require_spec_without_payload(on, outer.id);
  v1::PlanSpec link;
  link.set_parent_step_id(id.value);
  link.set_parent_plan_id(outer.id.value);
  link.set_root_plan_id(root_of(outer.id.value, outer.spec));
  link.set_depth(outer.spec.depth() + 1);
  link.set_document_number(number);
  *link.mutable_outer_limits() = outer.spec.outer_limits();
  link.mutable_outer_limits()->MergeFrom(outer_parent.limits());

  v1::BeginPlan begin;
  v1::PlanDocument& head = *begin.mutable_document();
  head = std::move(*document.mutable_head());
  const std::string step_name = require_plan_step(on, outer.id, step.step_index()).name();
  if (head.name().empty()) head.set_name(step_name);
  const auto names_step = [&](const std::string& name) { return name == "*" || name == step_name; };
  if (std::any_of(outer.spec.no_cache().begin(), outer.spec.no_cache().end(), names_step)) head.add_no_cache("*");
  head.mutable_limits()->MergeFrom(step.limits());
  merge_limit_uses(*head.mutable_limits());
  leave_out_outer_limits(link, *head.mutable_limits());
  *begin.mutable_parent_spec() = sub_plan_parent(on, step, outer_parent, head);
  const bool adds_step = lacks_fingerprint_step(on, outer, number, head.arguments());
  begin.set_step_count(document.step_count() + (adds_step ? 1U : 0U));
  begin.set_edge_count(document.edge_count());
  begin.set_definition(document.definition());
  begin.set_definition_version(document.version());
  const v1::Outcome begun = apply_begin_plan(on, begin);
  if (!is_ok(begun.status())) return to_error(begun.status());
  plan_record plan = load_plan(on, plan_id{begun.id()}).value();
  plan.spec.MergeFrom(link);
  if (outer.status.tracks_lineage() && outer_parent.has_made_for())
    *plan.spec.mutable_staged_parent()->mutable_made_for() = inherited_time(outer_parent.made_for());
  put_message(on, table::plan, plan_key(plan.id), plan.spec);
  if (outer.status.tracks_lineage()) {
    plan.status.set_tracks_lineage(true);
    store_plan(on, plan);
  }
  if (adds_step || outer.status.has_fingerprints()) {
    *plan.status.mutable_fingerprints()->mutable_lists() = outer.status.fingerprints().lists();
    store_plan(on, plan);
  }
  return plan.id;
}

/// Gives a step of a sub-plan what it does not set itself: from the step that runs the sub-plan, then from its queue.
result<void> inherit_placement(const context& on, const plan_record& plan, const v1::TaskSpec& from,
                               v1::PlannedStep& planned) {
  v1::TaskSpec& task = *planned.mutable_task();
  inherit(from, {.takes_queue = true, .takes_fairness = true, .keeps_own_trace = false}, task);
  leave_out_outer_limits(plan.spec, *task.mutable_limits());
  const v1::PlanStep& step = planned.step();
  if (!step.needs_no_worker() && step.sub_plan() == 0 && step.placement().queue().empty()) {
    const v1::RetryPolicy written = task.retry();
    take_queue_defaults(on.tables, written, task);
  }
  choose_attempts(*task.mutable_retry(), on.state.limits);
  return normalize_spec(task, on.state.limits, "task.");
}

/// Writes the next steps of a staged sub-plan. Returns true if that made it whole.
result<bool> append_next_part(context& on, const plan_record& outer, const plan_record& plan,
                              const v1::TaskSpec& step) {
  const std::uint32_t first = plan.status.steps_arrived();
  auto part = require_document(on, outer, plan.spec.document_number(), first / document_part_steps + 1);
  if (!part) return part.failure();
  if (plan.status.has_fingerprints()) {
    if (auto inserted = insert_fingerprint_step(on, outer, plan, *part); !inserted) return inserted.failure();
    for (v1::PlannedStep& planned : *part->mutable_steps()) {
      if (auto required = require_input_support(*planned.mutable_task()); !required) return required.failure();
    }
  }
  v1::AppendSteps append;
  append.set_plan_id(plan.id.value);
  append.set_first_index(first);
  append.mutable_steps()->Swap(part->mutable_steps());
  for (v1::PlannedStep& planned : *append.mutable_steps()) {
    if (auto placed = inherit_placement(on, plan, step, planned); !placed) return placed.failure();
    if (auto kept = check_below_keepers(on, outer.id, planned.task().limits())) return *kept;
  }
  const v1::Outcome appended = apply_append_steps(on, append);
  if (!is_ok(appended.status())) return to_error(appended.status());
  return first + static_cast<std::uint32_t>(append.steps_size()) == plan.spec.step_count();
}

/// [stores] The sub-plan runs from now on, and so does the step's attempt.
void note_started(context& on, task_id id, v1::TaskStatus& status, const v1::TaskSpec& spec) {
  status.mutable_sub_plan()->set_attempt(status.attempt());
  count_sub_plan_start(on, id, status, false);
  status.set_leased_unix_ms(on.now);
  if (status.has_timeouts()) {
    arm_run_timeout(on, id, status, spec);
    if (views::is_item(status) && status.total_since_unix_ms() == 0) arm_total_timeout(on, id, status, spec);
  }
  store_status(on, id, status);
}

result<void> stage_sub_plan(context& on, const plan_record& outer, task_id id, v1::TaskStatus& status,
                            const v1::TaskSpec& spec) {
  const plan_record plan = load_plan(on, plan_id{status.sub_plan().plan_id()}).value();
  const creating_below below{on, id, status};
  if (const auto parent = views::read_spec_without_payload(on.tables, plan.id.value)) {
    if (auto kept = check_below_keepers(on, outer.id, parent->limits())) return *kept;
  }
  const seeding seeds{on, derive_seed(seed_of(status), status.attempt())};
  const result<bool> is_whole = append_next_part(on, outer, plan, spec);
  if (!is_whole) return is_whole.failure();
  if (!*is_whole) {
    count_sub_plan_start(on, id, status, true, plan.spec.step_count());
    store_status(on, id, status);
    arm_timer(on, on.now, timer_kind::sub_plan, id.value);
    return {};
  }
  note_started(on, id, status, spec);
  v1::CommitPlan commit;
  commit.set_plan_id(plan.id.value);
  const v1::Outcome committed = apply_commit_plan(on, commit);
  return is_ok(committed.status()) ? result<void>{} : to_error(committed.status());
}

result<void> start_or_retry(context& on, const plan_record& outer, task_id id, v1::TaskStatus& status) {
  const v1::TaskSpec spec = require_spec(on, id);
  auto earlier = load_plan(on, plan_id{status.sub_plan().plan_id()});
  const bool is_staged = earlier && earlier->status.state() == v1::PLAN_STATE_STAGED;
  if (is_staged && earlier->status.sweep() == v1::PlanStatus::SWEEP_UNSPECIFIED)
    return stage_sub_plan(on, outer, id, status, spec);
  const std::uint32_t number = require_plan_step(on, outer.id, status.step_index()).sub_plan();
  auto document = require_document(on, outer, number, 0);
  if (!document) return document.failure();
  if (auto filled = fill_arguments(on, spec.payload(), *document->mutable_head()); !filled) return filled;
  const bool can_go_on = earlier && !is_staged && earlier->status.state() != v1::PLAN_STATE_COMPLETED &&
                         whole_arguments(on.tables, earlier->id.value, earlier->spec) == document->head().arguments();
  if (can_go_on) {
    note_started(on, id, status, spec);
    const v1::Outcome retried = control_plan(on, *earlier, v1::ControlPlan::ACTION_RETRY, {});
    return is_ok(retried.status()) ? result<void>{} : to_error(retried.status());
  }
  drop_sub_plan(on, status);
  const creating_below below{on, id, status};
  const auto begun = begin_sub_plan(on, outer, id, spec, number, *std::move(document));
  if (!begun) return begun.failure();
  status.mutable_sub_plan()->set_plan_id(begun->value);
  return stage_sub_plan(on, outer, id, status, spec);
}

}  // namespace

result<void> start_sub_plan(context& on, const plan_record& outer, task_id id, v1::TaskStatus& status) {
  const acting_for creator{on, outer};
  const within_scope inherited{on, scope_in(outer.spec)};
  result<void> started = start_or_retry(on, outer, id, status);
  if (!started) drop_sub_plan(on, status);
  return started;
}

}  // namespace hive::core
