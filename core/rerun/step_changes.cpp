#include "core/rerun/step_changes.hpp"

#include <algorithm>
#include <array>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "base/item_only.hpp"
#include "base/plan_flags.hpp"
#include "core/expr/expression.hpp"
#include "core/expr/json.hpp"
#include "core/expr/json_template.hpp"
#include "core/expr/process_template.hpp"
#include "core/expr/spelling.hpp"
#include "core/expr/text_template.hpp"
#include "core/plan_validation/template_references.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

constexpr std::string_view parameter_prefix = "params.";

/// Collects the values that expressions name, as "params.NAME", "params" or "plan.FIELD".
class named_values {
 public:
  void add_expression(const std::string& text) {
    if (text.empty()) return;
    if (const auto parsed = expr::expression::parse(text)) add(parsed->references());
  }
  void add_text(const std::string& text) {
    if (const auto parsed = expr::text_template::parse(text)) add(parsed->references());
  }
  void add_json(const std::string& json) {
    if (!expr::may_have_templates(json)) return;
    if (const auto references = expr::check_json_template(json)) add(*references);
  }
  void add_fields(const google::protobuf::Message& message) { add(template_references(message)); }

  /// Describes the first of the `changed` values that is named and begins with `prefix`; empty if there is none.
  [[nodiscard]] std::string find_in(const std::set<std::string>& changed, std::string_view prefix = {}) const {
    for (const std::string& name : changed) {
      const bool is_parameter = name.starts_with(parameter_prefix);
      const bool is_named = names_.contains(name) || (is_parameter && names_.contains("params"));
      if (!is_named || !name.starts_with(prefix)) continue;
      return (is_parameter ? "parameter " + in_quotes(name.substr(parameter_prefix.size())) : name) + " has changed";
    }
    return {};
  }

 private:
  void add(const std::vector<std::vector<std::string>>& references) {
    for (const auto& path : references) names_.insert(path.size() > 1 ? path[0] + "." + path[1] : path[0]);
  }

  std::set<std::string> names_;
};

/// Clears the fields that only describe a task, or say when and with what means it runs.
void keep_work_of_task(v1::TaskSpec& task) {
  task.clear_priority();
  task.clear_labels();
  task.clear_not_before_unix_ms();
  task.clear_delay_ms();
  task.clear_retry();
  task.clear_timeouts();
  task.clear_limits();
  task.clear_queue();
  task.clear_fairness();
  task.clear_description();
  task.clear_stage();
  task.clear_annotations();
  task.clear_trace_parent();
  task.clear_trace_state();
  task.clear_files();  // follows from the payload
  task.clear_resources();
  task.clear_resource_variants();
  task.clear_prefer();
  task.clear_type_module();
  task.clear_keeps_merged_key();
  task.clear_worker_features();
  task.mutable_fan_out()->clear_max_parallel();
  task.mutable_cache()->clear_ttl_ms();
  task.mutable_cache()->clear_vary();
  task.mutable_cache()->clear_source_hash();  // compared only if both steps have one
  for (v1::OutputSpec& output : *task.mutable_outputs()) output.clear_is_always();
}

/// The step without its payload, needs and sub-plan, and without the fields that cannot change its outcome. A new field
/// counts as a change until it is cleared here.
v1::PlannedStep work_of_step(const v1::PlannedStep& planned) {
  v1::PlannedStep work = planned;
  keep_work_of_task(*work.mutable_task());
  work.mutable_task()->clear_payload();
  v1::PlanStep& step = *work.mutable_step();
  if (!step.wait().is_approval()) work.mutable_task()->clear_title();  // an approval answers its prompt
  step.clear_name();
  step.clear_needs();
  step.clear_position();
  step.clear_has_templates();
  step.clear_retry_condition();
  step.clear_retry_time_ms();
  step.clear_fails_plan();
  step.clear_is_left_out();
  step.clear_zone_offsets();
  step.clear_sub_plan();
  step.clear_reuse();
  step.clear_is_cached();
  step.mutable_repeat()->clear_every_ms();
  step.clear_placement();
  step.mutable_placement()->set_type(planned.step().placement().type());
  return work;
}

