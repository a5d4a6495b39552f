// Artifacts, output parameters that come from files, and memoization.
#include <algorithm>
#include <array>
#include <cctype>
#include <cstdlib>
#include <utility>

#include "plan_files/argo/flattener.hpp"
#include "plan_files/argo/relocation.hpp"
#include "plan_files/steps/step_reader.hpp"

namespace hive::plan_files {
namespace {

constexpr std::array stores{"artifactory", "azure", "gcs", "git", "hdfs", "http", "oss", "plugin", "s3"};

std::optional<field> find_store(const argo_map& artifact) {
  for (const char* key : stores) {
    if (auto found = artifact.find(key)) return found;
  }
  return std::nullopt;
}

bool has_tag(const yaml_node& node) {
  return node.text().find("{{") != std::string::npos ||
         std::any_of(node.items().begin(), node.items().end(), has_tag) ||
         std::any_of(node.entries().begin(), node.entries().end(), [](const auto& one) { return has_tag(one.second); });
}

/// The path of an artifact, or of the file that holds a parameter.
std::optional<field> find_path(const argo_map& item) {
  const auto source = item.find("valueFrom");
  return source ? argo_map{*source}.find("path") : item.find("path");
}

std::string constant_path(const field& where, const argo_scope& scope) {
  const argo_text path = substitute(read_text(where), scope);
  if (!is_constant(path)) throw argo_unsupported{"the path must be a constant"};
  return constant_of(path);
}

std::string file_of(const std::string& step, const std::string& output) {
  return "steps" + member_named(step) + ".files" + member_named(output);
}

std::string output_for_parameter(const std::string& name) { return "parameter-" + name; }

void add_input_file(v1::PlanStepSpec& step, const std::string& path, const std::string& source) {
  v1::FileInput& input = *step.mutable_task()->add_input_files();
  input.set_path(path);
  input.set_source("${{ " + source + " }}");
  step.set_has_templates(true);
}

v1::OutputSpec& add_output_file(v1::PlanStepSpec& step, const std::string& name, const std::string& path) {
  v1::OutputSpec& output = *step.mutable_task()->add_outputs();
  output.set_name(name);
  output.set_path(path);
  return output;
}

v1::PlanStepSpec process_step(const std::string& name, const json& payload) {
  v1::PlanStepSpec step;
  step.set_name(name);
  step.mutable_task()->set_type(process_type);
  step.mutable_task()->set_payload(payload.dump());
  return step;
}

/// Whether `mode` asks for an execute bit. YAML writes it in octal with a leading 0.
bool is_executable(const argo_map& artifact) {
  const auto mode = artifact.find("mode");
  if (!mode) return false;
  constexpr long execute_bits = 0111;
  std::string text = read_text(*mode);
  if (text.starts_with("0o")) text.erase(1, 1);
  return (std::strtol(text.c_str(), nullptr, 0) & execute_bits) != 0;
}

}  // namespace

std::optional<argo_text> argo_flattener::read_artifact(const argo_map& artifact, const argo_scope& scope) {
  const std::string name = read_text(artifact.require("name"));
  try {
    if (artifact.has("subPath")) throw argo_unsupported{"'subPath' is not supported: pass the whole artifact"};
    if (const auto from = artifact.find("from")) {
      argo_text file = substitute(read_text(*from), scope);
      if (file.size() != 1 || is_constant(file)) throw argo_unsupported{"'from' must name one artifact"};
      return file;
    }
    if (const auto formula = artifact.find("fromExpression"))
      return expression("(" + translate_expression(read_text(*formula), scope) + ")");
    if (const auto raw = artifact.find("raw")) return add_raw_artifact(name, argo_map{*raw}.require("data"), scope);
    const auto store = find_store(artifact);
    if (!store) return std::nullopt;
    if (has_tag(store->node)) throw argo_unsupported{"a location in an outside store must be a constant"};
    return add_file_parameter(artifact, *store);
  } catch (const argo_unsupported& problem) {
    findings_.leave_out(artifact.where(), "the artifact '" + name + "': " + problem.why);
    return expression("null");
  }
}

argo_text argo_flattener::add_raw_artifact(const std::string& name, const field& data, const argo_scope& scope) {
  const json payload{{"argv", json::array({"tee", "data"})},
                     {"stdin", as_template(substitute(read_text(data), scope))}};
  const std::string step_name = unused_name("raw." + name);
  v1::PlanStepSpec step = process_step(step_name, payload);
  add_output_file(step, "data", "data");
  add(std::move(step), {}, data);
  raw_steps_.push_back(step_name);
  return expression(file_of(step_name, "data"));
}

argo_text argo_flattener::add_file_parameter(const argo_map& artifact, const field& store) {
  std::string& name = (*globals_.file_parameters)[std::string{store.file_name} + ":" + store.path];
  if (name.empty()) {
    name = read_text(artifact.require("name"));
    std::replace_if(
        name.begin(), name.end(), [](unsigned char letter) { return std::isalnum(letter) == 0; }, '_');
    const auto is_taken = [&] {
      const auto& others = *globals_.file_parameters;
      return globals_.parameters.contains(name) ||
             std::count_if(others.begin(), others.end(), [&](const auto& one) { return one.second == name; }) > 1;
    };
    while (is_taken()) name += "_file";
    findings_.add_notice(store, "the artifact is not downloaded: pass it with -p " + name + "=@PATH");
  }
  const auto& known = head_.parameters();
  if (std::none_of(known.begin(), known.end(), [&](const auto& one) { return one.name() == name; })) {
    v1::PlanParameter& parameter = *head_.add_parameters();
    parameter.set_name(name);
    parameter.set_type(v1::PlanParameter::TYPE_OBJECT);
    parameter.set_is_required(!artifact.is_set("optional"));
    parameter.set_description("the file or folder for the artifact '" + read_text(artifact.require("name")) + "'");
  }
  return expression("params" + member_named(name));
}

void argo_flattener::read_input_artifacts(const argo_map& used, const argo_values& arguments, argo_values& inputs) {
  argo_scope scope{globals_};
  scope.inputs = inputs;
  for (const field& item : listed_in(used, "inputs", "artifacts")) {
    const argo_map artifact{item};
    const std::string name = read_text(artifact.require("name"));
    const auto given = arguments.find(artifact_key(name));
    const auto file = given != arguments.end() ? std::optional{given->second} : read_artifact(artifact, scope);
    if (!file && !artifact.is_set("optional")) findings_.leave_out(item, "the artifact '" + name + "' has no source");
    inputs[artifact_key(name)] = file.value_or(expression("null"));
  }
}

void argo_flattener::wait_for_raw_artifacts(const v1::PlanStepSpec& step, const field& origin, entry& begin) {
  std::string sources = step.has_sub_plan() ? step.task().payload() : std::string{};
  for (const v1::FileInput& input : step.task().input_files()) sources += input.source();
  std::vector<std::string> writers;
  for (const std::string& raw : raw_steps_) {
    if (sources.find(file_of(raw, "data")) != std::string::npos) writers.push_back(raw);
  }
  if (writers.empty()) return;
  wait_for(add_idle(origin, step.name() + ".inputs", {writers, v1::STEP_TRIGGER_UNSPECIFIED, "false", true}), begin);
}

argo_scope argo_flattener::with_paths(const argo_map& used, const argo_scope& scope) {
  argo_scope inner = scope;
  for (const auto& [key, list] :
       {std::pair{"inputs", "artifacts"}, {"outputs", "artifacts"}, {"outputs", "parameters"}}) {
    for (const field& item : listed_in(used, key, list)) {
      const argo_map declared{item};
      if (const auto path = find_path(declared))
        inner.paths[std::string{key} + "." + list + "." + read_text(declared.require("name")) + ".path"] =
            read_text(*path);
    }
  }
  return inner;
}

bool argo_flattener::is_parameter_used(const argo_map& parameter) const {
  const std::string name = read_text(parameter.require("name"));
  const std::array<std::string, 5> uses{"." + name, "['" + name, "[\"" + name, "}", " "};
  return parameter.has("globalName") || std::any_of(uses.begin(), uses.end(), [&](const std::string& use) {
           return library_.mentions("outputs.parameters" + use);
         });
}

void argo_flattener::read_files(const argo_map& used, const argo_scope& scope, v1::PlanStepSpec& step,
                                argo_step& made) {
  argo_relocation files{json::parse(step.task().payload())};
  const bool is_array = step.task().has_fan_out();
  for (const char* key : {"inputs", "outputs"}) {
    for (const field& item : listed_in(used, key, "artifacts")) {
      const argo_map artifact{item};
      const std::string name = read_text(artifact.require("name"));
      try {
        const bool is_output = std::string_view{key} == "outputs";
        if (is_output && find_store(artifact)) throw argo_unsupported{"uploads to an outside store are not supported"};
        if (!is_output && is_executable(artifact)) throw argo_unsupported{"'mode' cannot make a file executable"};
        const std::string path = files.move(constant_path(artifact.require("path"), scope), is_output);
        if (is_output) {
          v1::OutputSpec& output = add_output_file(step, name, path);
          output.set_is_optional(artifact.is_set("optional"));
          output.set_is_always(true);
          made.outputs[artifact_key(name)] = expression(file_of(made.name, name));
        } else if (const std::string source = as_expression(scope.inputs.at(artifact_key(name))); source != "null") {
          add_input_file(step, path, source);
        }
      } catch (const argo_unsupported& problem) {
        findings_.leave_out(item, "the artifact '" + name + "': " + problem.why);
        made.outputs.try_emplace(artifact_key(name), expression("null"));
      }
    }
  }
  for (const field& item : listed_in(used, "outputs", "parameters")) {
    const argo_map parameter{item};
    const auto path = find_path(parameter);
    if (!path || !is_parameter_used(parameter)) continue;
    const std::string name = read_text(parameter.require("name"));
    const bool has_default = argo_map{parameter.require("valueFrom")}.has("default");
    try {
      if (has_default && is_array) throw argo_unsupported{"a default is not supported in a loop"};
      const std::string moved = files.move(constant_path(*path, scope), true);
      v1::OutputSpec& output = add_output_file(step, output_for_parameter(name), moved);
      output.set_is_optional(has_default);
      output.set_is_always(!is_array);
    } catch (const argo_unsupported& problem) {
      made.missing_outputs[name] = problem.why;
    }
  }
  if (step.task().input_files().empty() && step.task().outputs().empty()) return;
  step.mutable_task()->set_payload(files.payload().dump());
  findings_.add_notice(used.where(),
                       "the command runs in an empty folder, and the paths of its files are changed to it");
}

void argo_flattener::add_parameter_steps(const argo_map& used, const argo_scope& scope, argo_step& made) {
  const auto outputs = steps_.back().spec.task().outputs();
  for (const field& item : listed_in(used, "outputs", "parameters")) {
    const argo_map parameter{item};
    const std::string name = read_text(parameter.require("name"));
    const auto is_own = [&](const v1::OutputSpec& one) { return one.name() == output_for_parameter(name); };
    if (std::none_of(outputs.begin(), outputs.end(), is_own)) continue;
    // Expressions cannot read a file, so a step prints it.
    const std::string file = file_of(made.name, output_for_parameter(name));
    const std::string printer = unused_name(made.name + "." + name);
    const std::string printed = "steps" + member_named(printer);
    v1::PlanStepSpec step = process_step(printer, {{"argv", json::array({"cat", "value"})}});
    made.ends.push_back(printer);
    if (made.type == argo_step::kind::array) {
      step.mutable_task()->mutable_fan_out()->set_items(json("${{ " + file + " }}").dump());
      add_input_file(step, "value", "item");
      add(std::move(step), {{made.name}, v1::STEP_TRIGGER_UNSPECIFIED, {}, false}, item);
      made.outputs[name] = value_expression(printed + ".results.map(r, r.output)");
      made.item_outputs[name] = printed;
      continue;
    }
    add_input_file(step, "value", file);
    add(std::move(step), {{made.name}, v1::STEP_TRIGGER_ENDED, file + " != null", true}, item);
    const auto fallback = argo_map{parameter.require("valueFrom")}.find("default");
    made.outputs[name] =
        expression(fallback ? "(" + file + " == null ? " + as_expression(read_argo_text(*fallback, scope, findings_)) +
                                  " : " + printed + ".output)"
                            : printed + ".output");
  }
}

void argo_flattener::read_memoize(const argo_map& used, const argo_scope& scope, v1::PlanStepSpec& step) {
  const auto where = used.find("memoize");
  if (!where) return;
  const argo_map memoize{*where};
  memoize.check_keys({"key", "maxAge", "cache"}, findings_);
  // The cache's key covers the payload, so this makes Argo's key a part of it.
  json payload = json::parse(step.task().payload());
  payload["env"]["ARGO_MEMOIZE_KEY"] = as_template(read_argo_text(memoize.require("key"), scope, findings_));
  step.mutable_task()->set_payload(payload.dump());
  v1::CachePolicy& cache = *step.mutable_task()->mutable_cache();
  if (const auto age = memoize.find("maxAge")) {
    const auto age_ms = parse_argo_duration_ms(read_text(*age));
    if (!age_ms) findings_.leave_out(*age, "must be a constant duration such as 30s or 1h30m");
    cache.set_ttl_ms(std::max<std::int64_t>(1, age_ms.value_or(0)));
  }
  findings_.add_notice(*where, std::string{"a result is reused only if the command and its inputs are the same too"} +
                                   (memoize.find("maxAge") ? "" : ", and for 7 days"));
}

}  // namespace hive::plan_files
