#include "core/rerun/stored_plan.hpp"

#include <algorithm>
#include <utility>

#include "base/argument_limits.hpp"
#include "base/plan_flags.hpp"
#include "core/expr/json.hpp"
#include "core/expr/key_order.hpp"
#include "core/plan_documents/document_rows.hpp"
#include "core/plan_validation/plan_parameters.hpp"
#include "core/plan_validation/plan_validator.hpp"
#include "core/plan_validation/step_rules.hpp"
#include "core/plan_validation/sub_plan_rules.hpp"
#include "core/records/argument_rows.hpp"
#include "core/records/record_reader.hpp"
#include "core/records/revision.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

/// Takes back what the rules have filled into a step.
void restore_written(v1::PlanStep& step, v1::TaskSpec& task) {
  if (step.has_made_from()) restore_templates(step, task);
  for (v1::FileInput& input : *task.mutable_input_files()) {
    if (input.source().empty()) continue;
    input.clear_file();
    input.clear_external();
  }
  for (v1::OutputSpec& output : *task.mutable_outputs()) {
    if (!output.path_template().empty()) output.clear_path();
  }
  if (step.has_templates()) task.clear_files();
  step.clear_made_from();
  step.clear_early_answer();
  step.clear_reuse();
  task.clear_checked_inputs();
  task.clear_plan_id();
  task.clear_step_index();
  task.clear_made_for();
  task.clear_required_worker_id();
  task.clear_preferred_worker_id();
  task.clear_trace_parent();
  task.clear_trace_state();
}

v1::BeginPlan read_begin(const table_reader& tables, plan_id id, const v1::PlanSpec& spec) {
  v1::BeginPlan begin;
  begin.set_step_count(spec.step_count());
  begin.set_edge_count(spec.edge_count());
  begin.set_definition(spec.definition());
  begin.set_definition_version(spec.definition_version());
  v1::PlanDocuments& documents = *begin.mutable_documents();
  documents = read_documents(tables, root_of(id.value, spec));
  if (const auto own = read_document_part(tables, root_of(id.value, spec), spec.document_number(), 0))
    *documents.mutable_head() = own->head();
  const v1::TaskSpec parent = views::read_spec_without_payload(tables, id.value).value_or(v1::TaskSpec{});
  v1::TaskSpec& new_parent = *begin.mutable_parent_spec();
  new_parent.set_title(parent.title());
  new_parent.set_priority(parent.priority());
  *new_parent.mutable_labels() = parent.labels();
  if (parent.has_retention()) *new_parent.mutable_retention() = parent.retention();
  if (parent.has_unique()) {
    *new_parent.mutable_unique() = parent.unique();
    // A rerun must never answer with another plan, and the earlier plan may keep its key until it is purged.
    new_parent.mutable_unique()->set_on_conflict(v1::Unique::REJECT);
    if (parent.unique().lasting() == v1::Unique::ALWAYS) new_parent.clear_unique();
  }
  v1::PlanDocument& head = *begin.mutable_document();
  head.set_name(spec.name());
  head.set_description(spec.description());
  set_plan_flags(head);
  head.set_failure_policy(spec.failure_policy());
  head.set_deadline_ms(spec.deadline_ms());
  head.set_finally_timeout_ms(spec.finally_timeout_ms());
  head.set_max_parallel(spec.max_parallel());
  head.set_arguments(spec.arguments());
  *head.mutable_number_spellings() = spec.number_spellings();
  // A plan that left steps out has set these two aside.
  head.set_result(spec.result().empty() ? documents.head().result() : spec.result());
  *head.mutable_outputs() = spec.outputs().empty() ? documents.head().outputs() : spec.outputs();
  if (const auto status = views::read_status(tables, id.value); status && status->has_limits())
    *head.mutable_limits() = parent.limits();
  return begin;
}

}  // namespace

result<expr::map> read_arguments(const std::string& json) {
  expr::budget cost;
  if (are_large_arguments(json.size())) cost.widen();
  const auto parsed = expr::read_json(json.empty() ? "{}" : json, cost);
  if (!parsed) return invalid("arguments", "are not JSON: " + parsed.failure().message);
  if (!parsed->is_map()) return invalid("arguments", "must be an object with a value for each parameter");
  return parsed->as_map();
}