/// Nothing if the payload cannot be filled in once for the whole step, because it names the item or the round.
std::optional<std::string> filled_payload(const v1::PlannedStep& planned, plan_scope& scope, bool is_strict) {
  const v1::TaskSpec& task = planned.task();
  if (!planned.step().has_templates()) return task.payload();
  expr::budget cost;
  if (task.type() != "process") {
    auto filled = expr::fill_json_template(task.payload(), scope, cost);
    return filled ? std::optional{*std::move(filled)} : std::nullopt;
  }
  auto filled = expr::fill_process_template(task.payload(), scope, cost, is_strict);
  return filled ? std::optional{std::move(filled->payload)} : std::nullopt;
}

named_values values_in_payload(const v1::PlannedStep& planned) {
  named_values names;
  if (planned.step().has_templates()) names.add_json(planned.task().payload());
  return names;
}

/// The values that a plan gives its expressions. A parameter is there as JSON, with the spellings of its numbers.
std::map<std::string, std::string> given_values(const v1::BeginPlan& begin, plan_scope& scope) {
  expr::map labels;
  for (const v1::Label& label : begin.document().labels()) labels[label.key()] = label.value();
  for (const v1::Label& label : begin.parent_spec().labels()) labels[label.key()] = label.value();
  std::map<std::string, std::string> values{{"plan.name", begin.document().name()},
                                            {"plan.labels", expr::write_json(expr::value{std::move(labels)})}};
  const std::array<std::string, 1> path{"params"};
  expr::budget cost;
  cost.widen();
  const auto all = scope.find(path, cost);
  if (!all) throw broken_invariant{"the arguments of a plan cannot be read: " + all.failure().message};
  for (const auto& [name, value] : all->what.as_map()) {
    const auto form = expr::has_spelled_number(value) ? expr::whole_double::stored : expr::whole_double::plain;
    values[std::string{parameter_prefix} + name] = expr::write_json(value, form);
  }
  return values;
}

bool has_source_hashes(const v1::PlanDocuments& documents) {
  return std::any_of(documents.plans().begin(), documents.plans().end(), [](const v1::PreparedPlan& plan) {
    return std::any_of(plan.steps().begin(), plan.steps().end(),
                       [](const v1::PlannedStep& one) { return !one.task().cache().source_hash().empty(); });
  });
}

v1::PlanSpec spec_with_head(v1::PlanSpec spec, const v1::PlanDocument& head) {
  spec.set_arguments(head.arguments());
  *spec.mutable_number_spellings() = head.number_spellings();
  copy_plan_flags(head, spec);
  return spec;
}

}  // namespace

bool names_any_value(const v1::TaskSpec& task, const std::set<std::string>& values) {
  named_values names;
  names.add_fields(task);
  return !names.find_in(values).empty();
}

step_changes::version::version(const table_reader& tables, const stored_plan& earlier, const plan_draft& own)
    : draft(own),
      spec(spec_with_head(earlier.spec, own.begin.document())),
      scope(tables, {earlier.id, spec, earlier.status}, earlier.status.finished_unix_ms(), nullptr) {}

step_changes::step_changes(const table_reader& tables, const stored_plan& earlier, const plan_draft& next)
    : old_(tables, earlier, earlier.draft),
      new_(tables, earlier, next),
      compares_sub_plan_sources_(has_source_hashes(earlier.draft.begin.documents()) &&
                                 has_source_hashes(next.begin.documents())) {
  auto was = given_values(earlier.draft.begin, old_.scope);
  for (const auto& [name, value] : given_values(next.begin, new_.scope)) {
    if (was[name] != value) changed_values_.insert(name);
    was.erase(name);
  }
  for (const auto& removed : was) changed_values_.insert(removed.first);
}

