#include "base/nearest_name.hpp"
#include "plan_files/argo/flattener.hpp"

namespace hive::plan_files {
namespace {

using step_kind = argo_step::kind;

const argo_keys template_keys = {"container", "script",        "steps",
                                 "dag",       "suspend",       "inputs",
                                 "outputs",   "retryStrategy", "activeDeadlineSeconds",
                                 "timeout",   "nodeSelector",  "parallelism",
                                 "failFast",  "daemon",        "synchronization"};

/// Parameters under `arguments`, `inputs` or `outputs`.
std::vector<field> parameters_of(const argo_map& from, const char* key) {
  const auto list = from.find(key);
  return list ? items_of(argo_map{*list}.find("parameters")) : std::vector<field>{};
}

}  // namespace

std::optional<argo_map> argo_flattener::find_template(const argo_map& call, const argo_scope& scope) {
  if (const auto here = call.find("inline")) return argo_map{*here};
  if (call.has("templateRef")) return std::nullopt;  // told with the other keys
  const field name = call.require("template");
  const argo_text text = read_argo_text(name, scope, findings_);
  if (!is_constant(text)) {
    findings_.leave_out(name, "the template name must be a constant");
    return std::nullopt;
  }
  const auto found = templates_.find(constant_of(text));
  if (found != templates_.end()) return argo_map{found->second};
  std::vector<std::string> names;
  for (const auto& [known, where] : templates_) names.push_back(known);
  findings_.add_mistake(name,
                        "there is no template '" + constant_of(text) + "'" + did_you_mean(constant_of(text), names));
  return std::nullopt;
}

std::map<std::string, argo_text> argo_flattener::read_arguments(const argo_map& call, const argo_scope& scope) {
  std::map<std::string, argo_text> arguments;
  for (const field& item : parameters_of(call, "arguments")) {
    const argo_map parameter{item};
    const std::string name = read_text(parameter.require("name"));
    if (const auto value = parameter.find("value")) {
      arguments[name] = read_argo_text(*value, scope, findings_);
      continue;
    }
    const auto from = parameter.find("valueFrom");
    const auto formula = from ? argo_map{*from}.find("expression") : std::nullopt;
    if (!formula) {
      findings_.leave_out(item, "has no 'value' that can be imported");
      continue;
    }
    try {
      arguments[name] = value_expression(translate_expression(read_text(*formula), scope));
    } catch (const argo_unsupported& problem) {
      findings_.leave_out(*formula, problem.why);
    }
  }
  return arguments;
}

std::map<std::string, argo_text> argo_flattener::read_inputs(const argo_map& used,
                                                             const std::map<std::string, argo_text>& arguments) {
  std::map<std::string, argo_text> inputs;
  const argo_scope global{globals_};
  for (const field& item : parameters_of(used, "inputs")) {
    const argo_map parameter{item};
    const std::string name = read_text(parameter.require("name"));
    const auto given = arguments.find(name);
    const auto value = parameter.has("value") ? parameter.find("value") : parameter.find("default");
    const auto from = parameter.find("valueFrom");
    const auto outside = from ? argo_map{*from}.find("configMapKeyRef") : std::nullopt;
    if (given != arguments.end()) {
      inputs[name] = given->second;
    } else if (value || parameter.has("default") || parameter.has("value")) {
      inputs[name] = value ? read_argo_text(*value, global, findings_) : argo_text{};
    } else if (outside) {
      inputs[name] = expression("params" + member_named(add_outside_parameter(*outside, false, head_)));
    } else {
      findings_.leave_out(item, "the parameter '" + name + "' has no value that can be imported");
      inputs[name] = {};
    }
  }
  return inputs;
}

void argo_flattener::read_outputs(const argo_map& used, const argo_scope& scope, argo_step& step) {
  for (const field& item : parameters_of(used, "outputs")) {
    const argo_map parameter{item};
    const std::string name = read_text(parameter.require("name"));
    const auto source = parameter.find("valueFrom");
    const argo_map from = source ? argo_map{*source} : argo_map{};
    if (step.type == step_kind::approval && from.has("supplied")) {
      step.outputs[name] = value_expression("steps" + member_named(step.name) + ".json.data" + member_named(name));
      continue;
    }
    const auto tag = from.find("parameter");
    const auto formula = from.find("expression");
    if (!tag && !formula) {
      step.missing_outputs[name] =
          "output parameters from files are not supported; print the value, and use outputs.result";
      continue;
    }
    try {
      step.outputs[name] =
          tag ? substitute(read_text(*tag), scope) : value_expression(translate_expression(read_text(*formula), scope));
    } catch (const argo_unsupported& problem) {
      step.missing_outputs[name] = problem.why;
    }
  }
}

/// Tells what of a template no plan can say, whatever uses it.
void argo_flattener::check_template(const argo_map& used) {
  used.check_keys(template_keys, findings_);
  if (const auto cache = used.find("memoize")) {
    findings_.add_notice(*cache, "results are not cached: the step runs every time");
  }
  for (const char* key : {"inputs", "outputs"}) {
    const auto list = used.find(key);
    const auto artifacts = list ? argo_map{*list}.find("artifacts") : std::nullopt;
    for (const field& item : items_of(artifacts)) {
      const auto name = argo_map{item}.find("name");
      findings_.leave_out(item, "the artifact" + (name ? " '" + read_text(*name) + "'" : std::string{}) +
                                    ": files are not passed between steps; print the data that the next step needs");
    }
  }
}

}  // namespace hive::plan_files
