#include "apps/hivectl/parameters/parameter_options.hpp"

#include <algorithm>
#include <filesystem>
#include <utility>

#include "apps/hivectl/arguments/plan_arguments.hpp"
#include "apps/hivectl/parameters/external_values.hpp"
#include "apps/hivectl/parameters/file_values.hpp"
#include "apps/hivectl/parameters/parameter_file.hpp"

namespace hive::hivectl {

void add_parameter_options(CLI::App& command, parameter_options& options) {
  command
      .add_option("-p,--param", options.values,
                  "Set a plan parameter, as NAME=VALUE, or NAME=@PATH for a file or a sample sheet; repeatable")
      ->allow_extra_args(false);
  command.add_option("--params-file", options.file,
                     "Read plan parameters from this YAML or JSON file; -p overrides them");
  add_follow_links_option(command, options.follows_links);
}

result<void> set_plan_arguments(const parameter_options& options, local_files& files, packed_plan& plan) {
  v1::PlanDocument& head = plan.head();
  auto from_file =
      options.file.empty() ? result<parameter_values>{parameter_values{}} : read_parameter_file(options.file, head);
  if (!from_file) return from_file.failure();
  std::vector<std::string> texts = options.values;
  std::vector<typed_argument> typed;
  for (v1::PlanParameter& parameter : *head.mutable_parameters()) {
    const std::string start = parameter.name() + "=";
    value_origin origin{{}, options.is_for_schedule};
    plan_files::json value;
    if (const auto text = std::ranges::find_if(texts, [&](const std::string& one) { return one.starts_with(start); });
        text != texts.end()) {
      const std::string written = text->substr(start.size());
      value = parameter.columns().empty() ? plan_files::json(written)
                                          : plan_files::read_exact_json(written).value_or(written);
      if (auto resolved = resolve_file_values(plan, parameter, origin, files, value); !resolved) return resolved;
      if (!value.is_string()) *text = start + plan_files::json_text(value);
      if (parameter.external() != v1::FINGERPRINT_UNSPECIFIED)
        *text = start + (value.is_string() ? value.get<std::string>() : written);
    } else if (const auto given = from_file->find(parameter.name()); given != from_file->end()) {
      origin.folder = std::filesystem::path{options.file}.parent_path();
      value = std::move(given->second);
      if (auto resolved = resolve_file_values(plan, parameter, origin, files, value); !resolved) return resolved;
      if (value.is_string()) {
        texts.push_back(start + value.get<std::string>());
      } else {
        typed.push_back({parameter.name(), plan_files::json_text(value), plan_files::number_spellings(value)});
      }
    }
  }
  auto set = set_parameters(texts, head, typed);
  if (set) warn_of_paths_as_text(plan);
  return set;
}

}  // namespace hive::hivectl
