// Idempotency keys that lead to the task that a unique key has returned.
#include <catch2/catch.hpp>
#include <string>

#include "core/checker/check.hpp"
#include "core/queries/history.hpp"
#include "tests/core/machine/machine_fixture.hpp"

namespace hive::core {
namespace {

struct merged_keys_fixture : machine_fixture {
  v1::Outcome submit(const std::string& idempotency_key, bool keeps_key = true, std::uint64_t content_hash = 1) {
    v1::Command command;
    command.mutable_create_task()->set_content_hash(content_hash);
    v1::TaskSpec& made = *command.mutable_create_task()->mutable_spec() = spec();
    made.set_idempotency_key(idempotency_key);
    made.set_keeps_merged_key(keeps_key);
    made.mutable_unique()->set_key("index");
    made.mutable_unique()->set_lasting(v1::Unique::ACTIVE);
    made.mutable_unique()->set_on_conflict(v1::Unique::RETURN);
    return apply(command);
  }
  int violations() {
    rules.flush(tables);
    return check(tables).violations_size();
  }
};

}  // namespace

TEST_CASE_METHOD(merged_keys_fixture, "a merged request that is repeated after its holder's end creates nothing") {
  const bool keeps_key = GENERATE(false, true);
  const auto holder = submit("first").id();
  now += 5;
  CHECK(submit("second", keeps_key).id() == holder);
  CHECK(violations() == 0);
  REQUIRE(is_ok(cancel(holder).status()));
  CHECK((submit("second", keeps_key).id() == holder) == keeps_key);
  CHECK(submit("second", keeps_key, 2).status().code() == v1::ERROR_CODE_ALREADY_EXISTS);
}

TEST_CASE_METHOD(merged_keys_fixture, "a task keeps its newest 1,000 merged keys, and its purge frees them") {
  const auto holder = submit("first").id();
  for (int row = 0; row <= 1'000; ++row) submit(std::to_string(row));
  CHECK(tables.size(table::merged_key) == 1'000);
  CHECK(violations() == 0);
  REQUIRE(is_ok(cancel(holder).status()));
  for (const char* const kept : {"first", "1", "1000"}) CHECK(submit(kept).id() == holder);
  const auto next = submit("0").id();
  CHECK(next != holder);
  REQUIRE(is_ok(purge(holder).status()));
  CHECK(submit("1000", true, 2).id() == next);
  CHECK(tables.size(table::idempotency) == 2);
  CHECK(violations() == 0);
}

TEST_CASE_METHOD(merged_keys_fixture, "the checker finds a merged key that lacks either of its rows") {
  const auto holder = submit("first").id();
  submit("second");
  SECTION("by key") { tables.erase(table::idempotency, task_idempotency_key("second")); }
  SECTION("by task") { tables.erase(table::merged_key, key{}.u64(holder).u64(1)); }
  CHECK(violations() == 1);
}

TEST_CASE_METHOD(merged_keys_fixture, "the checker finds rows about keys that belong to nothing") {
  const table where = GENERATE(table::replaced, table::newest_holder, table::tried_key, table::purged_stream);
  REQUIRE(violations() == 0);
  tables.put(where, key{}.u64(7), key{}.u64(7).u64(7).u64(7).u64(7));
  CHECK(violations() == 1);
}

TEST_CASE_METHOD(merged_keys_fixture, "a task with a merged key is among the last to be purged for room") {
  const bool keeps_key = GENERATE(false, true);
  const auto holder = submit("").id();
  submit("second", keeps_key);
  REQUIRE(is_ok(cancel(holder).status()));
  const auto [kind, ended, bytes] = read_finished_task(tables, holder, now).value();
  CHECK(kind == (keeps_key ? history_class::with_live_key : history_class::completed));
}

}  // namespace hive::core
