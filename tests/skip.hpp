// Skipped tests, for Catch2 2 (which has no SKIP) and Catch2 3 alike.
#pragma once

#include <filesystem>
#include <optional>
#include <string>

namespace hive::test {

/// Reports the running test as skipped, unless it also fails. This does not end the test: return afterwards, or go on
/// with the part that can run.
void report_skipped(const std::string& reason);

/// The sub-folder `name` of $HIVE_TEST_DATA. If there is none, the running test is reported as skipped.
std::optional<std::filesystem::path> test_data_or_skip(const std::string& name);

}  // namespace hive::test
