#include <string>
#include <vector>

#include "core/files/lineage.hpp"
#include "core/records/file_rows.hpp"
#include "tests/core/plans/current_plan_fixture.hpp"

namespace hive::core {
namespace {

struct cache_fixture : current_plan_fixture {
  /// Cached steps that all do the same work, apart from their needs.
  static v1::PlanDocument twins(const std::vector<step>& steps) {
    v1::PlanDocument made = document(steps, v1::FAILURE_POLICY_CONTINUE);
    for (v1::PlanStepSpec& one : *made.mutable_steps()) one.mutable_task()->mutable_cache();
    return made;
  }
  static v1::TaskSpec& first_task(v1::PlanDocument& made) { return *made.mutable_steps(0)->mutable_task(); }

  /// An array with a failed item, and a join that is ready.
  void run_until_join(bool is_cached) {
    v1::PlanDocument made = document({{"each"}, {"join", {"each"}}});
    fan_out(first_task(made), 2, 1);
    if (is_cached) made.mutable_steps(1)->mutable_task()->mutable_cache();
    create(made);
    REQUIRE(lease() == step_names{"each[0]", "each[1]"});
    complete("each[0]");
    fail("each[1]");
  }
  void suspend_for_a_minute(const std::string& name) {
    v1::JournalKey sleep;
    sleep.set_kind(v1::JournalKey::KIND_SLEEP);
    sleep.set_name("nap");
    sleep.set_count(1);
    v1::TaskReport said = report(name);
    *said.mutable_record()->mutable_key() = sleep;
    said.mutable_record()->mutable_wait()->set_duration_ms(60'000);
    say(said);
    *said.mutable_suspended()->add_awaited() = sleep;
    say(said);
  }
  void retry_item() {
    now += 10;
    REQUIRE(is_ok(retry_step("each[1]").status()));
    lease();
  }
  [[nodiscard]] bool is_join_stale(bool has_lineage) const {
    v1::TaskStatus join = status("join");
    if (!has_lineage) join.clear_lineage();
    return have_needs_changed(tables.inner, task_id{ids.at("join")}, join);
  }
  [[nodiscard]] v1::FileStoreStatus totals() const { return read_file_ledger(tables.inner).totals(); }
};

}  // namespace

TEST_CASE_METHOD(cache_fixture, "a cached step does not wait for a twin that cannot start, which takes its result") {
  v1::PlanDocument made = twins({{"held"}, {"free"}});
  SECTION("delayed") { first_task(made).set_delay_ms(60'000); }
  SECTION("without a worker") {
    v1::Label& gpus = *first_task(made).add_resources();
    gpus.set_key("gpus");
    gpus.set_value("1");
  }
  create(made);
  CHECK(run_all() == step_names{"free"});
  CHECK(status("held").reason() == v1::REASON_CACHED);
  CHECK(totals().cache_misses() == 1);
  CHECK(totals().cache_hits() == 1);
}

TEST_CASE("a cached step does not wait for a twin in a paused plan") {
  cache_fixture on;
  const std::uint64_t paused = on.create(cache_fixture::twins({{"held"}}));
  on.pause();
  on.create(cache_fixture::twins({{"free"}}));
  CHECK(on.run_all() == step_names{"free"});
  on.plan = paused;
  on.resume();
  CHECK(on.plan_state() == v1::PLAN_STATE_COMPLETED);
}

TEST_CASE_METHOD(cache_fixture, "a cached step waits for a twin's attempt, but not for its backoff") {
  v1::PlanDocument made = twins({{"a"}, {"b"}, {"c"}});
  first_task(made).mutable_retry()->set_max_attempts(2);
  create(made);
  REQUIRE(lease() == step_names{"a"});
  CHECK(status("b").reason() == v1::REASON_SAME_KEY_RUNNING);
  fail("a", true);
  CHECK(run_all() == step_names{"b"});
  CHECK(plan_state() == v1::PLAN_STATE_COMPLETED);
}

TEST_CASE_METHOD(cache_fixture, "a cached step gives up its place in max_parallel while it waits for a twin") {
  v1::PlanDocument made = twins({{"a"}, {"b"}, {"other"}, {"queued"}, {"then", {"queued"}}});
  made.mutable_steps(2)->mutable_task()->clear_cache();
  made.set_max_parallel(2);
  create(made);
  REQUIRE(lease() == step_names{"a"});
  tick_all();
  CHECK(lease() == step_names{"other"});
  complete("a");
  CHECK(run_all() == step_names{"then"});
}

TEST_CASE_METHOD(cache_fixture, "a cached step waits for a suspended twin, but only briefly once that needs a worker") {
  create(twins({{"a"}, {"b"}}));
  REQUIRE(lease() == step_names{"a"});
  suspend_for_a_minute("a");
  now += 59'000;
  tick_all();
  CHECK(lease().empty());
  now += 1'000;
  tick_all();
  REQUIRE(state("a") == v1::TASK_STATE_QUEUED);
  CHECK(state("b") == v1::TASK_STATE_BLOCKED);
  now += 5'000;
  tick_all();
  CHECK(state("b") == v1::TASK_STATE_QUEUED);
  CHECK(run_all() == step_names{"a"});
  CHECK(status("b").reason() == v1::REASON_CACHED);
}

TEST_CASE_METHOD(cache_fixture, "a cached step stops waiting for a suspended twin whose plan is paused") {
  const std::uint64_t first = create(twins({{"a"}}));
  REQUIRE(lease() == step_names{"a"});
  suspend_for_a_minute("a");
  const std::uint64_t second = create(twins({{"b"}}));
  now += 12'000;
  tick_all();
  REQUIRE(status("b").reason() == v1::REASON_SAME_KEY_RUNNING);
  plan = first;
  pause();
  plan = second;
  now += 5'000;
  tick_all();
  CHECK(run_all() == step_names{"b"});
}

TEST_CASE_METHOD(cache_fixture, "the cache stores a result only if the worker reports the step's source hash") {
  const std::string reported = GENERATE("", "other", "same");
  v1::PlanDocument made = twins({{"a"}});
  first_task(made).mutable_cache()->set_source_hash("same");
  create(made);
  lease();
  v1::TaskReport said = report("a");
  said.mutable_completed();
  said.set_source_hash(reported);
  say(said);
  CHECK(state("a") == v1::TASK_STATE_COMPLETED);
  CHECK(status("a").cache().has_other_source() == (reported != "same"));
  create(made);
  CHECK(lease().empty() == (reported == "same"));
}

TEST_CASE_METHOD(cache_fixture, "the cache does not store a result whose need was retried after the lookup") {
  run_until_join(true);
  retry_item();
  complete("each[1]");
  complete("join");
  CHECK(status("join").cache().has_changed_needs());
  CHECK(totals().cache_entries() == 0);
}

TEST_CASE("the lineage tells whether a retried need has changed, and without one every later retry counts") {
  const bool has_lineage = GENERATE(false, true);  // release 1.1.0 stored none
  cache_fixture on;
  on.run_until_join(false);
  on.run_all();
  CHECK_FALSE(on.is_join_stale(has_lineage));
  on.retry_item();
  on.fail("each[1]");
  CHECK(on.is_join_stale(has_lineage) == !has_lineage);
  on.retry_item();
  on.complete("each[1]");
  CHECK(on.is_join_stale(has_lineage));
  on.purge();
  on.tick_all();
  CHECK(on.tables.size(table::cache) == 0);
}

TEST_CASE_METHOD(cache_fixture, "the checker notices a wrong sum in the lineage of an array") {
  run_until_join(true);
  tables.inner.put(table::cache, cache_row_key(cache_row::share_sum, key{}.u64(status("each").array_id())), "wrong");
  CHECK(check(tables.inner).violations_size() == 1);
}

}  // namespace hive::core
