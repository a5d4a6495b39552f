// Where a reader of a stream continues, by id and by unique key.
#include <catch2/catch.hpp>
#include <string>

#include "tests/core/messages/messages_fixture.hpp"

namespace hive::core {
namespace {

struct cursors_fixture : messages_fixture {
  /// A signal starts a holder of the key, which emits these values and completes.
  std::uint64_t converse(const entry_texts& values) {
    const auto id = tell();
    if (!values.empty()) stream_step(id, "talk", values);
    finish_after(id, 1);
    return id;
  }
};

}  // namespace

TEST_CASE_METHOD(cursors_fixture, "a reader continues behind any item, by id and by key") {
  const auto id = tell();
  const auto target = GENERATE(false, true) ? id : 0;
  const std::string start = follow(target).next_after();
  stream_step(id, "talk", {"1", "2", "3"});
  for (const std::string& after : {std::string{}, std::string{"0"}, start})
    CHECK(streamed(target, after) == entry_texts{"1", "2", "3"});
  const v1::GetStreamResponse all = follow(id);
  CHECK(streamed(target, all.items(0).id()) == entry_texts{"2", "3"});
  CHECK(streamed(target, all.items(2).id()).empty());
  CHECK(all.items(2).id().size() <= 64);
}

TEST_CASE_METHOD(cursors_fixture, "a page has about 256 KiB, and only the last one ends the stream") {
  const auto id = run();
  const bool is_large = GENERATE(false, true);
  const entry_texts values(is_large ? 20 : 10'000, is_large ? json_of_size(65'536) : "1");
  is_checking = false;
  stream_step(id, "talk", values);
  finish(id);
  const v1::GetStreamResponse first = read_stream(id).value();
  CHECK((!first.is_ended() && first.ByteSizeLong() < 512 << 10));
  CHECK(first.next_after() == first.items().rbegin()->id());
  CHECK(streamed(id) == values);
}

TEST_CASE_METHOD(cursors_fixture, "a stream ends with its task, not at a suspension, restart or failed attempt") {
  const auto id = run();
  stream_step(id, "talk", {"1"});
  suspend(id, {signal_named("say")});
  CHECK_FALSE(follow(id).is_ended());
  signal(id, "say");
  take();
  sent(id, restarting());
  CHECK_FALSE(follow(id).is_ended());
  take();
  give_up(id, 0, /*is_retryable=*/true);
  const v1::GetStreamResponse before = follow(id);
  CHECK_FALSE(before.is_ended());
  cancel_task(id, 0, /*is_immediate=*/true);
  CHECK(has_news(id));

  const v1::GetStreamResponse last = read_stream(id, before.next_after()).value();
  CHECK((last.is_ended() && last.items().empty() && last.state() == v1::TASK_STATE_CANCELED));
  CHECK(last.next_after() != before.next_after());
  const v1::GetStreamResponse behind = read_stream(id, last.next_after()).value();
  CHECK((behind.is_ended() && behind.items().empty() && behind.next_after() == last.next_after()));
}

TEST_CASE_METHOD(cursors_fixture, "a task that emits nothing has an empty stream, which ends") {
  const auto id = run();
  CHECK((follow(id).items().empty() && !follow(id).is_ended()));
  finish(id);
  CHECK(follow(id).is_ended());
  CHECK(read_stream(id + 1).failure().code == errc::not_found);
}

TEST_CASE_METHOD(cursors_fixture, "two generations are kept, and a place before them is refused") {
  const auto id = tell();
  const auto target = GENERATE(false, true) ? id : 0;
  const std::string start = follow(target).next_after();
  stream_step(id, "talk", {"1", "2"});
  const v1::GetStreamResponse oldest = follow(target);
  restart(id);
  stream_step(id, "talk", {"3"});
  CHECK(streamed(target, start) == entry_texts{"1", "2", "3"});
  restart(id);
  stream_step(id, "talk", {"4"});
  if (GENERATE(false, true)) tick_all();

  CHECK(streamed(target) == entry_texts{"3", "4"});
  CHECK(streamed(target, oldest.items(1).id()) == entry_texts{"3", "4"});
  CHECK(stream_refusal(target, oldest.items(0).id()) == "failed_precondition after");
  CHECK(stream_refusal(target, start) == "failed_precondition after");
}

TEST_CASE_METHOD(cursors_fixture, "a place that is malformed, foreign or not yet reached is refused") {
  const auto id = tell();
  const auto target = GENERATE(false, true) ? id : 0;
  stream_step(id, "talk", {"1"});
  for (const std::string& after : entry_texts{"1", "-1", "x", std::string(600, '9'), follow(id).next_after() + "!"}) {
    CAPTURE(after);
    CHECK(stream_refusal(target, after) == "invalid_argument after");
  }
  const auto other = run();
  stream_step(other, "talk", {"1"});
  CHECK_THAT(stream_refusal(target, follow(other).items(0).id()), Catch::EndsWith(" after"));

  // As after a restore from a backup.
  const memory_tables backup = tables.inner;
  stream_step(id, "more", {"2"});
  auto request = addressed<v1::GetStreamRequest>(target);
  request.set_after(follow(id).items(1).id());
  CHECK(verdict(get_stream(backup, request).failure()) == "failed_precondition after");
}

