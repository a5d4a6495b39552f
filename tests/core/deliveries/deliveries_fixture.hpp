#pragma once

#include <string>
#include <utility>

#include "tests/core/messages/messages_fixture.hpp"

namespace hive::core {

/// A messages_fixture whose worker has the version "v1".
struct deliveries_fixture : messages_fixture {
  deliveries_fixture() {
    v1::WorkerSpec spec = worker.spec();
    spec.set_version("v1");
    worker = join(spec).worker();
  }
  v1::Outcome join(const v1::WorkerSpec& spec) {
    v1::Command command;
    *command.mutable_register_worker()->mutable_spec() = spec;
    return apply(std::move(command));
  }

  static v1::JournalKey ask_named(std::uint32_t count = 1) {
    return make_journal_key(v1::JournalKey::KIND_ASK, "say", count);
  }
  /// The message "say" for a task, or with a start for the unique key if `to` is 0.
  [[nodiscard]] v1::TaskReport message(std::uint64_t from, const v1::JournalKey& entry, std::uint64_t to,
                                       const std::string& value = "1") const {
    v1::TaskReport made = record_of(from, entry);
    v1::JournalRecord::Deliver& body = *made.mutable_record()->mutable_deliver() =
        addressed<v1::JournalRecord::Deliver>(to);
    if (to == 0) *body.mutable_start() = of_type("function");
    body.set_name("say");
    body.set_value(value);
    return made;
  }
  /// Asks, suspends for the reply, and leases the receiver, which it returns.
  std::uint64_t ask_and_wait(std::uint64_t from, std::uint64_t to, std::int64_t timeout_ms = 0) {
    v1::TaskReport made = message(from, ask_named(), to);
    made.mutable_record()->mutable_deliver()->set_timeout_ms(timeout_ms);
    const std::uint64_t receiver = recorded(from, made).receiver_task_id();
    suspend(from, {ask_named()});
    take();
    return receiver;
  }
  /// The entity publishes its state, and waits for the next message.
  void idle(std::uint64_t id, std::uint32_t taken) {
    sent(id, taking(taken, publishing({{"state", "[7]"}}, 0, suspension({signal_named("say", taken + 1)}))));
  }
  /// Cancels a suspended run that has nothing to clean up.
  void cancel_and_confirm(std::uint64_t id) {
    cancel_task(id);
    take();
    confirm(id);
  }
  void retried(std::uint64_t id) {
    const v1::Outcome outcome = retry_task(id);
    INFO(outcome.status().message());
    REQUIRE(is_ok(outcome.status()));
    take();
  }

  static std::string named(std::uint64_t id) { return to_string(task_id{id}); }
  [[nodiscard]] std::string explanation(std::uint64_t id) const {
    const auto why = explain_task(tables.inner, task_id{id}, now, [](worker_id) { return worker_liveness{}; });
    REQUIRE(why);
    std::string text = why->summary();
    for (const std::string& detail : why->details()) text += "\n" + detail;
    return text;
  }
  /// The stored log, with "..." for a gap.
  [[nodiscard]] std::string log_of(std::uint64_t id) const {
    v1::GetTaskLogsRequest request;
    request.set_task_id(id);
    std::string text;
    while (request.offset() < task(id).log_bytes()) {
      const auto page = get_task_logs(tables.inner, request);
      REQUIRE((page && !page->chunks().empty()));
      for (const v1::TaskLogChunk& chunk : page->chunks()) {
        text += (chunk.offset() == request.offset() ? "" : "...") + chunk.data();
        request.set_offset(chunk.offset() + chunk.data().size());
      }
    }
    return text;
  }
  /// The reasons of the last hour's error groups.
  [[nodiscard]] entry_texts failures() const {
    v1::ListTasksRequest request;
    request.set_with_error_groups(true);
    request.set_finished_after_unix_ms(-hour_ms);
    const auto listed = list_tasks(tables.inner, request, now);
    REQUIRE(listed);
    entry_texts reasons;
    for (const v1::ErrorGroup& group : listed->error_groups()) reasons.push_back(v1::Reason_Name(group.reason()));
    return reasons;
  }
};

}  // namespace hive::core
