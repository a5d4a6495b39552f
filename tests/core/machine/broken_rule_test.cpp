// A rule that throws, at any of a command's writes: the command is refused, and it is as if it had never come.
#include <catch2/catch.hpp>
#include <stdexcept>
#include <vector>

#include "core/checker/check.hpp"
#include "core/machine/machine.hpp"
#include "core/state/rules_level.hpp"
#include "core/tables/memory_tables.hpp"
#include "core/tables/undo_log.hpp"
#include "tests/core/machine/forwarding_tables.hpp"
#include "tests/core/machine/machine_fixture.hpp"
#include "tests/core/model/command_generator.hpp"
#include "tests/core/model/generated_history.hpp"
#include "tests/core/model/task_model.hpp"

using namespace hive;
using namespace hive::core;
using namespace hive::test;

namespace {

/// Counts writes, and throws what a broken rule does in the place of one.
class breaking_tables : public forwarding_tables {
 public:
  using forwarding_tables::forwarding_tables;
  /// 1: at the first one.
  void break_at(std::uint64_t write) { breaks_at_ = write; }

  void put(table where, std::string_view at, std::string_view value) override {
    if (where != table::event) count();  // events are stored when the rule has returned
    forwarding_tables::put(where, at, value);
  }
  bool erase(table where, std::string_view at) override {
    if (!is_bulky(where) && where != table::event) count();  // those come when the rule has returned
    return forwarding_tables::erase(where, at);
  }

 private:
  void count() {
    if (++writes_ == breaks_at_) throw std::logic_error("thrown by the test");
  }

  std::uint64_t writes_ = 0;
  std::uint64_t breaks_at_ = 0;
};

std::string bytes_of(const effects& out) {
  std::string bytes;
  for (const auto& event : out.events) bytes += event.SerializeAsString();
  for (const auto& made : out.assignments) bytes += made.message.SerializeAsString();
  return bytes + " " + std::to_string(out.revocations.size()) + " " + std::to_string(out.freed_slots.size());
}

}  // namespace

