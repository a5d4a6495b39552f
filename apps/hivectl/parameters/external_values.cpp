#include "apps/hivectl/parameters/external_values.hpp"

#include <algorithm>
#include <iostream>
#include <iterator>
#include <map>
#include <string>
#include <system_error>

#include "apps/hivectl/output/terminal_text.hpp"
#include "base/external_inputs.hpp"
#include "base/utf8.hpp"
#include "core/files/cache_key.hpp"
#include "core/plan_validation/fingerprint_step.hpp"
#include "core/plan_validation/plan_validator.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::hivectl {
namespace {

result<void> resolve_location(const std::string& name, const std::filesystem::path& folder, plan_files::json& value) {
  if (!value.is_string()) return {};
  const auto written = value.get<std::string>();
  if (written.empty()) value = nullptr;
  if (written.empty() || written.starts_with('/') || is_url(written)) return {};
  const std::string beside = absolute_location(folder.string(), written);
  const std::string here = absolute_location({}, written);
  std::error_code unknown;
  const bool is_beside = std::filesystem::exists(beside, unknown);
  if (is_beside && beside != here && std::filesystem::exists(here, unknown) &&
      !std::filesystem::equivalent(beside, here, unknown)) {
    return error{errc::invalid_argument,
                 name + ": the path can mean " + beside + " or " + here + "; write the absolute path",
                 {}};
  }
  value = is_beside ? beside : here;
  return {};
}

/// Appends the step's text if it is cached, or may pass values on to a cached step.
// NOLINTNEXTLINE(misc-no-recursion): sub-plans have a bounded depth
bool add_cached_text(const v1::PlanStepSpec& step, bool has_cached_files, std::string& text) {
  bool is_cached = step.task().has_cache() || (has_cached_files && !step.sub_plan().name().empty());
  for (const v1::PlanStepSpec& inner : step.sub_plan().document().steps())
    is_cached = add_cached_text(inner, has_cached_files, text) || is_cached;
  if (is_cached) text += step.task().payload() + ' ' + step.task().fan_out().items() + ' ';
  // A function gets its whole item.
  if (step.task().has_cache() && step.task().has_fan_out() && step.task().type() != "process") text += "HIVE_ITEM ";
  return is_cached;
}

std::string text_of_cached_steps(const packed_plan& plan) {
  std::string text;
  for (const v1::NamedPlan& named : plan.head().sub_plans()) {
    for (const v1::PlanStepSpec& step : named.document().steps()) add_cached_text(step, !text.empty(), text);
  }
  const bool has_cached_files = !text.empty();
  for (std::size_t i = 0; i < plan.size(); ++i) add_cached_text(plan.step(i), has_cached_files, text);
  return text;
}

/// The first existing file or folder in each text column, or under the empty name if the value has no columns. A
/// relative path finds nothing in a step's own folder, so it cannot give a stale result.
std::map<std::string, std::string> find_paths_as_text(const v1::PlanParameter& parameter,
                                                      const plan_files::json& value) {
  std::map<std::string, std::string> found;
  const auto note = [&](const std::string& name, const plan_files::json& cell) {
    if (!cell.is_string() || found.contains(name)) return;
    const auto column = std::ranges::find(parameter.columns(), name, &v1::ParameterColumn::name);
    const auto kind = column == parameter.columns().end() ? parameter.external() : column->external();
    const auto text = cell.get<std::string>();
    std::error_code unknown;
    if (kind != v1::FINGERPRINT_UNSPECIFIED || !text.starts_with('/') || text == "/") return;
    const auto status = std::filesystem::status(text, unknown);
    if (std::filesystem::is_regular_file(status) || std::filesystem::is_directory(status)) found[name] = text;
  };
  for (const plan_files::json& record : value) {  // a single value is its own only element
    note({}, record);
    for (auto cell = record.begin(); record.is_object() && cell != record.end(); ++cell) note(cell.key(), *cell);
  }
  return found;
}

}  // namespace

result<void> resolve_external_values(const v1::PlanParameter& parameter, const std::filesystem::path& folder,
                                     plan_files::json& value) {
  if (parameter.external() != v1::FINGERPRINT_UNSPECIFIED) {
    // Other parameters name a file as @PATH.
    if (value.is_string() && value.get<std::string>().starts_with('@')) value = value.get<std::string>().substr(1);
    return resolve_location(parameter.name(), folder, value);
  }
  for (const v1::ParameterColumn& column : parameter.columns()) {
    for (std::size_t i = 0; column.external() != v1::FINGERPRINT_UNSPECIFIED && i < value.size(); ++i) {
      const auto cell = value[i].find(column.name());
      if (cell == value[i].end()) continue;
      const std::string name = parameter.name() + "[" + std::to_string(i) + "]." + column.name();
      if (auto resolved = resolve_location(name, folder, *cell); !resolved) return resolved;
    }
  }
  return {};
}

result<void> check_output_dir_is_no_input(const std::string& output_dir, const packed_plan& plan) {
  namespace fs = std::filesystem;
  if (output_dir.empty()) return {};
  // Validation adds the defaults, and lists the inputs that steps declare. The node reports its errors.
  const auto valid = core::validate_plan(plan.document(), {});
  input_list inputs = core::inputs_in_arguments(plan.head(), valid ? valid->arguments : plan.head().arguments());
  if (valid && valid->steps.front().step().takes_fingerprints())
    std::ranges::move(read_input_list(valid->steps.front().task().payload()), std::back_inserter(inputs));
  std::error_code unknown;
  const fs::path results = fs::weakly_canonical(fs::absolute(output_dir, unknown), unknown);
  for (const external_input& input : inputs) {
    const fs::path folder = is_url(input.location) ? fs::path{} : fs::canonical(input.location, unknown);
    if (folder.empty() || std::ranges::mismatch(folder, results).in1 != folder.end()) continue;
    return error{errc::invalid_argument,
                 as_utf8(output_dir) + " is in the external input " + input.location +
                     ", so the results would become inputs of the next run; use a folder outside it",
                 "--output-dir"};
  }
  return {};
}

void warn_of_paths_as_text(const packed_plan& plan) {
  if (plan.head().parameters().empty()) return;
  const std::string cached = text_of_cached_steps(plan);
  if (cached.empty()) return;
  const auto arguments = nlohmann::json::parse(plan.head().arguments(), nullptr, false);
  for (const v1::PlanParameter& parameter : plan.head().parameters()) {
    const auto given = arguments.find(parameter.name());
    const auto value =
        plan_files::read_exact_json(given != arguments.end() ? given->dump() : parameter.default_value());
    if (!value || parameter.is_secret() || !core::mentions_name(cached, "params." + parameter.name())) continue;
    for (const auto& [column, path] : find_paths_as_text(parameter, *value)) {
      if (!column.empty() && !core::mentions_name(cached, column) && !core::mentions_name(cached, "HIVE_ITEM"))
        continue;
      const std::string place = column.empty() ? "" : "column " + core::in_quotes(column) + " of ";
      std::cerr << "warning: " << one_line(place + "parameter " + core::in_quotes(parameter.name()))
                << " gives a cached step the path " << one_line(path)
                << " as text, so the cache does not notice changes to it; use the type `external`, or if the plan "
                   "writes there, set `cache: false` on the steps that use it\n";
    }
  }
}

}  // namespace hive::hivectl
