// Notices that a command does something else to the tables than it did when its level was made.
#include "core/machine/rules_level.hpp"

#include <map>

#include <catch2/catch.hpp>

#include "core/machine/limit_rules.hpp"
#include "core/machine/machine.hpp"
#include "core/tables/memory_tables.hpp"
#include "core/tables/worded_rows.hpp"
#include "tests/core/machine/machine_fixture.hpp"
#include "tests/core/model/command_generator.hpp"
#include "tests/core/model/task_model.hpp"

using namespace hive;
using namespace hive::core;
using namespace hive::test;

namespace {

/// FNV-1a.
class digest {
 public:
  void add(std::string_view bytes) {
    for (const char byte : bytes) value_ = (value_ ^ static_cast<unsigned char>(byte)) * 1099511628211ULL;
    value_ = (value_ ^ bytes.size()) * 1099511628211ULL;
  }
  [[nodiscard]] std::uint64_t value() const { return value_; }

 private:
  std::uint64_t value_ = 14695981039346656037ULL;
};

/// Forty random commands on an empty machine: what it answered, and what its tables hold then.
void add_life(std::uint64_t seed, std::uint32_t level, digest& sum) {
  random_source random{seed};
  const core_limits limits;
  task_model model{limits};
  machine rules{limits};
  memory_tables tables;
  REQUIRE(rules.load(tables));
  effects out;
  if (level > rules_level_min) {
    v1::Command raise;
    raise.mutable_raise_rules()->set_level(level);
    REQUIRE(is_ok(rules.apply(raise, tables, out).status()));
  }
  command_generator generator{random, model, true, level >= level_19};
  for (int i = 0; i < 40; ++i) {
    const auto command = generator.next();
    auto outcome = rules.apply(command, tables, out);
    model.apply(command);
    outcome.mutable_status()->clear_message();
    sum.add(outcome.SerializeAsString());
  }
  rules.flush(tables);
  for (std::size_t i = 0; i < table_count; ++i) {
    tables.scan(static_cast<table>(i), "", [&](std::string_view key, std::string_view value) {
      sum.add(key);
      sum.add(without_wording(static_cast<table>(i), value));
      return true;
    });
  }
}

}  // namespace

TEST_CASE("the rules of each level do what they always did") {
  const std::map<std::uint32_t, std::uint64_t> known{
      {5, 0x81c7588c8701cf23}, {19, 0x5fb0e533461b5c79}, {20, 0x9f15db5264a2623d}};
  for (std::uint32_t level = rules_level_min; level <= rules_level_max; level = std::max(level + 1, level_19)) {
    digest sum;
    for (std::uint64_t seed = 1; seed <= 500; ++seed) add_life(seed, level, sum);
    v1::SetLimits defaults = set_limits({});
    sum.add(defaults.SerializeAsString());
    INFO(
        "If a command now does something else to the tables, or there is another limit: let it do that from a new "
        "level "
        "on (core/machine/rules_level.hpp), so that programs of both versions can share a log. If only this test or "
        "its "
        "generator of commands has changed, or the level was never released, put the new value here.");
    CAPTURE(level);
    REQUIRE(known.contains(level));
    CHECK(sum.value() == known.at(level));
  }
}

TEST_CASE("the level of the rules goes up only, stands in the tables, and is not left out by who does not know it") {
  machine_fixture hive;
  CHECK(hive.rules.rules_level() == rules_level_min);
  CHECK(hive.raise_rules(rules_level_min).status().code() == v1::ERROR_CODE_FAILED_PRECONDITION);
  REQUIRE(is_ok(hive.raise_rules().status()));
  CHECK(hive.raise_rules().status().code() == v1::ERROR_CODE_FAILED_PRECONDITION);
  hive.rules.flush(hive.tables);
  machine again;
  REQUIRE(again.load(hive.tables));
  CHECK(again.rules_level() == rules_level_max);

  // Of the next version: it must not go on with the log as if nothing had been said.
  CHECK_THROWS_AS(hive.raise_rules(rules_level_max + 1), table_error);
  hive.tables.put(table::meta, "rules_level", key{}.u64(rules_level_max + 1));
  const auto opened = again.load(hive.tables);
  REQUIRE_FALSE(opened);
  CHECK(opened.failure().code == errc::failed_precondition);
  CHECK(opened.failure().message.find("a later one") != std::string::npos);
}
