#pragma once

#include <string>
#include <vector>

#include "config/settings_table.hpp"

namespace hive::config {

/// Reads a TOML file into the settings. Sections named in `foreign_sections` are skipped.
result<void> read_file(const std::string& path, std::vector<setting>& settings,
                       const std::vector<std::string>& foreign_sections);

/// Reads HIVE_<SECTION>_<NAME> and the short variables.
result<void> read_environment(std::vector<setting>& settings);

/// A variable that looks like a setting but is none.
struct unknown_variable {
  std::string name;
  std::string hint;  // "; did you mean HIVE_NODE_DATA_DIR?", or empty
};

/// Finds the variables that begin like a section of `own` or `foreign`, or nearly match one of their settings. Ignores
/// those that container platforms define for a service that is named like a section (HIVE_NODE_PORT).
std::vector<unknown_variable> find_unknown_variables(const std::vector<setting>& own,
                                                     const std::vector<setting>& foreign);

result<void> read_overrides(const std::vector<setting_override>& overrides, std::vector<setting>& settings);

}  // namespace hive::config
