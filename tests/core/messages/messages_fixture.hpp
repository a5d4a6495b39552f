#pragma once

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "core/queries/message_queries.hpp"
#include "tests/core/journal/handles_fixture.hpp"

namespace hive::core {

using named_values = std::vector<std::pair<std::string, std::string>>;

/// Plays the senders and readers of the unique key "chat", and the worker that replies, publishes and emits.
struct messages_fixture : handles_fixture {
  static constexpr std::int64_t day_ms = 24 * hour_ms;
  static constexpr const char* chat = "chat";

  /// A JSON string of exactly this size.
  static std::string json_of_size(std::size_t bytes) { return '"' + std::string(bytes - 2, 'x') + '"'; }
  /// "invalid_argument start.type", or "accepted".
  static std::string verdict(const v1::Outcome& outcome) {
    return is_ok(outcome.status()) ? "accepted" : hive::to_string(code_of(outcome)) + " " + outcome.status().field();
  }
  static std::string verdict(const error& failure) { return hive::to_string(failure.code) + " " + failure.field; }

  // ---- senders ----

  /// A signal with a start.
  static v1::Command keyed(const std::string& name, const std::string& value = "1",
                           const std::string& idempotency_key = {}) {
    v1::Command command = signal_command(0, name, value, idempotency_key);
    command.mutable_signal_task()->set_unique_key(chat);
    *command.mutable_signal_task()->mutable_start() = of_type("function");
    return command;
  }
  static v1::Command as_request(v1::Command command) {
    command.mutable_signal_task()->set_is_request(true);
    return command;
  }
  static v1::Command without_start(v1::Command command) {
    command.mutable_signal_task()->clear_start();
    return command;
  }
  static v1::Command starting_with(const std::string& payload, v1::Command command) {
    command.mutable_signal_task()->mutable_start()->set_payload(payload);
    return command;
  }
  /// Sends the signal "say" with a start, and leases the task if it is queued.
  std::uint64_t tell(const std::string& value = "1", const std::string& idempotency_key = {}) {
    const std::uint64_t id = applied(keyed("say", value, idempotency_key)).id();
    take();
    return id;
  }
  /// Sends the request "say" to a task's id.
  v1::Outcome ask(std::uint64_t id, const std::string& idempotency_key, const std::string& value = "1") {
    return apply(as_request(signal_command(id, "say", value, idempotency_key)));
  }
  /// Sends the request "say" with a start, and leases the task if it is queued.
  std::uint64_t ask_key(const std::string& idempotency_key, const std::string& value = "1") {
    const std::uint64_t id = applied(as_request(keyed("say", value, idempotency_key))).id();
    take();
    return id;
  }
  static v1::TaskSpec holder_spec(v1::Unique::While lasting = v1::Unique::ACTIVE) {
    v1::TaskSpec made = of_type("function");
    made.mutable_unique()->set_key(chat);
    made.mutable_unique()->set_lasting(lasting);
    made.mutable_unique()->set_on_conflict(v1::Unique::REJECT);
    return made;
  }

  // ---- the worker ----

  /// The function has received `count` signals named "say".
  static v1::TaskReport taking(std::uint32_t count, v1::TaskReport made) {
    if (count != 0) *made.mutable_journal()->add_taken_signals() = signal_named("say", count);
    return made;
  }
  static v1::TaskReport completion() {
    v1::TaskReport made;
    made.mutable_completed()->set_result("1");
    return made;
  }
  static v1::TaskReport restarting() {
    v1::TaskReport made;
    made.mutable_restarted();
    return made;
  }
  /// A record without a key.
  static v1::TaskReport poll() {
    v1::TaskReport made;
    made.mutable_record();
    return made;
  }
  /// Completes the task, and returns its successor, or 0.
  std::uint64_t finish_after(std::uint64_t id, std::uint32_t taken) {
    sent(id, taking(taken, completion()));
    return task(id).keyed().continued_by_task_id();
  }
  /// The function fails for good with an exception of its own.
  void raise_error(std::uint64_t id) {
    v1::TaskReport made;
    made.mutable_failed()->mutable_error()->set_type("ValueError");
    sent(id, made);
  }
  void restart(std::uint64_t id, std::uint32_t taken = 0) {
    sent(id, taking(taken, restarting()));
    take();
  }
  [[nodiscard]] v1::TaskReport reply_report(std::uint64_t id, std::uint32_t count, const std::string& value) const {
    v1::TaskReport made = record_of(id, step_named("say.reply:" + std::to_string(count)));
    *made.mutable_record()->mutable_reply()->mutable_request() = signal_named("say", count);
    made.mutable_record()->mutable_reply()->set_value(value);
    return made;
  }
  v1::JournalEntry reply(std::uint64_t id, std::uint32_t count, const std::string& value) {
    return recorded(id, reply_report(id, count, value));
  }
  static v1::TaskReport publishing(const named_values& values, std::uint32_t position = 0,
                                   v1::TaskReport made = poll()) {
    for (const auto& [name, value] : values) {
      v1::PublishedValue& added = *made.mutable_journal()->add_published();
      added.set_name(name);
      added.set_value(value);
    }
    made.mutable_journal()->set_published_position(position);
    return made;
  }
  static v1::TaskReport emitting(const std::string& step, const entry_texts& values, std::uint32_t first_index = 0,
                                 std::uint32_t try_number = 1) {
    v1::TaskReport made;
    *made.mutable_emit()->mutable_step() = step_named(step);
    made.mutable_emit()->set_try_number(try_number);
    made.mutable_emit()->set_first_index(first_index);
    made.mutable_emit()->mutable_values()->Assign(values.begin(), values.end());
    return made;
  }
  /// Runs a step that emits these values and completes.
  void stream_step(std::uint64_t id, const std::string& step, const entry_texts& values) {
    sent(id, emitting(step, values));
    do_step(id, step);
  }
  /// The try fails, and the step gets another one.
  [[nodiscard]] v1::TaskReport failed_try(std::uint64_t id, const std::string& step, std::uint32_t number = 1) const {
    v1::TaskReport made = step_report(id, step_named(step), "", v1::JournalEntry::OUTCOME_FAILED);
    made.mutable_record()->mutable_step()->set_is_retryable(true);
    made.mutable_record()->mutable_step()->set_try_number(number);
    return made;
  }

