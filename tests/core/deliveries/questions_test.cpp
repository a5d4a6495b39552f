// An answer belongs to one question.
#include <catch2/catch.hpp>
#include <string>

#include "tests/core/deliveries/deliveries_fixture.hpp"

namespace hive::core {

TEST_CASE_METHOD(deliveries_fixture, "the id of a question never answers a later one") {
  const auto id = run();
  open_wait(id, approval_named("pay@shop"), hour_ms);
  const std::string first = entries(id).back().id();
  CHECK(events.back().task().question_id() == first);
  std::uint32_t count = 1;
  SECTION("in a loop") {
    REQUIRE(verdict(approve(id, first)) == "accepted");
    count = 2;
  }
  SECTION("after a restart") { restart(id); }
  SECTION("after a retry") {
    pass(hour_ms);
    raise_error(id);
    retried(id);
  }
  open_wait(id, approval_named("pay@shop", count), 0);
  suspend(id, {approval_named("pay@shop", count)});
  for (const std::string& stale : entry_texts{first, "pay@shop#1", "pay@shop", ""})
    CHECK(code_of(approve(id, stale)) == errc::failed_precondition);
  const std::string second = entries(id).back().id();
  CHECK_THAT(explanation(id), Catch::Contains("approve " + named(id) + " " + second));
  CHECK(verdict(approve(id, second)) == "accepted");
}

TEST_CASE_METHOD(deliveries_fixture, "a run that is not guarded takes an ambiguous answer with a warning") {
  use_plain_runs();
  const auto id = run();
  const auto warning_for = [&](const v1::JournalKey& question, const std::string& name) {
    open_wait(id, question, 0);
    const v1::Outcome outcome = approve(id, name);
    REQUIRE(verdict(outcome) == "accepted");
    return outcome.warning();
  };
  CHECK(warning_for(approval_named("pay"), "").empty());
  CHECK(warning_for(approval_named("ship"), "ship").empty());
  CHECK(warning_for(approval_named("pay", 2), "pay#2").empty());
  CHECK_THAT(warning_for(approval_named("pay", 3), "pay"), Catch::Contains("pay#3@1"));
  CHECK_THAT(warning_for(approval_named("close"), ""), Catch::Contains("without a name"));
}

TEST_CASE_METHOD(deliveries_fixture, "a printed command quotes the name of its question") {
  const auto id = run();
  open_wait(id, approval_named("Ada's $pay"), 0);
  suspend(id, {approval_named("Ada's $pay")});
  CHECK_THAT(explanation(id), Catch::Contains(R"('Ada'\''s $pay#1@1')"));
}

}  // namespace hive::core
