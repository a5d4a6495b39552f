// What the lease decides about a run, and which workers may continue it.
#include <catch2/catch.hpp>

#include "tests/core/runs/run_fixture.hpp"

namespace hive::core {

using Catch::Contains;

TEST_CASE_METHOD(run_fixture, "a plain task gets new keys only if every worker for its type knows them") {
  v1::WorkerSpec other = older("other");
  other.add_task_types("unrelated");
  join(other);
  join(plain("new"));
  submit();
  const v1::TaskAssignment first = take_one();
  CHECK(first.journal_level() == 23);
  CHECK_THAT(first.step_key_prefix(), Catch::Matchers::Matches("[0-9A-Za-z]{17}/0"));
  CHECK_FALSE(first.is_structured());

  v1::WorkerSpec rival = older("rival");
  if (GENERATE(true, false)) rival.add_task_types("function");
  join(rival);
  if (GENERATE(true, false)) REQUIRE(rules.load(tables));
  act_as("new");
  submit();
  const v1::TaskAssignment second = take_one();
  CHECK(second.journal_level() == 23);
  CHECK(second.step_key_prefix().empty());

  act_as("rival");
  submit();
  CHECK(take_one().journal_level() == 0);
  end_worker(/*is_lost=*/false);
  act_as("new");
  const std::uint64_t last = submit();
  CHECK(take().back().task_id() == last);
  CHECK(has_new_keys(task(last)));
}

TEST_CASE_METHOD(run_fixture, "the first record fixes a workflow's options until it restarts") {
  join(older("old"));
  join(newer("structured"));
  const std::uint64_t id = submit();
  const v1::TaskAssignment first = take_one();
  CHECK(first.is_structured());
  suspend(id, {});

  act_as("old");
  CHECK(take().empty());
  join(plain("plain"));
  const v1::TaskAssignment second = take_one();
  CHECK(second.is_structured());
  CHECK(second.step_key_prefix() == first.step_key_prefix());
  v1::GetJournalRequest request;
  request.set_task_id(id);
  const v1::JournalPage page = get_journal(tables.inner, request, now)->journal();
  CHECK(page.step_key_prefix() == first.step_key_prefix());
  CHECK(page.is_structured());

  restart(id);
  act_as("old");
  CHECK(take().empty());
  act_as("plain");
  CHECK_FALSE(take_one().is_structured());

  restart(id);
  act_as("old");
  CHECK(take_one().step_key_prefix().empty());
}

TEST_CASE("a journal that an older worker began keeps its kind, even as a workflow") {
  run_fixture hive;
  hive.join(run_fixture::older("old"));
  const std::uint64_t id = hive.suspended_run();
  hive.end_worker(/*is_lost=*/false);
  hive.join(run_fixture::newer("new"));
  hive.signal(id, "go");
  const v1::TaskAssignment given = hive.take_one();
  CHECK(given.journal_level() == 23);
  CHECK(given.step_key_prefix().empty());
  CHECK_FALSE(given.is_structured());
  hive.do_step(id, "second");
  hive.suspend(id, {});
  hive.join(run_fixture::older("old"));
  CHECK(hive.take_one().task_id() == id);
}

TEST_CASE_METHOD(run_fixture, "a signal that arrives before the first lease does not make the journal an old one") {
  join(newer("new"));
  signal(submit(), "go");
  CHECK(take_one().is_structured());
}

TEST_CASE_METHOD(run_fixture, "a task that has not used its journal is free for older workers after a report") {
  join(plain("new"));
  const std::uint64_t id = submit();
  CHECK_FALSE(take_one().step_key_prefix().empty());
  v1::TaskReport last;
  if (GENERATE(true, false)) {
    last.mutable_failed()->set_is_retryable(true);
  } else {
    last.mutable_returned();
  }
  sent(id, last);
  pass(3'600'000);
  join(older("old"));
  CHECK(take_one().task_id() == id);
}

TEST_CASE_METHOD(run_fixture, "an attempt that may have begun a step keeps its keys for the next one") {
  join(newer("new"));
  const std::uint64_t id = submit();
  const std::string prefix = take_one().step_key_prefix();
  if (GENERATE(true, false)) {
    end_worker(/*is_lost=*/true);
  } else {
    v1::TaskReport last;
    last.mutable_returned();
    last.mutable_journal();
    sent(id, last);
    end_worker(/*is_lost=*/false);
    pass(3'600'000);
  }
  join(older("old"));
  CHECK(take().empty());
  CHECK_THAT(explanation(id), Contains("'old'; it lacks journal level 22"));
  join(newer("new"));
  CHECK(take_one().step_key_prefix() == prefix);
}

TEST_CASE_METHOD(run_fixture, "keys that an older worker may have used stay the same on a newer one") {
  join(older("old"));
  const std::uint64_t id = submit();
  take();
  end_worker(/*is_lost=*/true);
  join(newer("new"));
  CHECK(take_one().step_key_prefix() == to_string(task_id{id}) + "/0");
}

TEST_CASE_METHOD(run_fixture, "an assignment says where an attempt was last lost") {
  join(newer("new"));
  const std::uint64_t id = submit();
  take();
  do_step(id, "first");
  suspend(id, {});
  CHECK_FALSE(take_one().journal().has_lost_after_number());
  do_step(id, "second");
  end_worker(/*is_lost=*/true);
  join(newer("new"));
  CHECK(take_one().journal().lost_after_number() == 2);
  do_step(id, "third");
  suspend(id, {});
  CHECK(take_one().journal().lost_after_number() == 2);
}

TEST_CASE_METHOD(run_fixture, "an attempt that was lost before its first record leaves no number") {
  join(GENERATE(false, true) ? newer("new") : plain("new"));
  submit();
  CHECK_FALSE(take_one().has_journal());
  end_worker(/*is_lost=*/true);
  join(plain("new"));
  CHECK_FALSE(take_one().journal().has_lost_after_number());
}

TEST_CASE_METHOD(run_fixture, "a rerun keeps the kind of the entries that it copies, but no version") {
  join(plain("first", "v1"));
  const std::uint64_t id = submit();
  const std::string prefix = take_one().step_key_prefix();
  do_step(id, "a");
  do_step(id, "b");
  finish(id);
  const std::uint64_t again = applied(seeded(rerun_command(id, "b"))).id();
  join(older("old"));
  CHECK(take().empty());
  join(newer("second", "v2"));
  const v1::TaskAssignment given = take_one();
  CHECK(given.is_structured());
  CHECK_FALSE(given.step_key_prefix().empty());
  CHECK(given.step_key_prefix() != prefix);
  do_step(again, "b");
  CHECK(task(again).run().version() == "v2");

  applied(seeded(rerun_command(id, "")));
  act_as("old");
  CHECK(take().size() == 1);
}

TEST_CASE_METHOD(run_fixture, "a registration with a bad version or bad workflows names the field") {
  const auto field_of = [this](const v1::WorkerSpec& spec) { return try_join(spec).status().field(); };
  for (const std::string& version : {std::string(65, 'v'), std::string{"a/b"}, std::string{".."}, std::string{"a\n"}})
    CHECK(field_of(plain("w", version)) == "spec.version");
  CHECK(field_of(with_workflow(older("w"))) == "spec.journal_level");
  CHECK(field_of(with_workflow(newer("w"))) == "spec.workflows[1].type");
  v1::WorkerSpec other_types = newer("w");
  other_types.add_task_types("other");
  CHECK(field_of(other_types) == "spec.workflows[0].type");
  v1::WorkerSpec many = plain("w");
  for (int i = 0; i < 257; ++i) many.add_workflows()->set_type("type" + std::to_string(i));
  CHECK(field_of(many) == "spec.workflows");
  CHECK(is_ok(try_join(newer("w", std::string(64, 'v'))).status()));
}

}  // namespace hive::core