  // ---- readers: the id 0 stands for the unique key ----

  template <class Request>
  static Request addressed(std::uint64_t id) {
    Request request;
    request.set_task_id(id);
    if (id == 0) request.set_unique_key(chat);
    return request;
  }
  [[nodiscard]] result<v1::GetReplyResponse> read_reply(std::uint64_t id, const std::string& idempotency_key) const {
    auto request = addressed<v1::GetReplyRequest>(id);
    request.set_idempotency_key(idempotency_key);
    return get_reply(tables.inner, request);
  }
  /// "pending", "replied 7", "rejected", "unanswered" or "not_found".
  [[nodiscard]] std::string answer(std::uint64_t id, const std::string& idempotency_key) const {
    const auto found = read_reply(id, idempotency_key);
    if (!found) return hive::to_string(found.failure().code);
    const entry_texts outcomes{"pending", "replied ", "rejected", "unanswered"};
    return outcomes.at(static_cast<std::size_t>(found->reply().outcome())) + found->reply().value();
  }
  [[nodiscard]] result<v1::GetPublishedResponse> read_published(std::uint64_t id, const std::string& name = {}) const {
    auto request = addressed<v1::GetPublishedRequest>(id);
    request.set_name(name);
    return get_published(tables.inner, request);
  }
  [[nodiscard]] named_values published(std::uint64_t id, const std::string& name = {}) const {
    const auto found = read_published(id, name);
    REQUIRE(found);
    named_values all;
    for (const v1::PublishedValue& one : found->values()) all.emplace_back(one.name(), one.value());
    return all;
  }
  [[nodiscard]] result<v1::GetStreamResponse> read_stream(std::uint64_t id, const std::string& after = {}) const {
    auto request = addressed<v1::GetStreamRequest>(id);
    request.set_after(after);
    return get_stream(tables.inner, request);
  }
  /// All pages behind `after` as one, with the `next_after` and `is_ended` of the last.
  [[nodiscard]] v1::GetStreamResponse follow(std::uint64_t id, const std::string& after = {}) const {
    v1::GetStreamResponse all;
    all.set_next_after(after);
    for (int pages = 0;; ++pages) {
      REQUIRE(pages < 1000);
      const auto page = read_stream(id, all.next_after());
      INFO((page ? "" : page.failure().message));
      REQUIRE(page);
      const bool has_moved = page->next_after() != all.next_after();
      all.MergeFrom(*page);
      if (page->is_ended() || !has_moved) return all;
    }
  }
  /// The values behind `after`, and "discard STEP" for each discard.
  [[nodiscard]] entry_texts streamed(std::uint64_t id, const std::string& after = {}) const {
    const v1::GetStreamResponse all = follow(id, after);
    entry_texts found;
    for (const v1::StreamItem& item : all.items())
      found.push_back(item.kind() == v1::StreamItem::KIND_VALUE ? item.value() : "discard " + item.step().name());
    return found;
  }
  [[nodiscard]] std::string stream_refusal(std::uint64_t id, const std::string& after) const {
    const auto page = read_stream(id, after);
    return page ? "accepted" : verdict(page.failure());
  }

  /// Whether the last command wakes the readers of this task.
  [[nodiscard]] bool has_news(std::uint64_t id) const { return std::ranges::count(out.news, id) != 0; }
  /// The messages of the task's events task.signals_dropped.
  [[nodiscard]] entry_texts dropped(std::uint64_t id) const {
    entry_texts all;
    for (const v1::Event& event : events) {
      if (event.task().task_id() == id && event.task().name() == "task.signals_dropped")
        all.push_back(event.task().message());
    }
    return all;
  }
  [[nodiscard]] v1::TaskSpec spec_of(std::uint64_t id) const {
    v1::TaskSpec made;
    REQUIRE(made.ParseFromString(std::string{tables.inner.get(table::task_spec, key{}.u64(id)).value()}));
    return made;
  }
  /// Lets every task and key expire.
  void expect_no_message_rows() {
    for (int i = 0; i < 3; ++i) pass(10 * day_ms);
    for (const table where : {table::sender_key, table::signal_start, table::last_holder, table::published,
                              table::stream, table::purged_stream}) {
      INFO(table_names.at(static_cast<std::size_t>(where)));
      CHECK(tables.size(where) == 0);
    }
  }
};

}  // namespace hive::core