TEST_CASE_METHOD(cursors_fixture, "a reader of a key that no task has held misses nothing of what follows") {
  const v1::GetStreamResponse empty = read_stream(0).value();
  CHECK((empty.task_id() == 0 && empty.items().empty() && !empty.is_ended()));
  converse({"1"});
  converse({"2"});
  CHECK(streamed(0, empty.next_after()) == entry_texts{"1", "2"});
  CHECK(streamed(0) == entry_texts{"2"});
}

TEST_CASE_METHOD(cursors_fixture, "by key a stream runs on into a successor, and by id it ends") {
  const auto id = tell("1");
  tell("2");
  stream_step(id, "talk", {"1", "2"});
  const std::string after = follow(0).items(0).id();
  const auto next = finish_after(id, 1);
  CHECK(follow(id).is_ended());
  CHECK_FALSE(follow(0, after).is_ended());
  take();
  stream_step(next, "talk", {"3"});
  CHECK(streamed(id, after) == entry_texts{"2"});
  REQUIRE(streamed(0, after) == entry_texts{"2", "3"});
  CHECK(follow(0, after).items(0).try_id() != follow(0, after).items(1).try_id());
  finish_after(next, 1);
  CHECK((follow(0, after).is_ended() && follow(0, after).task_id() == next));
}

TEST_CASE_METHOD(cursors_fixture, "behind the end, a reader of a key waits for the next holders, and skips none") {
  const auto first = converse({"1"});
  const v1::GetStreamResponse ended = follow(0);
  REQUIRE(ended.is_ended());
  const v1::GetStreamResponse waiting = read_stream(0, ended.next_after()).value();
  CHECK((waiting.items().empty() && !waiting.is_ended() && waiting.next_after() == ended.next_after()));

  converse({"2"});
  converse({});
  finish(run(holder_spec()));
  const auto direct = run(holder_spec());
  stream_step(direct, "talk", {"3"});
  if (GENERATE(false, true)) purge_task(first);
  CHECK(streamed(0, ended.next_after()) == entry_texts{"2", "3"});
}

TEST_CASE_METHOD(cursors_fixture, "a reader of a key is told when a purge has taken items that it has not read") {
  const auto first = converse({"1", "2"});
  const v1::GetStreamResponse read = follow(0);
  const auto second = converse({"3"});
  SECTION("of its own task") {
    purge_task(first);
    CHECK(stream_refusal(0, read.items(0).id()) == "failed_precondition after");
  }
  SECTION("of the next holder") {
    const bool is_purged_first = GENERATE(false, true);
    if (is_purged_first) purge_task(second);
    converse({"4"});
    if (!is_purged_first) purge_task(second);
    CHECK(stream_refusal(0, read.next_after()) == "failed_precondition after");
  }
}

TEST_CASE_METHOD(cursors_fixture, "a reader of a key is told when the next holder has trimmed its first items") {
  converse({"1"});
  const std::string after = follow(0).next_after();
  const auto id = tell();
  for (const char* value : {"2", "3", "4"}) {
    stream_step(id, "talk", {value});
    restart(id);
  }
  auto page = read_stream(0, after);
  if (page && page->items().empty()) page = read_stream(0, page->next_after());
  REQUIRE_FALSE(page);
  CHECK(verdict(page.failure()) == "failed_precondition after");
}

TEST_CASE_METHOD(cursors_fixture, "a reader of a key gets the new items of a retried task once") {
  const auto id = tell();
  stream_step(id, "talk", {"1"});
  give_up(id);
  std::string after = follow(0).next_after();
  if (GENERATE(false, true)) {
    converse({"2"});
    REQUIRE(streamed(0, after) == entry_texts{"2"});
    after = follow(0, after).next_after();
  }
  REQUIRE(is_ok(retry_task(id).status()));
  take();
  stream_step(id, "more", {"3"});
  CHECK(streamed(0, after) == entry_texts{"3"});
}

TEST_CASE_METHOD(cursors_fixture, "a reader of a key is told exactly if a retried and purged task had new items") {
  const bool has_new_items = GENERATE(false, true);
  const auto id = tell();
  stream_step(id, "talk", {"1"});
  give_up(id);
  const std::string after = follow(0).next_after();
  REQUIRE(is_ok(retry_task(id).status()));
  take();
  if (has_new_items) stream_step(id, "more", {"2"});
  finish_after(id, 1);
  SECTION("as the last holder") { purge_task(id); }
  SECTION("before the next holder") {
    purge_task(id);
    converse({"3"});
  }
  SECTION("after the next holder") {
    converse({"3"});
    purge_task(id);
  }
  CHECK(read_stream(0, after).has_value() != has_new_items);
  CHECK(read_stream(0, follow(0).next_after()).has_value());
  expect_consistent();
}

TEST_CASE_METHOD(cursors_fixture, "a key without tasks remembers its purged items for a week") {
  const std::string before = follow(0).next_after();
  purge_task(converse({"1"}));
  pass(6 * day_ms);
  const std::string between = follow(0).next_after();
  const auto second = converse({"2"});
  CHECK(stream_refusal(0, before) == "failed_precondition after");
  CHECK(streamed(0, between) == entry_texts{"2"});
  purge_task(second);
  pass(6 * day_ms);
  CHECK(stream_refusal(0, between) == "failed_precondition after");
  expect_consistent();
  expect_no_message_rows();
}

}  // namespace hive::core
