#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

// Zone files are looked for at run time, in $TZDIR, in the system's folders, and in share/zoneinfo next to the folder
// of the running program.
namespace hive::cron {

/// The absolute path of a zone's file. Nothing for a name that leaves the folder, and for the tables that are kept
/// beside the zones.
std::optional<std::string> find_zone_file(std::string_view name);

/// The zones in the first folder that has any, sorted.
std::vector<std::string> zone_names();

}  // namespace hive::cron
