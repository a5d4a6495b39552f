#pragma once

#include <cstdint>
#include <filesystem>
#include <string>
#include <vector>

/// Reading /proc and /sys, where anything may be missing.
namespace hive::executor {

/// The word that follows `name` at the start of a line; empty if there is no such line.
std::string find_system_value(const std::string& text, const std::string& name);
/// 0 for "max", "-1" and all else that does not begin with a number.
std::uint64_t leading_number(const std::string& text);
/// The entries of a folder, by length first, so that 10 follows 9.
std::vector<std::filesystem::path> sorted_entries(const std::filesystem::path& folder);

/// This process's cgroups for one controller, from its own up to the root. Version 1 is used if it has the controller.
/// `root` stands for "/".
std::vector<std::filesystem::path> own_cgroups(const std::filesystem::path& root, const std::string& controller);

}  // namespace hive::executor
