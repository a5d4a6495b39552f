// Notices that a command does something else to the tables than it did when its level was made.
#include "core/state/rules_level.hpp"

#include <map>

#include <catch2/catch.hpp>

#include "base/hex_text.hpp"
#include "core/machine/limit_rules.hpp"
#include "core/machine/machine.hpp"
#include "core/tables/memory_tables.hpp"
#include "tests/core/machine/machine_fixture.hpp"
#include "tests/core/model/command_generator.hpp"
#include "tests/core/model/generated_history.hpp"
#include "tests/core/model/rules_digest.hpp"
#include "tests/core/model/task_model.hpp"
#include "tests/lengths/sized.hpp"

using namespace hive;
using namespace hive::core;
using namespace hive::test;

namespace {

/// Forty random commands on an empty machine: what it answered, and what its tables hold then.
void add_life(std::uint64_t seed, std::uint32_t level, fnv_digest& sum) {
  random_source random{seed};
  const core_limits limits;
  task_model model{limits};
  machine rules{limits};
  memory_tables tables;
  REQUIRE(rules.load(tables));
  effects out;
  REQUIRE(is_ok(rules.apply(raise_command(level), tables, out).status()));
  command_generator generator{random, model, /*has_step_timers=*/true, /*has_limits=*/true};
  for (int i = 0; i < 40; ++i) {
    const auto command = generator.next();
    auto outcome = rules.apply(command, tables, out);
    model.apply(command);
    outcome.mutable_status()->clear_message();
    sum.add(outcome.SerializeAsString());
  }
  rules.flush(tables);
  add_tables(sum, tables);
}

struct level_digests {
  std::uint64_t model = 0;    // of the commands that the model generates: tasks, workers, plain plans and limits
  std::uint64_t grammar = 0;  // of the command grammar: every command, and expressions
};

/// The digests of a released level never change. scripts/dev/releases/record-release prints a release's own grammar
/// digests.
level_digests recorded_digests(std::uint32_t level) {
  const std::map<std::uint32_t, level_digests> recorded{
      {23, {0xe947b95c6785e317, 0x682b5b246f67f1ec}},
      {24, {0x956f5aa91771b245, 0x3ae9f6d5638b3bc8}},
  };
  const auto found = recorded.find(level);
  return found == recorded.end() ? level_digests{} : found->second;
}

std::string hex(std::uint64_t digest) { return "0x" + to_hex(digest, 16); }

constexpr const char* changed_rules_advice =
    "A command writes something else than it did. Apply the change from the unreleased level only "
    "(core/state/rules_level.hpp), and record that level's digests again. Never change those of a released level.";

}  // namespace

TEST_CASE("the rules of each level do what they always did") {
  const std::uint32_t level = GENERATE(from_range(hive::test::sized({rules_level_max}, known_levels())));
  fnv_digest sum;
  for (std::uint64_t seed = 1; seed <= 500; ++seed) add_life(seed, level, sum);
  sum.add(set_limits({}).SerializeAsString());
  INFO(changed_rules_advice);
  CAPTURE(level);
  CHECK(hex(sum.value()) == hex(recorded_digests(level).model));
}

TEST_CASE("every command and every expression error has the effect that its rules level always had") {
  const std::uint32_t level = GENERATE(from_range(known_levels()));
  CAPTURE(level);
  command_grammar grammar;
  const rules_fingerprint found = fingerprint_rules(grammar, level);
  CHECK(found.violations == std::set<std::string>{});
  {
    INFO("Each command of the schema must be generated and succeed: add it to tests/core/model/grammar.");
    CHECK(missing_commands(level, found.succeeded) == std::vector<std::string>{});
    if (level == rules_level_max) CHECK(grammar.unused_alternatives() == std::vector<std::string>{});
    CHECK(found.expression_errors.size() > 100);
  }
  INFO(changed_rules_advice);
  CHECK(hex(found.digest) == hex(recorded_digests(level).grammar));
}

TEST_CASE("the level of the rules goes up only, stands in the tables, and is not left out by who does not know it") {
  machine_fixture hive{0U};
  CHECK(hive.rules.rules_level() == 0);
  REQUIRE(is_ok(hive.raise_rules(rules_level_min).status()));
  CHECK(hive.rules.rules_level() == rules_level_min);
  CHECK(hive.raise_rules(rules_level_min).status().code() == v1::ERROR_CODE_FAILED_PRECONDITION);
  REQUIRE(is_ok(hive.raise_rules(rules_level_max).status()));
  CHECK(hive.raise_rules(rules_level_max).status().code() == v1::ERROR_CODE_FAILED_PRECONDITION);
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

TEST_CASE("the tables have a new rules level before the machine is flushed") {
  machine rules;
  memory_tables tables;
  REQUIRE(rules.load(tables));
  v1::Command command;
  command.mutable_raise_rules()->set_level(rules_level_max);
  effects out;
  REQUIRE(is_ok(rules.apply(command, tables, out).status()));
  CHECK(stored_level(tables) == rules_level_max);
}
