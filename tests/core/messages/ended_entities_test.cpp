// What retention and reruns do to an entity that has failed.
#include <catch2/catch.hpp>
#include <string>
#include <utility>
#include <vector>

#include "core/queries/history.hpp"
#include "tests/core/messages/messages_fixture.hpp"

namespace hive::core {
namespace {

struct ended_entity_fixture : messages_fixture {
  void fail_with_state(std::uint64_t id) {
    sent(id, publishing({{"state", "[7]"}}));
    raise_error(id);
  }
  /// The tasks that the leader would purge if it needed room.
  [[nodiscard]] std::vector<std::uint64_t> purgeable() const {
    constexpr std::int64_t far_unix_ms = 1LL << 50;
    const purge_bounds all{far_unix_ms, core_limits{}.retention_ms, 1U << 30U, history_class::with_live_key};
    return find_ended_tasks(tables.inner, {}, all).ids;
  }
  bool outlasts_retention(std::uint64_t id) {
    for (int i = 0; i < 3; ++i) pass(10 * day_ms);
    return read_published(id).has_value();
  }
  std::string rerun_warning(std::uint64_t id, const std::string& from, bool is_dry_run) {
    v1::Command command = rerun_command(id, from);
    command.mutable_rerun_task()->set_dry_run(is_dry_run);
    return applied(command).warning();
  }
};

}  // namespace

TEST_CASE_METHOD(ended_entity_fixture, "only a client purges a failed entity") {
  auto id = run(holder_spec());
  SECTION("after a signal with a start") { tell(); }
  SECTION("after a signal to its id") { signal(id, "say"); }
  SECTION("after a restart") {
    signal(id, "say");
    restart(id, 1);
  }
  SECTION("after a rerun") {
    signal(id, "say");
    restart(id, 1);
    fail_with_state(id);
    const auto earlier = std::exchange(id, applied(rerun_command(id, "")).id());
    REQUIRE(is_ok(purge_task(earlier).status()));
    take();
  }
  fail_with_state(id);
  CHECK(purgeable().empty());
  REQUIRE(outlasts_retention(id));
  CHECK(purgeable().empty());
  CHECK(verdict(apply(keyed("say"))) == "failed_precondition unique_key");
  REQUIRE(is_ok(purge_task(id).status()));
  CHECK(applied(keyed("say")).has_started());
}

TEST_CASE_METHOD(ended_entity_fixture, "a retry long after the retention continues a failed entity") {
  const auto id = tell();
  fail_with_state(id);
  REQUIRE(outlasts_retention(id));
  REQUIRE(is_ok(retry_task(id).status()));
  CHECK(tell() == id);
  CHECK(published(0) == named_values{{"state", "[7]"}});
  finish_after(id, 2);
  expect_no_message_rows();
}

TEST_CASE_METHOD(ended_entity_fixture, "a failed plain run expires if its key loses no state from signals") {
  use_plain_runs();
  const bool has_key = GENERATE(false, true);
  const auto id = run(has_key ? holder_spec() : of_type("function"));
  SECTION("it has had no signal") { fail_with_state(id); }
  SECTION("a newer task has taken its place") {
    signal(id, "say");
    fail_with_state(id);
    sent(run(holder_spec()), publishing({{"state", "[8]"}}));
  }
  CHECK(purgeable() == std::vector{id});
  CHECK_FALSE(outlasts_retention(id));
}

TEST_CASE_METHOD(ended_entity_fixture, "a rerun and its dry run name the messages that the new task does not get") {
  const auto id = tell("1");
  do_step(id, "first");
  ask_key("k", "2");
  reply(id, 2, "0");
  tell("3");
  do_step(id, "last");
  fail_with_state(id);
  CHECK_THAT(rerun_warning(id, "last", /*is_dry_run=*/true), !Catch::Contains("signal"));

  const std::string lost =
      "the new task does not get these signals and requests: signal say#2, signal say#3 (never taken). Send them "
      "again with new idempotency keys if it needs them";
  CHECK_THAT(
      rerun_warning(id, "first", /*is_dry_run=*/true),
      Catch::StartsWith(lost + ", or use hivectl task retry, which keeps them. This completed work is not kept"));
  CHECK(rerun_warning(id, "first", /*is_dry_run=*/false) == lost);
  CHECK(texts(read_published(0)->task_id()) == entry_texts{"signal say=1"});
}

TEST_CASE_METHOD(ended_entity_fixture, "a rerun's warning counts the messages that it does not name") {
  const auto id = tell();
  for (int i = 1; i < 25; ++i) tell();
  fail_with_state(id);
  CHECK_THAT(rerun_warning(id, "", /*is_dry_run=*/false), Catch::Contains("say#20 (never taken) and 5 more."));
}

}  // namespace hive::core
