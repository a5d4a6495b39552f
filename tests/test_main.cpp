// The main() of all test programs. It adds skipped tests to Catch2, in the same way for versions 2 and 3.
#define CATCH_CONFIG_RUNNER
#include <catch2/catch.hpp>
#include <cstdlib>
#include <iostream>
#include <set>

#include "core/tables/assertion.hpp"
#include "tests/skip.hpp"

namespace {

/// ctest's SKIP_RETURN_CODE (cmake/HiveTargets.cmake). Catch2 3 gives this status the same meaning.
constexpr int all_skipped_status = 4;

std::set<std::string> skipped_tests;
std::set<std::string> skip_reasons;

}  // namespace

namespace hive::test {

void report_skipped(const std::string& reason) {
  skipped_tests.insert(Catch::getResultCapture().getCurrentTestName());
  skip_reasons.insert(reason);
}

std::optional<std::filesystem::path> test_data_or_skip(const std::string& name) {
  const char* const data = std::getenv("HIVE_TEST_DATA");
  if (data == nullptr || *data == '\0') {
    report_skipped("HIVE_TEST_DATA is not set");
    return std::nullopt;
  }
  auto folder = std::filesystem::path{data} / name;
  if (std::filesystem::is_directory(folder)) return folder;
  report_skipped("there is no folder " + folder.string());
  return std::nullopt;
}

}  // namespace hive::test

int main(int argc, char** argv) {
  hive::core::asserts_at_every_level = true;
  Catch::Session session;
  // Catch2 2 returns the number of failed assertions, which could equal the status of a skip.
  if (session.run(argc, argv) != 0) return EXIT_FAILURE;
  if (skipped_tests.empty()) return EXIT_SUCCESS;
  // scripts/dev/suites/summarize-tests reads these lines.
  for (const auto& reason : skip_reasons) std::cout << "Skipped: " << reason << '\n';
  const auto& config = session.config();
  const auto selected = Catch::filterTests(Catch::getAllTestCasesSorted(config), config.testSpec(), config);
  return skipped_tests.size() == selected.size() ? all_skipped_status : EXIT_SUCCESS;
}
