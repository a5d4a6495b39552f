// The main() of all test programs. It adds skipped tests to Catch2, in the same way for versions 2 and 3.
#define CATCH_CONFIG_RUNNER
#include <sys/resource.h>

#include <catch2/catch.hpp>
#include <cstdlib>
#include <fstream>
#include <iostream>
#include <set>

#include "tests/skip.hpp"

namespace {

/// ctest's SKIP_RETURN_CODE (cmake/HiveTargets.cmake). Catch2 3 gives this status the same meaning.
constexpr int all_skipped_status = 4;

std::set<std::string> skipped_tests;
std::set<std::string> skip_reasons;

double cpu_seconds(int who) {
  rusage used{};
  ::getrusage(who, &used);
  return static_cast<double>(used.ru_utime.tv_sec + used.ru_stime.tv_sec) +
         static_cast<double>(used.ru_utime.tv_usec + used.ru_stime.tv_usec) / 1e6;
}

/// Appends the CPU time of this process and its children to the file $HIVE_TEST_CPU, for the summary of scripts/test.
template <class Test>
void report_cpu_time(const Test& test) {
  const char* const path = std::getenv("HIVE_TEST_CPU");
  if (path == nullptr) return;
  const std::string source = test.getTestCaseInfo().lineInfo.file;
  const auto begin = source.rfind("/tests/");
  std::ofstream{path, std::ios::app} << cpu_seconds(RUSAGE_SELF) + cpu_seconds(RUSAGE_CHILDREN) << '\t'
                                     << source.substr(begin == std::string::npos ? 0 : begin + 1) << '\t'
                                     << test.getTestCaseInfo().name << '\n';
}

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
  Catch::Session session;
  // Catch2 2 returns the number of failed assertions, which could equal the status of a skip.
  if (session.run(argc, argv) != 0) return EXIT_FAILURE;
  const auto& config = session.config();
  const auto selected = Catch::filterTests(Catch::getAllTestCasesSorted(config), config.testSpec(), config);
  if (selected.size() == 1) report_cpu_time(selected.front());
  if (skipped_tests.empty()) return EXIT_SUCCESS;
  // scripts/dev/suites/runner/summary.py reads these lines.
  for (const auto& reason : skip_reasons) std::cout << "Skipped: " << reason << '\n';
  return skipped_tests.size() == selected.size() ? all_skipped_status : EXIT_SUCCESS;
}
