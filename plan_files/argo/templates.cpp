#include "base/nearest_name.hpp"
#include "plan_files/argo/flattener.hpp"
#include "plan_files/argo/pods.hpp"
#include "plan_files/default_limits.hpp"

namespace hive::plan_files {
namespace {

using step_kind = argo_step::kind;

const argo_keys template_keys = {"container",     "script",        "steps",
                                 "dag",           "suspend",       "inputs",
                                 "outputs",       "retryStrategy", "activeDeadlineSeconds",
                                 "timeout",       "nodeSelector",  "parallelism",
                                 "failFast",      "daemon",        "synchronization",
                                 "http",          "memoize",       "podSpecPatch",
                                 "resourceClaims"};

}  // namespace

void argo_flattener::use_templates(const argo_map& spec) {
  templates_.clear();
  for (const field& item : items_of(spec.find("templates"))) {
    const field name = argo_map{item}.require("name");
    if (!templates_.emplace(read_name(name, limits.name_bytes_max), item).second) {
      findings_.add_mistake(name, "there is another template '" + name.node.text() + "'");
    }
  }
}

std::optional<argo_map> argo_flattener::find_template(const argo_map& call, const argo_scope& scope) {
  if (const auto here = call.find("inline")) return argo_map{*here};
  const auto reference = call.find("templateRef");
  if (reference) {
    const auto spec = library_.find_spec(argo_map{*reference}, findings_);
    if (!spec) return std::nullopt;
    use_templates(*spec);
  }
  const field name = (reference ? argo_map{*reference} : call).require("template");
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
  for (const field& item : listed_in(call, "arguments", "parameters")) {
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
  for (const field& item : listed_in(call, "arguments", "artifacts")) {
    const argo_map artifact{item};
    if (auto file = read_artifact(artifact, scope))
      arguments[artifact_key(read_text(artifact.require("name")))] = *std::move(file);
  }
  return arguments;
}

std::map<std::string, argo_text> argo_flattener::read_inputs(const argo_map& used,
                                                             const std::map<std::string, argo_text>& arguments) {
  std::map<std::string, argo_text> inputs;
  const argo_scope global{globals_};
  for (const field& item : listed_in(used, "inputs", "parameters")) {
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
  read_input_artifacts(used, arguments, inputs);
  return inputs;
}

void argo_flattener::read_outputs(const argo_map& used, const argo_scope& scope, argo_step& step) {
  for (const field& item : listed_in(used, "outputs", "parameters")) {
    const argo_map parameter{item};
    const std::string name = read_text(parameter.require("name"));
    if (step.outputs.contains(name) || step.missing_outputs.contains(name)) continue;  // it comes from a file
    const auto source = parameter.find("valueFrom");
    const argo_map from = source ? argo_map{*source} : argo_map{};
    if (step.type == step_kind::approval && from.has("supplied")) {
      step.outputs[name] = value_expression("steps" + member_named(step.name) + ".json.data" + member_named(name));
      continue;
    }
    const auto tag = from.find("parameter");
    const auto formula = from.find("expression");
    if (!tag && !formula) {
      step.missing_outputs[name] = "only 'path', 'parameter' and 'expression' are supported under 'valueFrom'";
      continue;
    }
    try {
      step.outputs[name] =
          tag ? substitute(read_text(*tag), scope) : value_expression(translate_expression(read_text(*formula), scope));
    } catch (const argo_unsupported& problem) {
      step.missing_outputs[name] = problem.why;
    }
  }
  if (step.type != step_kind::group) return;
  for (const field& item : listed_in(used, "outputs", "artifacts")) {
    const argo_map artifact{item};
    const std::string name = read_text(artifact.require("name"));
    if (artifact.has("from") || artifact.has("fromExpression")) {
      step.outputs[artifact_key(name)] = read_artifact(artifact, scope).value_or(expression("null"));
    } else {
      findings_.leave_out(item, "the artifact '" + name + "' needs 'from' or 'fromExpression'");
    }
  }
}

void argo_flattener::publish_outputs(const argo_map& used, const argo_step& step) {
  for (const char* list : {"parameters", "artifacts"}) {
    const auto key_of = [&](const field& name) {
      return std::string_view{list} == "artifacts" ? artifact_key(read_text(name)) : read_text(name);
    };
    for (const field& item : listed_in(used, "outputs", list)) {
      const argo_map output{item};
      const auto global_name = output.find("globalName");
      if (!global_name) continue;
      const auto value = step.outputs.find(key_of(output.require("name")));
      const auto [published, is_first] = globals_.outputs->try_emplace(key_of(*global_name));
      const bool is_single =
          is_first && value != step.outputs.end() && step.type != step_kind::array && !globals_.is_in_sub_plan;
      published->second = is_single ? std::optional{value->second} : std::nullopt;
    }
  }
}

/// Tells what of a template no plan can say, whatever uses it.
void argo_flattener::check_template(const argo_map& used) {
  used.check_keys(template_keys, findings_);
  check_pod_resources(used, findings_);
  if (const auto cache = used.find("memoize");
      cache && !used.has("container") && !used.has("script") && !used.has("http"))
    findings_.leave_out(*cache, "is supported for a single command, not for a template with several steps");
}

}  // namespace hive::plan_files
