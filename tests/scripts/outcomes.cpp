// A test case for each outcome. summarize_tests_test.py runs them and checks how they are reported.
#include <catch2/catch.hpp>

#include "tests/skip.hpp"

using hive::test::report_skipped;

TEST_CASE("passes") { SUCCEED(); }

TEST_CASE("skips") { report_skipped("needs root"); }

TEST_CASE("fails_then_skips") {
  FAIL_CHECK("a real failure");
  report_skipped("needs root");
}

// Catch2 2 exits with the number of failed assertions, which must not be taken for the status of a skip.
TEST_CASE("fails_four_times") {
  for (int i = 0; i < 4; ++i) FAIL_CHECK("a real failure");
}

TEST_CASE("reads_data") {
  if (const auto folder = hive::test::test_data_or_skip("samples")) CHECK(folder->filename() == "samples");
}
