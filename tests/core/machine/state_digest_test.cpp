// By the digest of what commands write, members of a cluster compare their states. That it is the same after a restart
// at any command, tests/core/admission/restart_test.cpp and tests/core/model/model_property_test.cpp show: it stands in
// the tables that they compare.
#include <catch2/catch.hpp>

#include "tests/core/machine/machine_fixture.hpp"

using namespace hive;
using namespace hive::core;

TEST_CASE("each raise resets the digest") {
  machine_fixture hive{rules_level_min};
  const std::uint64_t begun = hive.rules.digest();
  CHECK(begun != 0);
  hive.created();
  CHECK(hive.rules.digest() != begun);
  REQUIRE(is_ok(hive.raise_rules(rules_level_max).status()));
  CHECK(hive.rules.digest() == begun);
  hive.created();
  CHECK(hive.rules.digest() != begun);
}

TEST_CASE("the rules refuse a folder or a log at an older level, which has to be converted first") {
  const std::uint32_t level = GENERATE(5U, 13U, rules_level_min - 1);
  const std::string says = "rules level " + std::to_string(level) + ", but this version supports only";
  machine_fixture hive{0U};
  CHECK_THROWS_AS(hive.raise_rules(level), table_error);
  CHECK(hive.rules.rules_level() == 0);
  hive.tables.put(table::meta, "rules_level", key{}.u64(level));
  const auto opened = hive.rules.load(hive.tables);
  REQUIRE_FALSE(opened);
  CHECK(opened.failure().code == errc::failed_precondition);
  CHECK(opened.failure().message.find(says) != std::string::npos);
}

TEST_CASE("a refused command does not change the digest") {
  machine_fixture hive;
  const std::uint64_t before = hive.rules.digest();
  CHECK_FALSE(is_ok(hive.cancel(7).status()));
  CHECK(hive.rules.digest() == before);
}

TEST_CASE("the digest tells states apart once a row that differs is written or erased") {
  machine_fixture sound;
  machine_fixture damaged;
  v1::TaskSpec spec = machine_fixture::spec();
  spec.set_idempotency_key("k");
  const std::uint64_t task = sound.created(spec);
  REQUIRE(damaged.created(spec) == task);
  SECTION("written") {
    v1::TaskStatus status = damaged.status(task);
    status.set_created_unix_ms(status.created_unix_ms() + 1);
    damaged.tables.put(table::task_status, key{}.u64(task), status.SerializeAsString());
    CHECK(damaged.rules.digest() == sound.rules.digest());
    for (auto* const one : {&sound, &damaged}) REQUIRE(is_ok(one->cancel(task).status()));
  }
  SECTION("erased") {
    REQUIRE(damaged.tables.erase(table::idempotency, "tk"));
    for (auto* const one : {&sound, &damaged}) REQUIRE(is_ok(one->cancel(task).status()));
    CHECK(damaged.rules.digest() == sound.rules.digest());
    for (auto* const one : {&sound, &damaged}) REQUIRE(is_ok(one->purge(task).status()));
  }
  CHECK(damaged.rules.digest() != sound.rules.digest());
}
