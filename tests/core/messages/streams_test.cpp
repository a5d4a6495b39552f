// What steps emit, and the discards of tries that end without a result.
#include <catch2/catch.hpp>
#include <string>

#include "tests/core/messages/messages_fixture.hpp"

namespace hive::core {

TEST_CASE_METHOD(messages_fixture, "an item names its step, attempt, try and index, and its value is unchanged") {
  const auto id = run();
  sent(id, emitting("talk", {"null", R"({"n": 1.50})"}, 0, /*try_number=*/0));
  const v1::StreamItem item = follow(id).items(1);
  CHECK(item.kind() == v1::StreamItem::KIND_VALUE);
  CHECK(item.value() == R"({"n": 1.50})");
  CHECK(describe_key(item.step()) == "step talk");
  CHECK((item.attempt() == 1 && item.try_number() == 1 && item.index() == 1 && item.time_unix_ms() == now));
  CHECK(item.try_id() == follow(id).items(0).try_id());
  CHECK(texts(id).empty());
}

TEST_CASE_METHOD(messages_fixture, "a repeated emit adds only what is new, and a gap is refused") {
  const auto id = run();
  CHECK(refusal_of(id, emitting("talk", {"2"}, 1)) == "invalid_argument emit.first_index");
  sent(id, emitting("talk", {"1", "2"}));
  CHECK(sent(id, emitting("talk", {"1", "2"})).is_replay());
  sent(id, emitting("talk", {"2", "3"}, 1));
  CHECK(has_news(id));
  sent(id, emitting("talk", {"1"}));
  CHECK(refusal_of(id, emitting("talk", {"5"}, 4)) == "invalid_argument emit.first_index");
  CHECK(refusal_of(id, emitting("talk", {"5", "6"}, 0xFFFFFFFF)) != "accepted");
  CHECK(streamed(id) == entry_texts{"1", "2", "3"});
}

TEST_CASE_METHOD(messages_fixture, "a failed try is discarded, and the next one starts at index 0") {
  const auto id = run();
  sent(id, emitting("talk", {"1", "2"}));
  sent(id, emitting("other", {"9"}));
  sent(id, failed_try(id, "talk"));
  CHECK(refusal_of(id, emitting("talk", {"3"}, 2)) == "failed_precondition emit.try_number");
  CHECK(refusal_of(id, emitting("talk", {"1"})) == "failed_precondition emit.try_number");
  pass(hour_ms);
  sent(id, emitting("talk", {"4"}, 0, 2));
  sent(id, failed_try(id, "talk"));  // a repeated record must not end the second try
  v1::TaskReport done = step_report(id, step_named("talk"));
  done.mutable_record()->mutable_step()->set_try_number(2);
  sent(id, done);
  CHECK(code_of(send(id, emitting("talk", {"5"}, 1, 2))) == errc::failed_precondition);
  do_step(id, "other");
  finish(id);

  REQUIRE(streamed(id) == entry_texts{"1", "2", "9", "discard talk", "4"});
  const auto items = follow(id).items();
  CHECK((items[3].try_id() == items[0].try_id() && items[3].index() == 2));
  CHECK((items[4].try_id() != items[0].try_id() && items[2].try_id() != items[0].try_id()));
}

TEST_CASE_METHOD(messages_fixture, "every command that ends a try without a result discards it") {
  const bool is_plain = GENERATE(false, true);
  if (is_plain) use_plain_runs();
  v1::TaskSpec made = of_type("function");
  made.mutable_timeouts()->set_run_ms(1000);
  const auto id = run(made);
  stream_step(id, "done", {"1"});
  if (!is_plain) sent(id, open_report(id, "talk"));
  sent(id, emitting("talk", {"2"}));
  v1::TaskReport report;
  v1::Command command;
  SECTION("a failure for good") { fail_step(id, "talk"); }
  SECTION("a withdrawal") { withdraw(id, step_named("talk")); }
  SECTION("a canceled step") {
    cancel_task(id);
    sent(id, step_report(id, step_named("talk"), "", v1::JournalEntry::OUTCOME_CANCELED));
  }
  SECTION("a completion that leaves the step behind") { finish(id); }
  SECTION("a failed attempt") { give_up(id, 0, /*is_retryable=*/true); }
  SECTION("a suspension") { suspend(id, {signal_named("say")}); }
  SECTION("a restart") { sent(id, restarting()); }
  SECTION("parking") {
    report.mutable_parked();
    sent(id, report);
  }
  SECTION("a returned lease") {
    report.mutable_returned();
    sent(id, report);
  }
  SECTION("a lost worker") {
    command.mutable_end_worker()->set_worker_id(worker.id());
    command.mutable_end_worker()->set_is_lost(true);
    applied(command);
  }
  SECTION("a worker that registers without the task") { replace_worker(worker.spec()); }
  SECTION("the end of a cancel's grace period") {
    cancel_task(id, 500, GENERATE(false, true));
    pass(500);
  }
  SECTION("the end of a timeout's grace period") {
    pass(1000);
    pass(core_limits{}.cancel_grace_ms);
  }
  SECTION("a client's update") {
    command.mutable_update_task_status()->set_task_id(id);
    command.mutable_update_task_status()->set_state(GENERATE(v1::TASK_STATE_COMPLETED, v1::TASK_STATE_QUEUED));
    command.mutable_update_task_status()->set_force(true);
    applied(command);
  }
  CHECK(has_news(id));
  CHECK(streamed(id) == entry_texts{"1", "2", "discard talk"});
  CHECK(task(id).stream().open_tries() == 0);
  CHECK(code_of(send(id, emitting("talk", {"3"}, 1))) == errc::failed_precondition);
}

TEST_CASE_METHOD(messages_fixture, "a worker that reconnects with its task continues the try") {
  const auto id = run();
  sent(id, emitting("talk", {"1"}));
  v1::Command command;
  *command.mutable_register_worker()->mutable_spec() = worker.spec();
  command.mutable_register_worker()->add_running()->set_task_id(id);
  command.mutable_register_worker()->mutable_running(0)->set_attempt(1);
  worker = applied(command).worker();
  REQUIRE(rules.load(tables));
  sent(id, emitting("talk", {"1", "2"}));
  do_step(id, "talk");
  CHECK(streamed(id) == entry_texts{"1", "2"});
}

TEST_CASE_METHOD(messages_fixture, "the same try of a later attempt has another id, and the stale one is refused") {
  const auto id = run();
  sent(id, emitting("talk", {"1"}));
  lose_worker();
  take();
  v1::TaskReport stale = emitting("talk", {"2"}, 1);
  stale.set_attempt(1);
  CHECK(code_of(send(id, stale)) == errc::failed_precondition);
  stream_step(id, "talk", {"3"});
  REQUIRE(streamed(id) == entry_texts{"1", "discard talk", "3"});
  CHECK(follow(id).items(2).try_id() != follow(id).items(0).try_id());
}

TEST_CASE_METHOD(messages_fixture, "a result keeps only the values of the try that gave it") {
  const auto id = run();
  sent(id, emitting("talk", {"1"}));
  // The node has not heard of the end of the first try, nor of the second.
  sent(id, emitting("talk", {"2"}, 0, 2));
  CHECK(refusal_of(id, emitting("talk", {"1", "1"})) == "failed_precondition emit.try_number");
  v1::TaskReport done = step_report(id, step_named("talk"));
  done.mutable_record()->mutable_step()->set_try_number(3);
  sent(id, done);
  CHECK(streamed(id) == entry_texts{"1", "discard talk", "2", "discard talk"});
}

TEST_CASE_METHOD(messages_fixture, "an emit names a step, and has up to 10,000 JSON values of 64 KiB") {
  const auto id = run();
  v1::TaskReport made = emitting("talk", {"1"});
  *made.mutable_emit()->mutable_step() = GENERATE(sleep_named("nap"), step_named(""), step_named("a#2"),
                                                  step_named("talk", 0), step_named(std::string(600, 'x')));
  CHECK_THAT(refusal_of(id, made), Catch::StartsWith("invalid_argument emit.step"));
  CHECK_THAT(refusal_of(id, emitting("talk", {"1", "{"})), Catch::StartsWith("invalid_argument emit.values"));
  CHECK_THAT(refusal_of(id, emitting("talk", {"1", json_of_size(65'537)})), Catch::Contains(" emit.values"));
  CHECK_THAT(refusal_of(id, emitting("talk", entry_texts(10'001, "1"))), Catch::Contains(" emit.values"));
  CHECK(streamed(id).empty());
  sent(id, emitting("talk", {json_of_size(65'536)}));
  CHECK(streamed(id) == entry_texts{json_of_size(65'536)});
}

TEST_CASE_METHOD(messages_fixture, "a generation takes the 64 MiB that an SDK counts, and a discard always fits") {
  const auto id = run();
  is_checking = false;
  const entry_texts mebibyte(16, json_of_size(65'536 - 64));
  const std::string longest_name(128, 's');
  std::uint32_t count = 0;
  for (; count < 16 * 32; count += 16) sent(id, emitting(longest_name, mebibyte, count));
  lose_worker();
  const std::uint64_t used = take().at(0).journal().stream_bytes();
  CHECK((used >= 32 << 20 && used <= (32 << 20) + 64));

  for (count = 0; count < 16 * 32; count += 16) sent(id, emitting(longest_name, mebibyte, count));
  v1::Outcome refused;
  for (; is_ok(refused.status()) && count < 16 * 64; count += 16)
    refused = send(id, emitting(longest_name, mebibyte, count));
  CHECK(code_of(refused) == errc::resource_exhausted);
  CHECK_THAT(refused.status().message(), Catch::Contains("64 MiB"));
  sent(id, emitting(longest_name, mebibyte));  // a repeat needs no room

  const std::uint64_t items = task(id).stream().items();
  sent(id, failed_try(id, longest_name));
  CHECK(task(id).stream().items() == items + 1);
  sent(id, restarting());
  CHECK(take().at(0).journal().stream_bytes() == 0);
  sent(id, emitting("talk", mebibyte));
}

TEST_CASE_METHOD(messages_fixture, "at most 10,000 tries are open, and one command discards them all") {
  const auto id = run();
  is_checking = false;
  for (int i = 0; i < 10'000; ++i) sent(id, emitting("s" + std::to_string(i), {"1"}));
  const v1::Outcome refused = send(id, emitting("one more", {"1"}));
  CHECK(code_of(refused) == errc::resource_exhausted);
  CHECK_THAT(refused.status().message(), Catch::Contains("10000") || Catch::Contains("10,000"));
  sent(id, emitting("s0", {"2"}, 1));
  do_step(id, "s0");
  sent(id, emitting("one more", {"1"}));
  lose_worker();
  const entry_texts all = streamed(id);
  CHECK(std::ranges::count_if(all, [](const std::string& one) { return one.starts_with("discard"); }) == 10'000);
  expect_consistent();
}

TEST_CASE_METHOD(messages_fixture, "a long stream is trimmed and purged in bounded ticks") {
  const auto id = run();
  const auto neighbor = run();
  stream_step(neighbor, "talk", {"7"});
  const auto rows_of_neighbor = tables.size(table::stream);
  is_checking = false;
  const auto fill = [&] {
    for (std::uint32_t i = 0; i < 3; ++i) sent(id, emitting("talk", entry_texts(10'000, "1"), i * 10'000));
    do_step(id, "talk");
  };
  fill();
  const auto rows = tables.size(table::stream);
  tables.reset();
  SECTION("by restarts") {
    for (const char* value : {"2", "3"}) {
      restart(id);
      stream_step(id, "talk", {value});
    }
    CHECK(streamed(id) == entry_texts{"2", "3"});
  }
  SECTION("by a purge") {
    finish(id);
    purge_task(id);
    CHECK(read_stream(id).failure().code == errc::not_found);
  }
  tick();
  CHECK(tables.writes < 15'000);
  expect_consistent();
  tick_all();
  CHECK(tables.size(table::stream) <= std::min(rows, rows_of_neighbor + 4));
  CHECK(streamed(neighbor) == entry_texts{"7"});
  expect_consistent();
}

TEST_CASE_METHOD(messages_fixture, "the steps and items of a plan stream and publish, and are purged with it") {
  v1::PlanDocument made = document({{"each"}, {"single"}});
  fan_out(*made.mutable_steps(0)->mutable_task(), 2, 0);
  create(made);
  const auto leased = take();
  REQUIRE(leased.size() == 3);
  for (const v1::TaskAssignment& one : leased) {
    sent(one.task_id(), emitting("talk", {"1"}));
    sent(one.task_id(), publishing({{"a", "1"}}, 0, completion()));
    CHECK(streamed(one.task_id()) == entry_texts{"1", "discard talk"});
    CHECK(published(one.task_id()).size() == 1);
  }
  expect_no_message_rows();
}

}  // namespace hive::core
