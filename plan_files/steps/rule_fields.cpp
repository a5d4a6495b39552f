#include "plan_files/steps/rule_fields.hpp"

#include <array>
#include <utility>

#include "base/normal_word.hpp"
#include "base/text.hpp"
#include "base/time_text.hpp"
#include "core/plan_validation/step_rules.hpp"
#include "core/validation/limits.hpp"
#include "plan_files/default_limits.hpp"
#include "plan_files/yaml/yaml_json.hpp"

namespace hive::plan_files {
namespace {

constexpr std::size_t expression_bytes_max = 4096;
constexpr std::int64_t rounds_max = 10'000;
constexpr std::size_t approvers_max = 100;
constexpr std::size_t approver_bytes_max = 256;
constexpr std::string_view opening = "${{";
constexpr std::string_view closing = "}}";

template <class Value, std::size_t count>
using words = std::array<std::pair<std::string_view, Value>, count>;

constexpr words<v1::StepTrigger, 7> triggers{{{"completed", v1::STEP_TRIGGER_COMPLETED},
                                              {"none_failed", v1::STEP_TRIGGER_NONE_FAILED},
                                              {"any_completed", v1::STEP_TRIGGER_ANY_COMPLETED},
                                              {"all_completed", v1::STEP_TRIGGER_ALL_COMPLETED},
                                              {"failed", v1::STEP_TRIGGER_FAILED},
                                              {"ended", v1::STEP_TRIGGER_ENDED},
                                              {"always", v1::STEP_TRIGGER_ALWAYS}}};
constexpr words<v1::ExitRule::Action, 5> exit_actions{{{"complete", v1::ExitRule::ACTION_COMPLETE},
                                                       {"fail", v1::ExitRule::ACTION_FAIL},
                                                       {"skip", v1::ExitRule::ACTION_SKIP},
                                                       {"complete_plan", v1::ExitRule::ACTION_COMPLETE_PLAN},
                                                       {"fail_plan", v1::ExitRule::ACTION_FAIL_PLAN}}};
constexpr words<v1::PlanEnd, 2> plan_ends{{{"completed", v1::PLAN_END_COMPLETED}, {"failed", v1::PLAN_END_FAILED}}};
constexpr words<v1::OnLimit, 3> limit_ends{
    {{"fail", v1::ON_LIMIT_FAIL}, {"skip", v1::ON_LIMIT_SKIP}, {"complete", v1::ON_LIMIT_COMPLETE}}};
constexpr words<v1::PlanParameter::Type, 8> types{{{"string", v1::PlanParameter::TYPE_STRING},
                                                   {"integer", v1::PlanParameter::TYPE_INTEGER},
                                                   {"number", v1::PlanParameter::TYPE_NUMBER},
                                                   {"boolean", v1::PlanParameter::TYPE_BOOLEAN},
                                                   {"list", v1::PlanParameter::TYPE_LIST},
                                                   {"object", v1::PlanParameter::TYPE_OBJECT},
                                                   {"file", v1::PlanParameter::TYPE_OBJECT},
                                                   {"external", v1::PlanParameter::TYPE_STRING}}};

template <class Value, std::size_t count>
Value read_word(const field& where, const words<Value, count>& known) {
  const std::string text = normal_word(read_text(where));
  std::string names;
  for (std::size_t i = 0; i < count; ++i) {
    if (known[i].first == text) return known[i].second;
    names += (i == 0 ? "" : i + 1 == count ? " or " : ", ") + std::string{known[i].first};
  }
  refuse(where, "must be " + names + ", not " + kind_of(where.node));
}

std::int64_t read_pause_ms(const field& where) {
  const std::int64_t pause_ms = read_duration_ms(where);
  if (pause_ms == 0) refuse(where, "must be at least 1ms");
  return pause_ms;
}

void read_approval(const field& where, v1::PlanStepSpec& step) {
  step.mutable_wait()->set_is_approval(true);
  // `true`, or what is asked.
  if (where.node.is_text() && where.node.is_plain() && where.node.text() == "true") return;
  const map_reader map{where, {"prompt", "by", "early"}};
  step.mutable_task()->set_title(read_bounded(map.require("prompt"), limits.title_bytes_max));
  if (const auto early = map.find("early")) step.mutable_wait()->set_allows_early_answer(read_boolean(*early));
  if (const auto by = map.find("by")) {
    for (const auto& name : read_texts(*by, approvers_max, approver_bytes_max))
      step.mutable_wait()->add_approvers(name);
  }
}

void read_wait(const field& where, v1::PlanStepSpec& step) {
  v1::StepWait& wait = *step.mutable_wait();
  if (where.node.is_text()) return wait.set_duration_ms(read_pause_ms(where));
  const map_reader map{where, {"until", "approval", "signal", "timeout", "on_timeout"}};
  const auto until = map.find("until");
  const auto approval = map.find("approval");
  const auto signal = map.find("signal");
  if ((until ? 1 : 0) + (approval ? 1 : 0) + (signal ? 1 : 0) != 1) {
    refuse(where, "must be a duration, or have one of 'until', 'approval' and 'signal'");
  }
  if (until && until->node.is_mapping()) {
    const map_reader time{*until, {"next", "time_zone"}};
    wait.set_until_cron(read_bounded(time.require("next"), limits.title_bytes_max));
    if (const auto zone = time.find("time_zone")) wait.set_time_zone(read_name(*zone, limits.name_bytes_max));
  } else if (until) {
    const auto time = parse_time(read_text(*until));
    if (!time || *time <= 0) refuse(*until, "must be a time such as 2027-01-01T08:00:00Z");
    wait.set_until_unix_ms(*time);
  } else if (signal) {
    wait.set_signal(read_name(*signal, limits.name_bytes_max));
  } else {
    read_approval(*approval, step);
  }
  if (const auto timeout = map.find("timeout")) {
    if (until) refuse(*timeout, "applies only to approvals and signals");
    wait.set_timeout_ms(read_pause_ms(*timeout));
  }
  if (const auto end = map.find("on_timeout")) {
    if (wait.timeout_ms() == 0) refuse(*end, "needs 'timeout'");
    wait.set_on_timeout(read_word(*end, limit_ends));
  }
}

void read_repeat(const field& where, v1::StepRepeat& repeat) {
  const map_reader map{where, {"until", "every", "max", "on_max"}};
  repeat.set_until(read_expression(map.require("until")));
  if (const auto every = map.find("every")) repeat.set_every_ms(read_duration_ms(*every));
  repeat.set_max_rounds(static_cast<std::uint32_t>(read_integer(map.require("max"), 1, rounds_max)));
  if (const auto end = map.find("on_max")) repeat.set_on_max(read_word(*end, limit_ends));
}

void read_exit_rules(const field& where, v1::PlanStepSpec& step) {
  for (const auto& [code, action] : read_entries(where)) {
    std::uint32_t number = 0;
    for (const char digit : code) {
      const bool is_digit = digit >= '0' && digit <= '9' && code.size() <= 3;
      if (!is_digit) refuse(action, "'" + code + "' is not an exit code from 0 to 255");
      number = number * 10 + static_cast<std::uint32_t>(digit - '0');
    }
    if (code.empty() || number > 255) refuse(action, "'" + code + "' is not an exit code from 0 to 255");
    v1::ExitRule& rule = *step.add_on_exit();
    rule.set_exit_code(number);
    rule.set_action(read_word(action, exit_actions));
  }
}

void set_default(const json& value, v1::PlanParameter& parameter, v1::PlanDocument& head) {
  parameter.set_default_value(json_text(value));
  for (std::string& text : number_spellings(value)) {
    v1::Label& spelling = *head.add_number_spellings();
    spelling.set_key(parameter.name());
    spelling.set_value(std::move(text));
  }
}

/// `{type: string, default: 1.10}` means the text, although YAML reads a number.
json to_typed_json(const field& where, const v1::PlanParameter& parameter) {
  json value = to_json(where);
  return value.is_binary() && parameter.type() == v1::PlanParameter::TYPE_STRING ? json(plain_text(value)) : value;
}

/// Unspecified unless the parameter or column has the type `external`.
v1::Fingerprint read_external(const map_reader& map) {
  if (const auto type = map.find("type"); type && read_text(*type) == "external") return read_fingerprint(map);
  if (const auto kind = map.find("fingerprint")) refuse(*kind, "applies only to the type `external`");
  return v1::FINGERPRINT_UNSPECIFIED;
}

void read_columns(const field& where, v1::PlanParameter& parameter) {
  using column = v1::ParameterColumn;
  constexpr words<column::Type, 6> column_types{{{"string", column::TYPE_STRING},
                                                 {"file", column::TYPE_FILE},
                                                 {"integer", column::TYPE_INTEGER},
                                                 {"number", column::TYPE_NUMBER},
                                                 {"boolean", column::TYPE_BOOLEAN},
                                                 {"external", column::TYPE_STRING}}};
  if (!where.node.is_mapping()) refuse(where, "must give each column's type, as in {id: string, reads: file}");
  for (const auto& [name, value] : read_entries(where)) {
    column& added = *parameter.add_columns();
    added.set_name(name);
    if (!value.node.is_mapping()) {
      added.set_type(read_word(value, column_types));
      if (read_text(value) == "external") added.set_external(v1::FINGERPRINT_METADATA);
      continue;
    }
    const map_reader map{value, {"type", "optional", "fingerprint"}};
    if (const auto type = map.find("type")) added.set_type(read_word(*type, column_types));
    added.set_external(read_external(map));
    if (const auto flag = map.find("optional")) added.set_is_optional(read_boolean(*flag));
  }
}

void read_long_parameter(const field& where, v1::PlanParameter& parameter, v1::PlanDocument& head) {
  const map_reader map{where, parameter_keys};
  if (const auto type = map.find("type")) parameter.set_type(read_word(*type, types));
  parameter.set_external(read_external(map));
  if (const auto fallback = map.find("default")) set_default(to_typed_json(*fallback, parameter), parameter, head);
  if (const auto required = map.find("required")) parameter.set_is_required(read_boolean(*required));
  if (const auto allowed = map.find("enum")) {
    if (!allowed->node.is_list()) refuse(*allowed, "must be a list, not " + kind_of(allowed->node));
    json values = json::array();
    for (const field& item : read_items(*allowed)) values.push_back(to_typed_json(item, parameter));
    parameter.set_allowed_values(json_text(values));
  }
  if (const auto least = map.find("min")) parameter.set_minimum(read_number(*least, -1e300, 1e300));
  if (const auto most = map.find("max")) parameter.set_maximum(read_number(*most, -1e300, 1e300));
  if (const auto pattern = map.find("pattern")) parameter.set_pattern(read_bounded(*pattern, expression_bytes_max));
  if (const auto columns = map.find("columns")) read_columns(*columns, parameter);
  if (const auto secret = map.find("secret")) parameter.set_is_secret(read_boolean(*secret));
  if (const auto text = map.find_filled("description"))
    parameter.set_description(read_bounded(*text, expression_bytes_max));
}

}  // namespace

const std::vector<std::string> rule_keys = {"if",      "when",     "allow_failure", "wait",   "repeat",
                                            "on_exit", "end_plan", "fails_plan",    "message"};

const std::vector<std::string> parameter_keys = {"type",    "default",     "required", "enum",    "min",        "max",
                                                 "pattern", "description", "secret",   "columns", "fingerprint"};

v1::Fingerprint read_fingerprint(const map_reader& map) {
  constexpr words<v1::Fingerprint, 2> kinds{
      {{"metadata", v1::FINGERPRINT_METADATA}, {"content", v1::FINGERPRINT_CONTENT}}};
  const auto kind = map.find("fingerprint");
  return kind ? read_word(*kind, kinds) : v1::FINGERPRINT_METADATA;
}

bool is_template(const field& where) {
  return where.node.is_text() && where.node.text().find(opening) != std::string::npos;
}

std::string read_expression(const field& where) {
  std::string text{trim(read_bounded(where, expression_bytes_max))};
  if (text.empty()) refuse(where, "must not be empty");
  if (!text.starts_with(opening)) return text;
  if (!text.ends_with(closing)) refuse(where, "must be one expression: '${{' has no closing '}}' at the end");
  return text.substr(opening.size(), text.size() - opening.size() - closing.size());
}

void read_rules(const map_reader& map, v1::PlanStepSpec& step) {
  if (const auto condition = map.find("if")) step.set_condition(read_expression(*condition));
  if (const auto trigger = map.find("when")) step.set_trigger(read_word(*trigger, triggers));
  if (const auto allowed = map.find("allow_failure")) {
    if (is_template(*allowed)) {
      step.set_failure_condition(read_expression(*allowed));
    } else {
      step.set_allow_failure(read_boolean(*allowed));
    }
  }
  if (const auto wait = map.find("wait")) read_wait(*wait, step);
  if (const auto repeat = map.find("repeat")) read_repeat(*repeat, *step.mutable_repeat());
  if (const auto codes = map.find("on_exit")) read_exit_rules(*codes, step);
  if (const auto fails = map.find("fails_plan")) {
    step.clear_fails_plan();  // in a document with the plan flags, an absent field is false
    if (read_boolean(*fails)) step.set_fails_plan(true);
  }
  if (const auto end = map.find("end_plan")) step.set_ends_plan(read_word(*end, plan_ends));
  if (const auto message = map.find("message")) {
    if (!map.find("end_plan") || map.find("title"))
      refuse(*message, "applies only to a step that has 'end_plan' and no title");
    step.mutable_task()->set_title(read_bounded(*message, limits.title_bytes_max));
  }
}

bool is_no_work(const v1::PlanStepSpec& step) {
  return step.has_wait() || step.ends_plan() != v1::PLAN_END_UNSPECIFIED;
}

void find_templates(v1::PlanStepSpec& step) {
  const v1::TaskSpec& task = step.task();
  const bool is_there = task.title().find(opening) != std::string::npos ||
                        task.payload().find(opening) != std::string::npos || core::has_requirement_templates(task);
  if (is_there) step.set_has_templates(true);
}

void read_parameters(const field& where, v1::PlanDocument& head) {
  for (const auto& [name, value] : read_entries(where)) {
    if (name.empty() || name.size() > limits.name_bytes_max || has_control_character(name)) {
      refuse(value, "a parameter name must have 1 to " + std::to_string(limits.name_bytes_max) +
                        " bytes and no control characters");
    }
    v1::PlanParameter& parameter = *head.add_parameters();
    parameter.set_name(name);
    if (value.node.is_mapping()) {
      read_long_parameter(value, parameter, head);
      continue;
    }
    const json fallback = to_json(value);
    if (fallback.is_null()) refuse(value, "has no value: write a default, or {required: true}, or {type: string}");
    set_default(fallback, parameter, head);
  }
}

}  // namespace hive::plan_files
