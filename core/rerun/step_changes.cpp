#include "core/rerun/step_changes.hpp"

#include <array>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "core/expr/expression.hpp"
#include "core/expr/json.hpp"
#include "core/expr/json_template.hpp"
#include "core/expr/process_template.hpp"
#include "core/expr/text_template.hpp"
#include "core/files/cache_key.hpp"
#include "core/plan_validation/step_rules.hpp"
#include "core/scope/plan_scope.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

/// Collects the parameters that expressions name. An empty name stands for `params` as a whole.
class parameter_names {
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

  /// Each as JSON, and as the text that a template makes of it.
  [[nodiscard]] std::map<std::string, std::string> values_in(plan_scope& scope) const {
    std::map<std::string, std::string> values;
    const std::array<std::string, 1> path{"params"};
    expr::budget cost;
    const auto all = names_.empty() ? std::nullopt : std::optional{scope.find(path, cost)};
    if (!all || !*all) return values;
    for (const auto& [name, value] : (*all)->what.as_map()) {
      if (names_.contains(name) || names_.contains({})) values[name] = expr::write_json(value) + expr::to_text(value);
    }
    return values;
  }

 private:
  void add(const std::vector<std::vector<std::string>>& references) {
    for (const auto& reference : references) {
      if (reference.front() == "params") names_.insert(reference.size() > 1 ? reference[1] : std::string{});
    }
  }

  std::set<std::string> names_;
};

/// The parts of a step that decide whether and how often it runs, and what its end means.
std::string control_of(const v1::PlannedStep& planned, parameter_names& names) {
  const v1::PlanStep& step = planned.step();
  v1::PlannedStep control;
  v1::PlanStep& rules = *control.mutable_step();
  rules.set_condition(step.condition());
  rules.set_trigger(step.trigger());
  rules.set_allow_failure(step.allow_failure());
  rules.set_failure_condition(step.failure_condition());
  *rules.mutable_wait() = step.wait();
  *rules.mutable_on_exit() = step.on_exit();
  *rules.mutable_repeat() = step.repeat();
  rules.mutable_repeat()->clear_every_ms();
  rules.set_ends_plan(step.ends_plan());
  rules.mutable_placement()->set_type(step.placement().type());
  // An approval answers its prompt.
  if (step.wait().is_approval()) control.mutable_task()->set_title(planned.task().title());
  v1::FanOut& items = *control.mutable_task()->mutable_fan_out();
  items = planned.task().fan_out();
  items.clear_max_parallel();
  for (const std::string* text : {&step.condition(), &step.failure_condition(), &step.repeat().until()})
    names.add_expression(*text);
  for (const std::string* json : {&items.items(), &items.exclude(), &items.include()}) names.add_json(*json);
  for (const v1::FanOut::Axis& axis : items.axes()) names.add_json(axis.values());
  names.add_text(step.placement().type());
  if (step.has_templates()) names.add_text(control.task().title());
  return control.SerializeAsString();
}

/// Nothing if the payload cannot be filled in once for the whole step, because it names the item or the round.
std::optional<std::string> filled_payload(const v1::TaskSpec& task, plan_scope& scope) {
  expr::budget cost;
  if (task.type() != "process") {
    auto filled = expr::fill_json_template(task.payload(), scope, cost);
    return filled ? std::optional{*std::move(filled)} : std::nullopt;
  }
  auto filled = expr::fill_process_template(task.payload(), scope, cost);
  return filled ? std::optional{std::move(filled->payload)} : std::nullopt;
}

}  // namespace

struct step_changes::fingerprint {
  std::string key;
  std::string control;
  std::size_t document = 0;
  std::map<std::string, std::string> parameters;  // that the key does not cover
  std::map<std::string, std::string> payload_parameters;
};

step_changes::step_changes(const table_reader& tables, const stored_plan& earlier, const plan_draft& next)
    : tables_(tables), earlier_(earlier), old_{earlier.draft, earlier.spec}, new_{next, earlier.spec} {
  new_.spec.set_arguments(next.begin.document().arguments());
  *new_.spec.mutable_number_spellings() = next.begin.document().number_spellings();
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
  }
  const std::size_t next = ids_by_content_.size() + 1;
  return plan.document_ids[number] = ids_by_content_.emplace(content.SerializeAsString(), next).first->second;
}

step_changes::fingerprint step_changes::fingerprint_of(version& plan, const v1::PlannedStep& planned,
                                                       std::uint64_t earlier_task,
                                                       const v1::TaskStatus& earlier_status) {
  plan_scope scope{tables_, {earlier_.id, plan.spec, earlier_.status}, earlier_.status.finished_unix_ms(), nullptr};
  parameter_names names;
  parameter_names payload_names;
  fingerprint made;
  made.control = control_of(planned, names);
  made.document = document_id(plan, planned.step().sub_plan());
  v1::TaskSpec task = planned.task();
  if (planned.step().has_templates()) {
    payload_names.add_json(task.payload());
    if (auto filled = filled_payload(task, scope)) {
      task.set_payload(*std::move(filled));
    } else {
      names.add_json(task.payload());
    }
    for (const std::string& capability : task.required_capabilities()) names.add_text(capability);
  }
  for (const v1::FileInput& input : task.input_files()) {
    names.add_text(input.source());
    made.control += std::to_string(input.ByteSizeLong()) + input.SerializeAsString();
  }
  made.key = cache_key_of(tables_, task_id{earlier_task}, earlier_status, task).key();
  made.parameters = names.values_in(scope);
  made.payload_parameters = payload_names.values_in(scope);
  return made;
}

std::string step_changes::find(std::uint32_t earlier_index, const v1::TaskStatus& earlier_status,
                               std::uint32_t next_index) {
  const std::uint64_t task = earlier_.spec.first_step_task_id() + earlier_index;
  const fingerprint was = fingerprint_of(old_, old_.draft.steps[earlier_index], task, earlier_status);
  const fingerprint is = fingerprint_of(new_, new_.draft.steps[next_index], task, earlier_status);
  const auto changed_parameter = [](const auto& before, const auto& now) -> std::string {
    for (const auto& [name, value] : now) {
      const auto old = before.find(name);
      if (old != before.end() && old->second != value) return "parameter " + in_quotes(name) + " has changed";
    }
    return {};
  };
  if (std::string why = changed_parameter(was.parameters, is.parameters); !why.empty()) return why;
  if (was.key != is.key) {
    if (std::string why = changed_parameter(was.payload_parameters, is.payload_parameters); !why.empty()) return why;
  }
  if (was.key != is.key || was.control != is.control || was.parameters != is.parameters)
    return "its definition has changed";
  return was.document == is.document ? "" : "its sub-plan has changed";
}

}  // namespace hive::core
