#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "core/state/machine_state.hpp"

/// Internal to core: the rules that write table::worker_version (core/records/version_rows.hpp).
namespace hive::core {

/// resource_exhausted if the version has no unfinished runs, and used_versions_max others have.
std::optional<error> check_version_room(const context& on, const std::string& version, const std::string& field);

/// An unfinished run is now pinned to the version (1), or no longer (-1). Does nothing for an empty version.
void count_pinned_run(context& on, const std::string& version, std::int64_t delta);

/// Writes nothing if it fails. At draining_versions_max, it forgets the drain of a version without runs or workers.
std::optional<error> set_version_draining(context& on, const std::string& version, bool is_draining);

}  // namespace hive::core
