#pragma once

#include <CLI/CLI.hpp>
#include <string>
#include <vector>

#include "apps/hivectl/files/local_files.hpp"
#include "base/packed_plan.hpp"

namespace hive::hivectl {

/// The options that give values to a plan's parameters.
struct parameter_options {
  std::vector<std::string> values;  // NAME=VALUE
  std::string file;
  bool follows_links = false;
  bool is_for_schedule = false;  // set by the command

  [[nodiscard]] bool empty() const { return values.empty() && file.empty(); }
};

/// Adds --param, --params-file and --follow-links.
void add_parameter_options(CLI::App& command, parameter_options& options);

/// Sets the plan's arguments, and checks them as the node will. The files that they name are added to `files`.
result<void> set_plan_arguments(const parameter_options& options, local_files& files, packed_plan& plan);

}  // namespace hive::hivectl
