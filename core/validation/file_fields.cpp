#include "core/validation/file_fields.hpp"

#include <algorithm>
#include <set>
#include <string_view>

#include "base/cache_variables.hpp"
#include "base/external_inputs.hpp"
#include "base/file_tree.hpp"
#include "base/glob_pattern.hpp"
#include "base/nearest_name.hpp"
#include "base/text.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

constexpr std::uint64_t output_name_bytes_max = 128;
constexpr std::uint64_t source_bytes_max = 4'096;
constexpr std::uint64_t cache_version_bytes_max = 4'096;
constexpr int cache_vary_max = 16;

/// Accepts "./dist/" for "dist".
result<void> normalize_literal_path(std::string& path, const std::string& field) {
  while (path.starts_with("./")) path.erase(0, 2);
  while (path.size() > 1 && path.ends_with('/')) path.pop_back();
  const std::string fault = path_fault(path);
  if (fault.empty()) return {};
  return invalid(field, in_quotes(path) + " " + fault + "; it must name something within the task's folder");
}

result<void> check_vary(const google::protobuf::RepeatedPtrField<std::string>& names, const std::string& path) {
  if (names.size() > cache_vary_max) return out_of_range(path, names.size(), 0, cache_vary_max);
  const auto& known = cache_variable::all;
  for (int i = 0; i < names.size(); ++i) {
    if (std::find(known.begin(), known.end(), names[i]) != known.end()) continue;
    std::string choices;
    for (const std::string_view name : known) choices.append(choices.empty() ? "" : ", ").append(name);
    return invalid(path + index_path(i), in_quotes(names[i]) + " cannot be part of the key; choose from " + choices +
                                             ", or put the value in env");
  }
  return {};
}

result<void> normalize_path(std::string& path, const std::string& field) {
  if (path.find("${{") != std::string::npos) return invalid(field, "cannot contain an expression");
  return normalize_literal_path(path, field);
}

result<void> normalize_output(v1::OutputSpec& output, const std::string& field) {
  if (!output.path_template().empty()) {
    if (!output.path().empty()) return invalid(field + ".path", "must be empty if there is a path_template");
    return check_text(output.path_template(), source_bytes_max, field + ".path_template");
  }
  auto normal = normalize_path(*output.mutable_path(), field + ".path");
  return normal && output.is_glob() ? normalize_output_path(*output.mutable_path(), true, field + ".path") : normal;
}

result<void> check_reference(const v1::FileRef& file, const std::string& field) {
  if (is_sha256_hex(file.tree())) return {};
  return invalid(field + ".tree", "must be 64 lower-case hexadecimal digits");
}

result<void> normalize_input_path(v1::FileInput& input, const std::string& field) {
  if (input.is_derived()) return invalid(field + ".is_derived", "is set by the node; leave it out");
  if (!input.keeps_name()) return normalize_path(*input.mutable_path(), field + ".path");
  if (input.path().empty() && !input.source().empty()) return {};
  return invalid(field + ".keeps_name", "needs a source, and no path");
}

result<void> check_input_source(const v1::FileInput& input, const std::string& field) {
  if (!input.external().empty()) {
    if (input.has_file() || !input.source().empty())
      return invalid(field + ".external", "excludes a file and a source");
    return check_text(input.external(), source_bytes_max, field + ".external");
  }
  return input.source().empty() ? check_reference(input.file(), field + ".file")
                                : check_text(input.source(), source_bytes_max, field + ".source");
}

result<void> normalize_inputs(google::protobuf::RepeatedPtrField<v1::FileInput>& inputs, const std::string& path) {
  if (inputs.size() > input_files_max) return out_of_range(path, inputs.size(), 0, input_files_max);
  for (int i = 0; i < inputs.size(); ++i) {
    v1::FileInput& input = inputs[i];
    const std::string field = path + index_path(i);
    if (auto normal = normalize_input_path(input, field); !normal) return normal;
    auto checked = check_input_source(input, field);
    if (!checked) return checked;
    for (int before = 0; before < i && !input.keeps_name(); ++before) {
      const std::string one = input.path() + "/";
      const std::string other = inputs[before].path() + "/";
      if (one.starts_with(other) || other.starts_with(one))
        return invalid(field + ".path", in_quotes(input.path()) + " overlaps " + in_quotes(inputs[before].path()));
    }
  }
  std::stable_sort(inputs.pointer_begin(), inputs.pointer_end(),
                   [](const v1::FileInput* left, const v1::FileInput* right) { return left->path() < right->path(); });
  return {};
}

