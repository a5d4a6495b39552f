// Wakings that leave out what the worker has cached, and the fields of a step's exception.
#include <catch2/catch.hpp>
#include <string>

#include "core/admission/placement_view.hpp"
#include "tests/core/messages/messages_fixture.hpp"

namespace hive::core {
namespace {

struct cache_fixture : messages_fixture {
  /// Suspends for the signal "say", with a cache up to this number.
  void suspend_cached(std::uint64_t id, std::uint32_t number) {
    v1::TaskReport made = suspension({signal_named("say")});
    made.mutable_suspended()->set_cached_number(number);
    sent(id, made);
  }
  /// A function with two steps, which its worker has cached.
  std::uint64_t run_cached() {
    const auto id = run();
    do_step(id, "one");
    do_step(id, "two");
    suspend_cached(id, 2);
    return id;
  }
  [[nodiscard]] v1::TaskReport failing_with(std::uint64_t id, const std::string& fields, std::uint32_t number) const {
    v1::TaskReport made = failed_try(id, "call", number);
    made.mutable_record()->mutable_step()->set_error_fields(fields);
    return made;
  }
};

}  // namespace

TEST_CASE_METHOD(cache_fixture, "a waking carries only the newer and the open entries") {
  const auto id = run();
  open_wait(id, sleep_named("nap"), hour_ms);
  for (const char* name : {"one", "two", "three"}) do_step(id, name);
  suspend_cached(id, 2);
  signal(id, "say");
  REQUIRE(rules.load(tables));
  const v1::JournalPage page = take().at(0).journal();
  CHECK((page.cached_number() == 2 && page.last_number() == 4));
  entry_texts keys;
  for (const v1::JournalEntry& entry : page.entries()) keys.push_back(describe_key(entry.key()));
  CHECK(keys == entry_texts{"step three", "signal say", "sleep nap"});
  CHECK(texts(id).size() == 5);
}

TEST_CASE_METHOD(cache_fixture, "waking with 3,000 cached entries transfers under 4 KiB, and reads few rows") {
  const auto id = run();
  is_checking = false;
  for (std::uint32_t count = 1; count <= 3000; ++count) {
    v1::TaskReport made = step_report(id, step_named("work", count));
    made.mutable_record()->set_is_quiet(true);
    sent(id, made);
  }
  suspend_cached(id, 3000);
  signal(id, "say");
  tables.reset();
  CHECK(take().at(0).ByteSizeLong() < 4096);
  CHECK(tables.reads < 100);
}

TEST_CASE_METHOD(cache_fixture, "the later pages of a waking continue behind its first") {
  const auto id = run_cached();
  for (int i = 0; i < 3; ++i) signal(id, "say", json_of_size(300'000));
  const v1::JournalPage first = take().at(0).journal();
  REQUIRE((first.cached_number() == 2 && first.entries_size() == 1));
  v1::GetJournalRequest request;
  request.set_task_id(id);
  request.set_page_token(first.next_page_token());
  CHECK(get_journal(tables.inner, request, now)->journal().entries(0).number() == 4);
}

TEST_CASE_METHOD(cache_fixture, "a waking carries the whole journal unless the cache is sure to fit") {
  const auto id = run_cached();
  signal(id, "say");
  SECTION("the worker has a new session") { replace_worker(worker.spec()); }
  SECTION("another worker gets the task") {
    v1::Command command;
    *command.mutable_register_worker()->mutable_spec() = worker.spec();
    command.mutable_register_worker()->mutable_spec()->set_name("another");
    v1::Command drain;
    drain.mutable_drain_worker()->set_worker_id(worker.id());
    applied(drain);
    worker = applied(command).worker();
  }
  SECTION("an attempt lies between") {
    take();
    give_up(id, 0, /*is_retryable=*/true);
    pass(hour_ms);
  }
  SECTION("the next suspension has no cache") {
    take();
    suspend(id, {});
  }
  SECTION("a retry may have changed the entries") {
    cancel_task(id, 0, /*is_immediate=*/true);
    retry_task(id);
  }
  const v1::JournalPage page = take().at(0).journal();
  CHECK(page.cached_number() == 0);
  CHECK(page.entries_size() == 3);
}

TEST_CASE_METHOD(cache_fixture, "the leader prefers the worker with the cache, if that has a free slot") {
  const auto id = run_cached();
  v1::Command other;
  *other.mutable_register_worker()->mutable_spec() = worker.spec();
  other.mutable_register_worker()->mutable_spec()->set_name("another");
  applied(other);
  CHECK(rules.placement().is_idle());
  signal(id, "say");
  const auto classes = rules.placement().next_classes();
  REQUIRE(classes.size() == 1);
  const auto taker = [&](bool is_free) {
    const auto has_slot = [&](worker_id one, bool) { return is_free || one.value != worker.id(); };
    return rules.placement().find_taker(classes.front().signature, nullptr, {}, has_slot).value;
  };
  CHECK(taker(true) == worker.id());
  CHECK(taker(false) != worker.id());

  SECTION("until the task is leased") { take(); }
  SECTION("until the task is canceled") { cancel_task(id, 0, /*is_immediate=*/true); }
  CHECK(rules.placement().is_idle());
}

TEST_CASE_METHOD(cache_fixture, "a cache that claims too much does not hide later entries") {
  const auto id = run();
  do_step(id, "one");
  suspend_cached(id, 5);
  signal(id, "say");
  const v1::JournalPage page = take().at(0).journal();
  CHECK(page.cached_number() <= 1);
  CHECK(page.entries().rbegin()->number() == 2);
}

TEST_CASE_METHOD(cache_fixture,
                 "a step keeps the error fields of its latest failed try, and loses them with a result") {
  const auto id = run();
  const std::string fields = R"({"class": "ModelError", "args": [429], "fields": {"wait": 1.50}})";
  CHECK(recorded(id, failing_with(id, fields, 1)).error_fields() == fields);
  SECTION("a try without fields") { CHECK(recorded(id, failing_with(id, "", 2)).error_fields().empty()); }
  SECTION("a result") { CHECK(do_step(id, "call").error_fields().empty()); }
  SECTION("the last try") {
    sent(id, failing_with(id, "{}", 2));
    const auto bytes = task(id).journal().bytes();
    const v1::JournalEntry last = recorded(id, failing_with(id, fields, 3));
    CHECK((last.outcome() == v1::JournalEntry::OUTCOME_FAILED && last.error_fields() == fields));
    CHECK(task(id).journal().bytes() == bytes + fields.size() - 2);
    lose_worker();
    CHECK(take().at(0).journal().entries(0).error_fields() == fields);
  }
}

TEST_CASE_METHOD(cache_fixture, "error fields are JSON of at most 16 KiB") {
  const auto id = run();
  CHECK_THAT(refusal_of(id, failing_with(id, json_of_size(16'385), 1)), Catch::EndsWith(" record.step.error_fields"));
  CHECK(refusal_of(id, failing_with(id, "{", 1)) == "invalid_argument record.step.error_fields");
  CHECK(recorded(id, failing_with(id, json_of_size(16'384), 1)).error_fields().size() == 16'384);
}

}  // namespace hive::core