// NOLINTNEXTLINE(misc-no-recursion): linked documents have no cycle, and a bounded depth
std::size_t step_changes::document_id(version& plan, std::uint32_t number) {
  const auto& documents = plan.draft.begin.documents().plans();
  if (number == 0 || number > static_cast<std::uint32_t>(documents.size())) return 0;
  if (const auto known = plan.document_ids.find(number); known != plan.document_ids.end()) return known->second;
  v1::PreparedPlan content = documents[static_cast<int>(number) - 1];
  content.clear_reference();
  content.clear_version();
  for (v1::PlannedStep& planned : *content.mutable_steps()) {
    v1::PlanStep& step = *planned.mutable_step();
    step.set_sub_plan(static_cast<std::uint32_t>(document_id(plan, step.sub_plan())));
    step.clear_zone_offsets();
    planned.mutable_task()->clear_type_module();
    planned.mutable_task()->mutable_retry()->clear_fallback_attempts();
    planned.mutable_task()->clear_worker_features();
    if (!compares_sub_plan_sources_) planned.mutable_task()->mutable_cache()->clear_source_hash();
  }
  const std::size_t next = ids_by_content_.size() + 1;
  return plan.document_ids[number] = ids_by_content_.emplace(content.SerializeAsString(), next).first->second;
}

std::string step_changes::find(std::uint32_t earlier_index, std::uint32_t next_index) {
  const v1::PlannedStep& was = old_.draft.steps[earlier_index];
  const v1::PlannedStep& is = new_.draft.steps[next_index];
  const auto old_payload = filled_payload(was, old_.scope, old_.spec.is_strict());
  const auto new_payload = filled_payload(is, new_.scope, new_.spec.is_strict());
  const bool has_same_payload = old_payload == new_payload && (new_payload || !may_differ(earlier_index, next_index));
  const v1::PlannedStep work = work_of_step(is);
  if (!changed_values_.empty()) {
    named_values names;
    names.add_fields(work);
    for (const auto* text : {&is.step().condition(), &is.step().failure_condition(), &is.step().repeat().until()})
      names.add_expression(*text);
    std::string why = names.find_in(changed_values_);
    // Both payloads were filled in with the earlier plan's name and labels.
    if (why.empty()) why = values_in_payload(is).find_in(changed_values_, has_same_payload ? "plan." : "");
    if (!why.empty()) return why;
  }
  if (!has_same_payload || work.SerializeAsString() != work_of_step(was).SerializeAsString())
    return "its definition has changed";
  const bool depends_on_guards = is.task().type() == "process" || is.task().has_fan_out();
  if (depends_on_guards && old_.spec.has_guarded_steps() != new_.spec.has_guarded_steps())
    return "the plan's edition has changed";
  const std::string& old_hash = was.task().cache().source_hash();
  const std::string& new_hash = is.task().cache().source_hash();
  if ((old_hash.starts_with(item_only_prefix) && !new_hash.starts_with(item_only_prefix)) ||
      (new_hash.starts_with(whole_list_prefix) && !old_hash.starts_with(whole_list_prefix)))
    return "its items may now read the whole list";
  const std::string_view old_source = without_lister_prefix(old_hash);
  const std::string_view new_source = without_lister_prefix(new_hash);
  if (!old_source.empty() && !new_source.empty() && old_source != new_source) return "its function has changed";
  const bool has_same_document = document_id(old_, was.step().sub_plan()) == document_id(new_, is.step().sub_plan());
  return has_same_document ? "" : "its sub-plan has changed";
}

bool step_changes::may_differ(std::uint32_t earlier_index, std::uint32_t next_index) const {
  const v1::PlannedStep& is = new_.draft.steps[next_index];
  const bool quotes_differently = is.task().type() == "process" && old_.spec.is_strict() != new_.spec.is_strict();
  return quotes_differently || is.task().payload() != old_.draft.steps[earlier_index].task().payload() ||
         !values_in_payload(is).find_in(changed_values_).empty();
}

bool step_changes::has_moved(std::uint32_t earlier_index, std::uint32_t next_index) const {
  const v1::PlannedStep& was = old_.draft.steps[earlier_index];
  const v1::PlannedStep& is = new_.draft.steps[next_index];
  named_values names;
  names.add_text(is.step().placement().queue());
  return was.task().queue() != is.task().queue() || was.step().placement().queue() != is.step().placement().queue() ||
         !names.find_in(changed_values_).empty();
}

}  // namespace hive::core
