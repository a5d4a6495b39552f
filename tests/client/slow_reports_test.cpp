#include "client/session/slow_reports.hpp"

#include <chrono>
#include <string>

#include <catch2/catch.hpp>

namespace hive {
namespace {

TEST_CASE("only a large message that has used up its time counts as too slow for the link") {
  using std::chrono::seconds;
  CHECK(is_too_slow_for_link(1'000'000, seconds{30}, 1));
  CHECK(is_too_slow_for_link(100'000, seconds{13}, 1));
  CHECK_FALSE(is_too_slow_for_link(1'000'000, seconds{20}, 1));
  CHECK_FALSE(is_too_slow_for_link(20'000, seconds{3}, 1));
  CHECK_FALSE(is_too_slow_for_link(1'000, seconds{600}, 1));
}

TEST_CASE("a large message that keeps breaking its connection counts as too slow for the link") {
  using std::chrono::seconds;
  CHECK_FALSE(is_too_slow_for_link(1'000'000, seconds{2}, 4));
  CHECK(is_too_slow_for_link(1'000'000, seconds{2}, 5));
  CHECK_FALSE(is_too_slow_for_link(1'000'000, seconds{0}, 5));
  CHECK_FALSE(is_too_slow_for_link(1'000, seconds{2}, 5));
}

TEST_CASE("a result that is too slow fails the attempt with a retry, and other reports lose only their bulk") {
  v1::TaskReport report;
  report.mutable_completed()->set_result(std::string(100'000, 'x'));
  const v1::ReportAdvice advice = too_slow_refusal(report).advice();
  CHECK(advice.action() == v1::ReportAdvice::ACTION_FAIL_ATTEMPT);
  CHECK(advice.is_retryable());
  CHECK_THAT(advice.message(), Catch::Contains("link is too slow to send 100008 bytes"));

  report.mutable_failed()->set_result(std::string(100'000, 'x'));
  CHECK(too_slow_refusal(report).advice().omit() == "result");
  report.mutable_log()->set_data(std::string(60'000, 'x'));
  CHECK(too_slow_refusal(report).advice().action() == v1::ReportAdvice::ACTION_DROP);
}

}  // namespace
}  // namespace hive