result<void> normalize_outputs(google::protobuf::RepeatedPtrField<v1::OutputSpec>& outputs, const std::string& path) {
  if (outputs.size() > outputs_max) return out_of_range(path, outputs.size(), 0, outputs_max);
  std::set<std::string_view> names;
  for (int i = 0; i < outputs.size(); ++i) {
    v1::OutputSpec& output = outputs[i];
    const std::string field = path + index_path(i);
    if (auto checked = check_name(output.name(), output_name_bytes_max, field + ".name"); !checked) return checked;
    if (!names.insert(output.name()).second)
      return invalid(field + ".name", in_quotes(output.name()) + " is given twice");
    if (auto normal = normalize_output(output, field); !normal) return normal;
  }
  std::sort(outputs.pointer_begin(), outputs.pointer_end(),
            [](const v1::OutputSpec* left, const v1::OutputSpec* right) { return left->name() < right->name(); });
  return {};
}

}  // namespace

result<void> normalize_output_path(std::string& path, bool is_glob, const std::string& field) {
  if (auto normal = normalize_literal_path(path, field); !normal) return normal;
  const std::string fault = is_glob ? glob_fault(path) : "";
  return fault.empty() ? result<void>{} : invalid(field, "the pattern " + in_quotes(path) + " " + fault);
}

result<void> normalize_file_fields(v1::TaskSpec& spec, const field_path& path) {
  if (!spec.checked_inputs().empty()) return invalid(path + "checked_inputs", "is set by the node; leave it out");
  if (spec.files().empty() && spec.input_files().empty() && spec.outputs().empty() && !spec.has_cache()) return {};
  if (spec.files_size() > spec_files_max) return out_of_range(path + "files", spec.files_size(), 0, spec_files_max);
  for (int i = 0; i < spec.files_size(); ++i) {
    if (auto checked = check_reference(spec.files(i), path + "files" + index_path(i)); !checked) return checked;
  }
  if (auto normal = normalize_inputs(*spec.mutable_input_files(), path + "input_files"); !normal) return normal;
  if (auto normal = normalize_outputs(*spec.mutable_outputs(), path + "outputs"); !normal) return normal;
  if (auto checked = check_duration(spec.cache().ttl_ms(), path + "cache.ttl_ms"); !checked) return checked;
  if (auto checked = check_vary(spec.cache().vary(), path + "cache.vary"); !checked) return checked;
  if (auto checked = check_text(spec.cache().source_hash(), source_hash_bytes_max, path + "cache.source_hash");
      !checked)
    return checked;
  return check_text(spec.cache().version(), cache_version_bytes_max, path + "cache.version");
}

result<void> check_external_link(const v1::TaskSpec& task, const std::string& location, const std::string& field) {
  if (const std::string fault = location_fault(location); !fault.empty())
    return invalid_field(field, "the external input " + in_quotes(location) + " " + fault);
  if (is_url(location) &&
      without_quoting(task.payload()).find(without_quoting(trim(location, "/"))) == std::string::npos) {
    return invalid_field(
        field,
        in_quotes(location) +
            " is a URL, which hive does not download; also write it in the command or in `env`, as in curl -fLO URL");
  }
  if (task.type() == "process") return {};
  return invalid_field(field,
                       "only a command gets links to external inputs; pass the path to a function as an argument");
}

result<void> check_step_files(const v1::PlanStepSpec& step) {
  const v1::TaskSpec& task = step.task();
  if (task.input_files().empty() && task.outputs().empty() && !task.has_cache()) return {};
  const char* const field = task.has_cache()         ? "task.cache"
                            : task.outputs().empty() ? "task.input_files"
                                                     : "task.outputs";
  const bool has_worker =
      !step.placement().type().empty() || (!task.type().empty() && !task.type().starts_with("plan."));
  if (!has_worker) return invalid(field, "applies only to a step that runs on a worker");
  if (task.has_cache() && step.has_repeat()) return invalid(field, "a step that is repeated cannot have a cache");
  for (const v1::FileInput& input : task.input_files()) {
    if (input.external().empty()) continue;
    if (auto checked = check_external_link(task, input.external(), "task.input_files"); !checked) return checked;
  }
  const auto has_source = [](const v1::FileInput& input) { return !input.source().empty(); };
  if (!step.has_templates() && std::any_of(task.input_files().begin(), task.input_files().end(), has_source))
    return invalid("has_templates", "must be set, because an input file has a source");
  const auto has_template = [](const v1::OutputSpec& output) { return !output.path_template().empty(); };
  if (!step.has_templates() && std::ranges::any_of(task.outputs(), has_template))
    return invalid("has_templates", "must be set, because an output has a path_template");
  return {};
}

std::string output_fault(const std::vector<std::string>& reference, const std::vector<std::string>* declared) {
  constexpr std::size_t name_at = 3;
  if (declared == nullptr) return "step '" + reference[1] + "' has no outputs";
  if (reference.size() <= name_at) return {};
  const std::string& name = reference[name_at];
  if (std::find(declared->begin(), declared->end(), name) != declared->end()) return {};
  return "step '" + reference[1] + "' has no output '" + name + "'" + did_you_mean(name, *declared);
}

}  // namespace hive::core
