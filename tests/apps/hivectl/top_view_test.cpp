// What hivectl top draws from the node's answers.
#include "apps/hivectl/views/top_view.hpp"

#include <string>

#include <catch2/catch.hpp>

namespace hive::hivectl {
namespace {

std::string top_text(const top_facts& facts) {
  std::string text;
  for (const top_line& line : draw_top(facts, 200, 100)) text += line.text + "\n";
  return text;
}

TEST_CASE("top says how many tasks are parked") {
  top_facts facts;
  CHECK_THAT(top_text(facts), !Catch::Contains("PARKED"));
  facts.status.set_parked_tasks(3);
  CHECK_THAT(top_text(facts), Catch::Contains("PARKED   3 tasks"));
}

TEST_CASE("top shows the slots only if the node knows them") {
  top_facts facts;
  facts.status.set_role("follower");
  CHECK_THAT(top_text(facts), Catch::Contains("slots    known only to the leader"));
  facts.status.set_role("leader");
  CHECK_THAT(top_text(facts), Catch::Contains("0 of 0"));
}

TEST_CASE("top says that a type has no baseline") {
  top_facts facts;
  v1::TypeStats& type = *facts.type_stats.add_types();
  CHECK_THAT(top_text(facts), Catch::Contains("no baseline yet"));
  type.mutable_previous()->set_covered_ms(1'000);
  CHECK_THAT(top_text(facts), !Catch::Contains("no baseline yet"));
}

TEST_CASE("top marks a type that waits longer or has stopped, and lists it first") {
  top_facts facts;
  facts.type_stats.add_types()->set_type("healthy");
  v1::TypeStats& type = *facts.type_stats.add_types();
  type.set_waits_longer(true);
  CHECK(top_text(facts).find("WAITS LONGER") < top_text(facts).find("healthy"));
  type.set_waits_longer(false);
  type.set_stopped_ms(240'000);
  CHECK(top_text(facts).find("STOPPED for 4") < top_text(facts).find("healthy"));
}

TEST_CASE("top says why the figures of types are missing, and shows the rest") {
  top_facts facts;
  facts.type_stats_error = "the node is busy";
  facts.errors.emplace_back().set_type("shop.confirmation_email");
  CHECK_THAT(top_text(facts), Catch::Contains("ATTEMPTS unavailable: the node is busy"));
  CHECK_THAT(top_text(facts), Catch::Contains("shop.confirmation_email"));
}

}  // namespace
}  // namespace hive::hivectl