result<stored_plan> read_stored_plan(const table_reader& tables, plan_id id) {
  auto status = views::read_plan_status(tables, id.value);
  auto spec = views::read_plan(tables, id.value);
  if (!status || !spec || !views::is_visible_plan(*status)) return views::no_such_plan(id);
  if (!views::is_final_state(status->state())) {
    return error{errc::failed_precondition,
                 "the plan is " + views::name_of(status->state()) + ": wait until it has ended, or cancel it",
                 "plan_id"};
  }
  if (spec->root_plan_id() != 0 && !read_document_part(tables, spec->root_plan_id(), 0, 0))
    return views::no_such_plan(id);  // it is about to be purged with the plan above it
  stored_plan plan{
      id, *std::move(spec), *std::move(status), revision_of(tables, table::plan_status, key{}.u64(id.value)), {}};
  restore_large_arguments(tables, id.value, plan.spec);
  plan.draft.begin = read_begin(tables, id, plan.spec);
  plan.draft.steps.resize(plan.spec.step_count());
  for (std::uint32_t index = 0; index < plan.spec.step_count(); ++index) {
    auto step = views::read_step(tables, id.value, index);
    auto task = views::read_spec(tables, plan.spec.first_step_task_id() + index);
    if (!step || !task) return error{errc::data_loss, "step " + std::to_string(index) + " of the plan is missing", {}};
    restore_written(*step, *task);
    *plan.draft.steps[index].mutable_step() = *std::move(step);
    *plan.draft.steps[index].mutable_task() = *std::move(task);
  }
  return plan;
}

result<void> carry_arguments(const stored_plan& earlier, const v1::RerunPlanRequest& request,
                             v1::PlanDocument& document, const core_limits& limits) {
  const v1::PlanDocument old_head = without_required_parameters(earlier.draft.begin.documents().head());
  const auto old_defaults = resolve_arguments(old_head, limits);
  if (!old_defaults) return old_defaults.failure();
  const expr::key_order_scope key_order;
  const auto defaults = read_arguments(old_defaults->json);
  const auto old_values = read_arguments(earlier.spec.arguments());
  const auto in_document = read_arguments(document.arguments());
  const auto changed = read_arguments(request.arguments());
  for (const auto* read : {&defaults, &old_values, &in_document, &changed}) {
    if (!*read) return read->failure();
  }
  expr::map values = *changed;
  values.insert(in_document->begin(), in_document->end());
  expr::map carried;
  for (const v1::PlanParameter& parameter : document.parameters()) {
    const auto old = old_values->find(parameter.name());
    if (values.contains(parameter.name()) || old == old_values->end() || old->second.is_null()) continue;
    const auto fallback = defaults->find(parameter.name());
    const bool was_default =
        fallback != defaults->end() && expr::write_json(fallback->second) == expr::write_json(old->second);
    if (!was_default || !request.has_document()) carried.insert(*old);
  }
  values.insert(carried.begin(), carried.end());
  const auto own_spellings = document.number_spellings();
  set_given_arguments(values, document);
  for (const v1::Label& spelling : own_spellings) {
    if (in_document->contains(spelling.key()) && !changed->contains(spelling.key()))
      *document.add_number_spellings() = spelling;
  }
  for (const v1::Label& spelling : earlier.spec.number_spellings()) {
    if (carried.contains(spelling.key())) *document.add_number_spellings() = spelling;
  }
  document.mutable_number_spellings()->MergeFrom(request.number_spellings());
  return {};
}

result<plan_draft> draft_again(const stored_plan& earlier, const v1::RerunPlanRequest& request,
                               const core_limits& limits) {
  if (!earlier.spec.has_guarded_inputs() ||
      std::ranges::any_of(earlier.draft.begin.documents().plans(), is_old_document<v1::PreparedPlan>)) {
    return error{errc::failed_precondition,
                 "the plan, or one of its sub-plans, was stored under the older rules of a release before 2.0: "
                 "continue it with hivectl plan retry, or give its file with --file, which runs all its commands again",
                 "plan_id"};
  }
  plan_draft draft = earlier.draft;
  list_sub_plan_calls(draft.steps, *draft.begin.mutable_documents());
  v1::PlanDocument declared;
  *declared.mutable_parameters() = draft.begin.documents().head().parameters();
  if (auto carried = carry_arguments(earlier, request, declared, limits); !carried) return carried.failure();
  auto resolved = resolve_arguments(declared, limits);
  if (!resolved) return resolved.failure();
  draft.begin.mutable_document()->set_arguments(std::move(resolved->json));
  *draft.begin.mutable_document()->mutable_number_spellings() = std::move(resolved->number_spellings);
  return draft;
}

}  // namespace hive::core
