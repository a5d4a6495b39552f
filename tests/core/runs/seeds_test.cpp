// Step keys: the same work repeats them after a restore, and no other work has them.
#include <catch2/catch.hpp>
#include <functional>
#include <set>

#include "tests/core/runs/run_fixture.hpp"
#include "tests/core/schedules/schedule_fixture.hpp"

namespace hive::core {
namespace {

struct seed_world : run_fixture {
  seed_world() { join(newer("new")); }

  /// The prefixes of all tasks that are ready.
  std::vector<std::string> prefixes() {
    tick_all();
    std::vector<std::string> found;
    for (const v1::TaskAssignment& given : take()) found.push_back(given.step_key_prefix());
    return found;
  }
  /// As after a restore: later tasks get other ids, and their commands other random bytes.
  void skip_ids() {
    const std::uint64_t seed = last_seed;
    v1::TaskSpec other = of_type("other");
    other.set_delay_ms(1'000'000'000);
    submit(other);
    last_seed = seed + 1000;
  }
};

/// Runs `later` on two histories that agree up to the end of `first`.
void check_repeated(const std::function<void(seed_world&)>& first, const std::function<void(seed_world&)>& later,
                    std::size_t count) {
  std::vector<std::vector<std::string>> runs;
  for (const bool is_restored : {false, true}) {
    seed_world hive;
    first(hive);
    if (is_restored) hive.skip_ids();
    later(hive);
    runs.push_back(hive.prefixes());
  }
  CHECK(runs[0] == runs[1]);
  CHECK(std::set(runs[0].begin(), runs[0].end()).size() == count);
  for (const std::string& prefix : runs[0]) CHECK_THAT(prefix, Catch::Matchers::Matches("[0-9A-Za-z]{17}/0"));
}

}  // namespace

TEST_CASE_METHOD(seed_world, "the form of a step key's prefix never changes, and responses do not show its seed") {
  const std::uint64_t id = submit();
  CHECK(prefixes() == entry_texts{"10000000000700000/0"});
  const v1::TaskStatus shown = get_task(tables.inner, task_id{id}, false, false)->status();
  CHECK(shown.seed_high() == 0);
  CHECK(shown.seed_low() == 0);
  restart(id);
  CHECK(prefixes() == entry_texts{"10000000000700000/1"});
}

TEST_CASE("children and the steps of child plans repeat their keys after a restore") {
  const auto begin = [](seed_world& hive) { hive.ids["parent"] = hive.submit(), hive.take(); };
  const auto call = [](seed_world& hive) {
    const std::uint64_t id = hive.ids.at("parent");
    hive.call(id, seed_world::of_type("pay"));
    hive.call(id, seed_world::of_type("pay"), 2);
    hive.call(id, seed_world::of_type("ship"));
    hive.call_plan(id, seed_world::document({{"a"}, {"b"}}));
  };
  check_repeated(begin, call, 5);
}

TEST_CASE("the keys of a workflow's children do not depend on the order of their calls") {
  const auto keys_of = [](const std::vector<std::string>& digests) {
    run_fixture hive;
    hive.join(run_fixture::newer("new"));
    const std::uint64_t id = hive.submit();
    REQUIRE(hive.take_one().is_structured());
    std::vector<std::string> keys;
    std::uint32_t count = 0;
    for (const std::string& digest : digests) {
      v1::TaskReport made = hive.record_of(id, run_fixture::call_named("pay", ++count));
      made.mutable_record()->mutable_call()->mutable_task()->set_type("pay");
      made.mutable_record()->set_digest(digest);
      hive.sent(id, made);
      keys.push_back(hive.take_one().step_key_prefix());
    }
    return keys;
  };
  const auto keys = keys_of({"ada", "bob", "", ""});
  CHECK(std::set(keys.begin(), keys.end()).size() == 4);
  CHECK(keys_of({"bob", "ada"}) == entry_texts{keys[1], keys[0]});
}

TEST_CASE("items and the steps of sub-plans repeat their keys after a restore") {
  const auto begin = [](seed_world& hive) {
    v1::PlanDocument made = seed_world::document({{"first"}, {"many", {"first"}}, {"inner", {"first"}}});
    seed_world::fan_out(*made.mutable_steps(1)->mutable_task(), 3, 0);
    made.mutable_steps(2)->clear_task();
    *made.mutable_steps(2)->mutable_sub_plan()->mutable_document() = seed_world::document({{"a"}, {"b"}});
    hive.adopt(hive.applied(hive.seeded(seed_world::create_command(made))));
    hive.take();
  };
  check_repeated(
      begin, [](seed_world& hive) { hive.complete("first"); }, 5);
}

TEST_CASE_METHOD(seed_world, "a child gets new keys if a retry or restart calls it again, or its arguments differ") {
  const std::uint64_t id = submit();
  std::set<std::string> seen;
  const auto call_child = [&](const std::string& digest) {
    take();
    v1::TaskReport made = record_of(id, call_named("pay"));
    made.mutable_record()->mutable_call()->mutable_task()->set_type("pay");
    made.mutable_record()->set_digest(digest);
    const std::uint64_t child = recorded(id, made).child_task_id();
    CHECK(seen.insert(take_one().step_key_prefix()).second);
    give_up(child);
  };
  call_child("same");
  give_up(id, 1);
  REQUIRE(is_ok(retry_task(id).status()));
  call_child("same");
  restart(id);
  call_child("same");

  seed_world restored;
  const std::uint64_t twin = restored.submit();
  restored.take();
  restored.call(twin, of_type("pay"));
  CHECK_FALSE(seen.contains(restored.take_one().step_key_prefix()));
}

TEST_CASE_METHOD(seed_world, "a retry of a task keeps its keys") {
  const std::uint64_t id = submit();
  const auto first = prefixes();
  do_step(id, "a");
  give_up(id);
  REQUIRE(is_ok(retry_task(id).status()));
  CHECK(prefixes() == first);
}

TEST_CASE_METHOD(seed_world, "each round of a step has new keys") {
  v1::PlanDocument made = document({{"poll"}});
  made.mutable_steps(0)->mutable_repeat()->set_until("false");
  made.mutable_steps(0)->mutable_repeat()->set_every_ms(1000);
  made.mutable_steps(0)->mutable_repeat()->set_max_rounds(5);
  adopt(applied(seeded(create_command(made))));
  const std::string first = prefixes().at(0);
  do_step(ids.at("poll"), "ask");
  complete("poll");
  pass(1000);
  CHECK(prefixes() == entry_texts{first.substr(0, first.size() - 1) + "1"});
}

TEST_CASE_METHOD(seed_world, "the children of a task without a seed get seeds from their commands") {
  const std::uint64_t id = run();
  v1::Command command;
  *command.mutable_report() = record_of(id, call_named("pay"));
  command.mutable_report()->set_task_id(id);
  command.mutable_report()->set_attempt(1);
  command.mutable_report()->mutable_record()->mutable_call()->mutable_task()->set_type("pay");
  command.set_reporting_worker_id(worker.id());
  applied(seeded(command));
  CHECK_THAT(take_one().step_key_prefix(), Catch::Matchers::Matches("[0-9A-Za-z]{17}/0"));
}

TEST_CASE("a schedule's regular time repeats its keys after a restore, but a run that a client asks for does not") {
  const auto seeds_of = [](std::uint64_t random) {
    seed_world hive;
    v1::Command set;
    *set.mutable_set_schedule()->mutable_spec() = schedule_fixture::task_schedule("s", v1::OVERLAP_POLICY_ALLOW);
    set.mutable_set_schedule()->set_next_fire_unix_ms(1000);
    set.mutable_set_schedule()->set_next_start_unix_ms(1000);
    const std::uint64_t schedule = hive.applied(hive.seeded(set)).schedule().id();
    CHECK(hive.applied(hive.seeded(set)).is_replay());
    hive.last_seed = random;
    v1::Command fire;
    for (const std::int64_t time : {1000, 2000}) {
      *fire.mutable_fire_schedule() = schedule_fixture::firing(schedule, time, time + 1000);
      hive.applied(hive.seeded(fire));
    }
    fire.mutable_fire_schedule()->set_is_by_hand(true);
    hive.applied(hive.seeded(fire));
    return hive.prefixes();
  };
  const auto before = seeds_of(100);
  const auto after = seeds_of(200);
  REQUIRE(std::set(before.begin(), before.end()).size() == 3);
  CHECK(after.at(0) == before[0]);
  CHECK(after.at(1) == before[1]);
  CHECK(after.at(2) != before[2]);
}

}  // namespace hive::core
