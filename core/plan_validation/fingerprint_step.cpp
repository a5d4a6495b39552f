#include "core/plan_validation/fingerprint_step.hpp"

#include <algorithm>
#include <set>
#include <utility>

#include "base/text.hpp"
#include "base/worker_features.hpp"
#include "core/expr/expression.hpp"
#include "core/expr/json.hpp"
#include "core/expr/text_template.hpp"
#include "core/plan_validation/strict_rules.hpp"
#include "core/plan_validation/template_references.hpp"
#include "core/validation/spec_rules.hpp"

namespace hive::core {
namespace {

void add_inputs_in(const v1::PlanParameter& parameter, const expr::value& value, input_list& inputs) {
  const auto add = [&inputs](v1::Fingerprint kind, const expr::value& location) {
    if (kind != v1::FINGERPRINT_UNSPECIFIED && location.is_string())
      inputs.push_back({location.as_string(), kind == v1::FINGERPRINT_CONTENT});
  };
  add(parameter.external(), value);
  if (!value.is_list()) return;
  for (const v1::ParameterColumn& column : parameter.columns()) {
    for (const expr::value& record : value.as_list()) add(column.external(), record.member(column.name()));
  }
}

bool has_external_parameters(const v1::PlanDocument& head) {
  return std::ranges::any_of(head.parameters(), has_external_values);
}

const v1::PreparedPlan* document_run_by(const v1::PlanDocuments& documents, const v1::PlannedStep& planned) {
  const auto number = static_cast<int>(planned.step().sub_plan());
  return number < 1 || number > documents.plans_size() ? nullptr : &documents.plans(number - 1);
}

/// Adds the inputs in the `files` of the step and of its sub-plans, and in the defaults that those take.
// NOLINTNEXTLINE(misc-no-recursion): sub-plans have a bounded depth
void add_written_inputs(const v1::PlanDocuments& documents, const v1::PlannedStep& planned,
                        std::set<const v1::PreparedPlan*>& seen, input_list& inputs) {
  add_inputs_in_files(planned.task(), inputs);
  const v1::PreparedPlan* const inner = document_run_by(documents, planned);
  if (inner == nullptr) return;
  if (has_external_parameters(inner->head())) {
    const expr::value given = expr::read_json_or_null(planned.task().payload());
    for (const v1::PlanParameter& parameter : inner->head().parameters()) {
      if (!given.is_string() && given.member(parameter.name()).is_null())
        add_inputs_in(parameter, expr::read_json_or_null(parameter.default_value()), inputs);
    }
  }
  if (!seen.insert(inner).second) return;
  for (const v1::PlannedStep& step : inner->steps()) add_written_inputs(documents, step, seen, inputs);
}

bool names_external_parameter(const v1::PlanDocument& head, const v1::PlannedStep& planned) {
  return std::ranges::any_of(template_references(planned.task()), [&head](const std::vector<std::string>& path) {
    return path[0] == "params" && std::ranges::any_of(head.parameters(), [&path](const v1::PlanParameter& one) {
             return has_external_values(one) && (path.size() == 1 || path[1] == one.name());
           });
  });
}

/// Says in the generated step's payload that a parameter's folder is listed. read_input_list() skips such a line.
std::string listing_line(const std::string& parameter) { return "* " + parameter + '\n'; }

bool reads_only_parameters(const std::string& text) {
  const auto parsed = expr::text_template::parse(text);
  return parsed && std::ranges::all_of(parsed->references(), [](const auto& path) { return path.front() == "params"; });
}

/// The workers of a step that reads the inputs can see them. For a sub-plan, these are the workers of its first step.
void place_like(const v1::PlanDocuments& documents, const v1::PlannedStep* reader, v1::PlannedStep& made) {
  v1::TaskSpec& task = *made.mutable_task();
  task.set_queue(reader->task().queue());
  task.set_priority(reader->task().priority());
  if (const std::string& queue = reader->step().placement().queue(); !queue.empty() && reads_only_parameters(queue))
    made.mutable_step()->mutable_placement()->set_queue(queue);
  while (const v1::PreparedPlan* const inner = document_run_by(documents, *reader)) {
    if (inner->steps().empty()) return;
    reader = &inner->steps(0);
    if (!reader->task().queue().empty()) task.set_queue(reader->task().queue());
  }
  if (reader->task().type() != "process") return;
  for (const std::string& name : reader->task().required_capabilities()) {
    if (name.find("${{") == std::string::npos) task.add_required_capabilities(name);
  }
  for (const v1::Label& label : reader->task().worker_selector()) {
    if (label.value().find("${{") == std::string::npos) *task.add_worker_selector() = label;
  }
}

}  // namespace

bool has_external_values(const v1::PlanParameter& parameter) {
  const auto is_external = [](const auto& one) { return one.external() != v1::FINGERPRINT_UNSPECIFIED; };
  return is_external(parameter) || std::ranges::any_of(parameter.columns(), is_external);
}

void add_inputs_in_files(const v1::TaskSpec& task, input_list& inputs) {
  for (const v1::FileInput& input : task.input_files()) {
    if (!input.external().empty()) inputs.push_back({input.external(), input.fingerprint() == v1::FINGERPRINT_CONTENT});
  }
}

input_list inputs_in_arguments(const v1::PlanDocument& head, const std::string& arguments, std::string_view payload) {
  input_list inputs;
  if (!has_external_parameters(head)) return inputs;
  const expr::value values = expr::read_json_or_null(arguments);
  const std::string lines = '\n' + std::string{payload};
  for (const v1::PlanParameter& parameter : head.parameters()) {
    const expr::value value = values.member(parameter.name());
    add_inputs_in(parameter, value, inputs);
    if (value.is_string() && parameter.external() != v1::FINGERPRINT_UNSPECIFIED)
      inputs.back().is_listed = lines.find('\n' + listing_line(parameter.name())) != std::string::npos;
  }
  return inputs;
}

std::string listing_lines(const v1::PlanDocument& head, const std::vector<v1::PlannedStep>& steps) {
  std::set<std::string> lines;
  for (const v1::PlannedStep& planned : steps) {
    const std::string& items = planned.task().fan_out().items();
    if (!items.starts_with(R"("${{)")) continue;
    const auto parsed = expr::text_template::parse(expr::to_text(expr::read_json_or_null(items)));
    const expr::expression* const written = parsed ? parsed->only_expression() : nullptr;
    if (written == nullptr) continue;
    const auto references = written->references();
    if (references.size() != 1 || references[0].size() != 2 || references[0][0] != "params") continue;
    const auto parameter = std::ranges::find(head.parameters(), references[0][1], &v1::PlanParameter::name);
    if (parameter == head.parameters().end() || parameter->external() == v1::FINGERPRINT_UNSPECIFIED) continue;
    const auto whole = expr::expression::parse("params['" + parameter->name() + "']");
    if (whole && written->to_text() == whole->to_text()) lines.insert(listing_line(parameter->name()));
  }
  return join(lines, "");
}

void shift_needs(v1::PlanStep& step, int distance) {
  for (std::uint32_t& need : *step.mutable_needs()) need += static_cast<std::uint32_t>(distance);
}

result<void> require_input_support(v1::TaskSpec& task) {
  if (task.type() != "process") return {};
  return require_feature(task, worker_feature::external_inputs, "a plan with external inputs");
}

result<void> add_fingerprint_step(const v1::PlanDocuments& documents, const core_limits& limits,
                                  std::vector<v1::PlannedStep>& steps, input_list further,
                                  std::optional<std::string> listing) {
  if (steps.front().step().takes_fingerprints()) {
    steps.erase(steps.begin());
    for (v1::PlannedStep& planned : steps) shift_needs(*planned.mutable_step(), -1);
  }
  // The outputs of a sub-plan may name its inputs, so the rules for plans with inputs must also hold above it.
  const bool has_parameters = has_external_parameters(documents.head()) ||
                              std::ranges::any_of(documents.plans(), has_external_parameters, &v1::PreparedPlan::head);
  input_list inputs;
  std::set<const v1::PreparedPlan*> seen;
  const v1::PlannedStep* reader = nullptr;
  for (const v1::PlannedStep& planned : steps) {
    add_written_inputs(documents, planned, seen, inputs);
    if (reader != nullptr || planned.step().needs_no_worker()) continue;
    if (!inputs.empty() || (has_parameters && names_external_parameter(documents.head(), planned))) reader = &planned;
  }
  for (external_input& one : further) inputs.push_back({std::move(one.location), one.is_by_content});
  if (inputs.empty() && !has_parameters) return {};
  sort_inputs(inputs);

  v1::PlannedStep made;
  made.mutable_step()->set_name(fingerprint_step_name);
  made.mutable_step()->set_position(static_cast<std::uint32_t>(steps.size()));
  made.mutable_step()->set_takes_fingerprints(true);
  v1::TaskSpec& task = *made.mutable_task();
  task.set_type("process");
  task.set_title("check the external inputs");
  task.set_content_type(input_list_type);
  if (!listing) listing = listing_lines(documents.head(), steps);
  task.set_payload(write_input_list(inputs) + *listing);
  task.add_worker_features(std::string{worker_feature::external_inputs});
  task.add_worker_features(std::string{worker_feature::guarded_inputs});
  // With the default backoff, these outlast an outage of about half an hour.
  constexpr std::uint32_t attempts = 40;
  task.mutable_retry()->set_max_attempts(std::min(attempts, limits.attempts_max));
  place_like(documents, reader != nullptr ? reader : &steps.front(), made);
  if (auto normal = normalize_spec(task, limits, "hive.inputs."); !normal) return normal;
  for (v1::PlannedStep& planned : steps) {
    shift_needs(*planned.mutable_step(), 1);
    if (auto required = require_input_support(*planned.mutable_task()); !required) return required;
  }
  steps.insert(steps.begin(), std::move(made));
  return {};
}

}  // namespace hive::core