TEST_CASE("a command whose rule throws is refused, and the machine goes on like one that has skipped it") {
  std::uint64_t broken = 0;
  for (std::uint64_t seed = 1; seed <= 600; ++seed) {
    INFO("seed " << seed);
    random_source random{seed};
    const core_limits limits;
    task_model model{limits};
    machine sound{limits};
    machine struck{limits};
    memory_tables sound_tables;
    memory_tables struck_tables;
    REQUIRE(sound.load(sound_tables));
    REQUIRE(struck.load(struck_tables));
    command_generator generator{random, model, true, false};
    effects sound_out;
    effects struck_out;
    REQUIRE(is_ok(sound.apply(raise_command(rules_level_max), sound_tables, sound_out).status()));
    REQUIRE(is_ok(struck.apply(raise_command(rules_level_max), struck_tables, struck_out).status()));
    for (int i = 0; i < 60; ++i) {
      const auto command = generator.next();
      model.apply(command);
      breaking_tables breaking{struck_tables};
      // A tick sets aside the timer that it broke at: see below.
      if (!command.has_tick() && random.is_one_in(2)) breaking.break_at(1 + random.below(random.is_one_in(2) ? 4 : 24));
      v1::Outcome found = struck.apply(command, breaking, struck_out);
      if (struck.failed_at()) {
        REQUIRE(found.status().code() == v1::ERROR_CODE_INTERNAL);
        sound.skip(command, *struck.failed_at(), sound_tables, sound_out, struck.failed_task());
        REQUIRE(struck_out.count() == sound_out.count());
        ++broken;
        found = struck.apply(command, struck_tables, struck_out);
      }
      const auto expected = sound.apply(command, sound_tables, sound_out);
      REQUIRE(found.SerializeAsString() == expected.SerializeAsString());
      for (const auto& [id, worker] : model.workers()) REQUIRE(struck.capacity_of({id}) == sound.capacity_of({id}));
      if (random.is_one_in(5)) {  // as at the end of a batch
        sound.flush(sound_tables);
        struck.flush(struck_tables);
      }
    }
    sound.flush(sound_tables);
    struck.flush(struck_tables);
    REQUIRE(struck_tables == sound_tables);
    REQUIRE(bytes_of(struck_out) == bytes_of(sound_out));
    REQUIRE(struck.startable() == sound.startable());
    REQUIRE(check(struck_tables).violations_size() == 0);
  }
  CHECK(broken > 1'000);
}

TEST_CASE("a timer whose rule throws fails its task, and those behind it fire") {
  machine_fixture hive;
  auto later = hive.spec();
  later.set_not_before_unix_ms(hive.now + 1'000);
  const std::vector<std::uint64_t> tasks{hive.created(later), hive.created(later), hive.created(later)};
  hive.now += 2'000;

  /// Breaks whatever makes the second task ready.
  class stubborn_tables final : public breaking_tables {
   public:
    stubborn_tables(memory_tables& tables, std::uint64_t task) : breaking_tables(tables), task_(task) {}
    void put(table where, std::string_view at, std::string_view value) override {
      v1::TaskStatus status;
      const bool is_its = where == table::task_status && at == key{}.u64(task_).view();
      if (is_its && status.ParseFromString(std::string{value}) && status.state() == v1::TASK_STATE_QUEUED)
        throw std::logic_error("thrown by the test");
      breaking_tables::put(where, at, value);
    }

   private:
    std::uint64_t task_;
  } tables{hive.tables, tasks[1]};
  v1::Command tick;
  tick.set_time_unix_ms(hive.now);
  tick.mutable_tick()->set_limit(100);
  hive.rules.flush(hive.tables);
  memory_tables skipped = hive.tables;
  CHECK(hive.rules.apply(tick, tables, hive.out).status().code() == v1::ERROR_CODE_INTERNAL);
  // Who is told where it has failed comes to the same tables without running it.
  machine follower;
  effects told;
  REQUIRE(follower.load(skipped));
  follower.skip(tick, hive.rules.failed_at().value(), skipped, told, hive.rules.failed_task());
  follower.flush(skipped);
  CHECK((skipped == hive.tables));
  CHECK(hive.out.events.back().rule().command() == "tick");
  CHECK(is_ok(hive.rules.apply(tick, tables, hive.out).status()));
  CHECK_FALSE(hive.rules.failed_at());
  CHECK(hive.status(tasks[0]).state() == v1::TASK_STATE_QUEUED);
  CHECK(hive.status(tasks[1]).reason() == v1::REASON_INTERNAL_ERROR);
  CHECK(hive.status(tasks[2]).state() == v1::TASK_STATE_QUEUED);
  hive.rules.flush(hive.tables);
  CHECK(check(hive.tables).violations_size() == 0);
}

TEST_CASE("a timer that stays set aside is damage, until its task ends or the next level arms it again") {
  machine_fixture hive{rules_level_min};
  auto later = hive.spec();
  later.set_not_before_unix_ms(hive.now + 1'000);
  const std::uint64_t task = hive.created(later);
  const key timer = timer_key(hive.now += 1'000, timer_kind::ready, task);
  REQUIRE(hive.tables.erase(table::timer, timer));
  hive.tables.put(table::failed_timer, timer, {});
  hive.rules.flush(hive.tables);
  CHECK(check(hive.tables).violations_size() == 2);

  if (GENERATE(false, true)) {
    REQUIRE(is_ok(hive.cancel(task).status()));
  } else {
    REQUIRE(is_ok(hive.raise_rules(rules_level_max).status()));
    REQUIRE(is_ok(hive.tick().status()));
    CHECK(hive.status(task).state() == v1::TASK_STATE_QUEUED);
  }
  hive.rules.flush(hive.tables);
  CHECK(check(hive.tables).violations_size() == 0);
}
