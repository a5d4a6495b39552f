#pragma once

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "core/machine/limit_rules.hpp"
#include "core/queries/journal_queries.hpp"
#include "core/records/journal_reader.hpp"
#include "tests/core/journal/app_worker.hpp"
#include "tests/core/plans/current_plan_fixture.hpp"

namespace hive::core {

using entry_texts = std::vector<std::string>;

/// Plays the worker of an app, whose workflows have the types "function", "parent" and "t" (plan steps). The checker
/// runs after every command.
struct journal_fixture : current_plan_fixture {
  explicit journal_fixture(std::uint32_t level = rules_level_max) : current_plan_fixture(level) {
    v1::WorkerSpec made = worker.spec();
    test::set_app_fields(made);
    for (const char* const type : {"function", "parent", "t"}) test::add_workflow(made, type);
    replace_worker(made);
  }
  /// Lets the worker begin its runs as plain tasks with a journal. Stored runs of that kind must continue.
  void use_plain_runs() {
    v1::WorkerSpec made = worker.spec();
    made.clear_workflows();
    made.mutable_features()->Assign(worker_features.begin(), worker_features.end());
    replace_worker(made);
  }

  static v1::JournalKey step_named(const std::string& name, std::uint32_t count = 1) {
    return make_journal_key(v1::JournalKey::KIND_STEP, name, count);
  }
  static v1::JournalKey sleep_named(const std::string& name, std::uint32_t count = 1) {
    return make_journal_key(v1::JournalKey::KIND_SLEEP, name, count);
  }
  static v1::JournalKey signal_named(const std::string& name, std::uint32_t count = 1) {
    return make_journal_key(v1::JournalKey::KIND_SIGNAL, name, count);
  }
  static v1::JournalKey approval_named(const std::string& name, std::uint32_t count = 1) {
    return make_journal_key(v1::JournalKey::KIND_APPROVAL, name, count);
  }
  static v1::JournalKey call_named(const std::string& name, std::uint32_t count = 1) {
    return make_journal_key(v1::JournalKey::KIND_CALL, name, count);
  }
  static v1::TaskSpec of_type(const std::string& type) {
    v1::TaskSpec made;
    made.set_type(type);
    return made;
  }
  static errc code_of(const v1::Outcome& outcome) {
    return is_ok(outcome.status()) ? errc::none : to_error(outcome.status()).code;
  }

  // ---- the worker ----

  /// Leases all that is queued.
  std::vector<v1::TaskAssignment> take() {
    lease();
    std::vector<v1::TaskAssignment> taken;
    for (const auto& made : out.assignments) taken.push_back(made.message);
    return taken;
  }
  /// Creates a task and leases it.
  std::uint64_t run(const v1::TaskSpec& made = of_type("function")) {
    const std::uint64_t id = create_task("function", made);
    take();
    return id;
  }
  v1::Outcome send(std::uint64_t id, v1::TaskReport what) {
    v1::Command command;
    what.set_task_id(id);
    if (what.attempt() == 0) what.set_attempt(task(id).attempt());
    *command.mutable_report() = std::move(what);
    command.set_reporting_worker_id(worker.id());
    return apply(std::move(command));
  }
  v1::Outcome sent(std::uint64_t id, v1::TaskReport what) {
    v1::Outcome outcome = send(id, std::move(what));
    INFO(outcome.status().message());
    REQUIRE(is_ok(outcome.status()));
    return outcome;
  }
  /// The function has seen all that is closed.
  [[nodiscard]] v1::TaskReport record_of(std::uint64_t id, const v1::JournalKey& name) const {
    v1::TaskReport made;
    *made.mutable_record()->mutable_key() = name;
    made.mutable_record()->set_seen_number(task(id).journal().last_number());
    return made;
  }
  [[nodiscard]] v1::TaskReport step_report(
      std::uint64_t id, const v1::JournalKey& name, const std::string& value = "1",
      v1::JournalEntry::Outcome outcome = v1::JournalEntry::OUTCOME_COMPLETED) const {
    v1::TaskReport made = record_of(id, name);
    made.mutable_record()->mutable_step()->set_outcome(outcome);
    made.mutable_record()->mutable_step()->set_value(value);
    return made;
  }
  v1::JournalEntry recorded(std::uint64_t id, v1::TaskReport what) {
    return sent(id, std::move(what)).journal().entry();
  }
  v1::JournalEntry do_step(std::uint64_t id, const std::string& name, const std::string& value = "1") {
    return recorded(id, step_report(id, step_named(name), value));
  }
  v1::JournalEntry fail_step(std::uint64_t id, const std::string& name) {
    return recorded(id, step_report(id, step_named(name), "", v1::JournalEntry::OUTCOME_FAILED));
  }
  v1::JournalEntry open_wait(std::uint64_t id, const v1::JournalKey& name, std::int64_t duration_ms) {
    v1::TaskReport made = record_of(id, name);
    made.mutable_record()->mutable_wait()->set_duration_ms(duration_ms);
    return recorded(id, made);
  }
  v1::JournalEntry call(std::uint64_t id, const v1::TaskSpec& child, std::uint32_t count = 1, bool detaches = false) {
    v1::TaskReport made = record_of(id, call_named(child.type(), count));
    *made.mutable_record()->mutable_call()->mutable_task() = child;
    made.mutable_record()->mutable_call()->set_is_detached(detaches);
    return recorded(id, made);
  }
  v1::JournalEntry call_plan(std::uint64_t id, const v1::PlanDocument& child) {
    v1::Command command;
    v1::TaskReport& made = *command.mutable_report() = record_of(id, call_named("plan"));
    made.set_task_id(id);
    made.set_attempt(task(id).attempt());
    made.mutable_record()->mutable_call()->mutable_plan();
    command.set_reporting_worker_id(worker.id());
    *command.mutable_child_plan() = create_command(child).create_plan();
    return applied(std::move(command)).journal().entry();
  }
  static v1::TaskReport suspension(const std::vector<v1::JournalKey>& awaited, bool needs_all = false) {
    v1::TaskReport made;
    made.mutable_suspended()->mutable_awaited()->Assign(awaited.begin(), awaited.end());
    made.mutable_suspended()->set_needs_all(needs_all);
    return made;
  }
  void suspend(std::uint64_t id, const std::vector<v1::JournalKey>& awaited, bool needs_all = false) {
    sent(id, suspension(awaited, needs_all));
  }
  void finish(std::uint64_t id, const std::string& value = "1") {
    v1::TaskReport made;
    made.mutable_completed()->set_result(value);
    sent(id, made);
  }
  /// `number`: the entry whose error the function did not catch.
  void give_up(std::uint64_t id, std::uint32_t number = 0, bool is_retryable = false) {
    v1::TaskReport made;
    made.mutable_failed()->set_message("boom");
    made.mutable_failed()->set_is_retryable(is_retryable);
    made.mutable_failed()->mutable_error()->set_type("ValueError");
    made.mutable_journal()->set_failed_number(number);
    sent(id, made);
  }
  /// The attempt fails without an exception, as when its process dies.
  void fail_without_error(std::uint64_t id, bool is_retryable = false) {
    v1::TaskReport made;
    made.mutable_failed()->set_is_retryable(is_retryable);
    sent(id, made);
  }
  void confirm(std::uint64_t id) {
    v1::TaskReport made;
    made.mutable_canceled();
    sent(id, made);
  }
  void lose_worker() {
    v1::Command command;
    command.mutable_end_worker()->set_worker_id(worker.id());
    command.mutable_end_worker()->set_is_lost(true);
    applied(std::move(command));
    replace_worker(worker.spec());
  }

  // ---- clients and time ----

  static v1::Command signal_command(std::uint64_t id, const std::string& name, const std::string& value = "1",
                                    const std::string& idempotency_key = {}) {
    v1::Command command;
    command.mutable_signal_task()->set_task_id(id);
    command.mutable_signal_task()->set_name(name);
    command.mutable_signal_task()->set_value(value);
    command.mutable_signal_task()->set_idempotency_key(idempotency_key);
    return command;
  }
  v1::Outcome signal(std::uint64_t id, const std::string& name, const std::string& value = "1") {
    return apply(signal_command(id, name, value));
  }
  v1::Outcome approve(std::uint64_t id, const std::string& name, const std::string& by = "user ops") {
    v1::Command command;
    command.set_by(by);
    command.mutable_approve_task()->set_task_id(id);
    command.mutable_approve_task()->set_name(name);
    return apply(std::move(command));
  }
  v1::Outcome cancel_task(std::uint64_t id, std::int64_t grace_ms = 0, bool is_immediate = false) {
    v1::Command command;
    command.mutable_cancel_task()->set_task_id(id);
    command.mutable_cancel_task()->set_grace_ms(grace_ms);
    command.mutable_cancel_task()->set_is_immediate(is_immediate);
    return apply(std::move(command));
  }
  v1::Outcome retry_task(std::uint64_t id) {
    v1::Command command;
    command.mutable_retry_task()->set_task_id(id);
    return apply(std::move(command));
  }
  v1::Outcome purge_task(std::uint64_t id) {
    v1::Command command;
    command.mutable_purge_task()->set_task_id(id);
    return apply(std::move(command));
  }
  static v1::Command rerun_command(std::uint64_t id, const std::string& from) {
    v1::Command command;
    command.mutable_rerun_task()->set_task_id(id);
    command.mutable_rerun_task()->set_from(from);
    return command;
  }
  /// Makes sweeps look at only so many rows in one command.
  void set_batch(std::uint32_t size) {
    core_limits limits;
    limits.sweep_steps_max = size;
    v1::Command command;
    *command.mutable_set_limits() = set_limits(limits);
    applied(std::move(command));
  }
  void pass(std::int64_t duration_ms) {
    now += duration_ms;
    tick_all();
  }

  // ---- what is there ----

  [[nodiscard]] std::vector<v1::JournalEntry> entries(std::uint64_t id) const {
    v1::GetJournalRequest request;
    request.set_task_id(id);
    std::vector<v1::JournalEntry> all;
    do {
      const auto page = get_journal(tables.inner, request, now);
      REQUIRE(page);
      all.insert(all.end(), page->journal().entries().begin(), page->journal().entries().end());
      request.set_page_token(page->journal().next_page_token());
    } while (!request.page_token().empty());
    return all;
  }
  /// "step a=1", "call b failed", "sleep c open", in the order of a page.
  [[nodiscard]] entry_texts texts(std::uint64_t id) const {
    const entry_texts outcomes{" open", "=", " failed", " timed out", " canceled", " withdrawn"};
    entry_texts all;
    for (const v1::JournalEntry& entry : entries(id))
      all.push_back(describe_key(entry.key()) + outcomes.at(static_cast<std::size_t>(entry.outcome())) + entry.value());
    return all;
  }
  [[nodiscard]] std::ptrdiff_t count_events(std::uint64_t id, const std::string& name) const {
    return std::count_if(events.begin(), events.end(), [&](const v1::Event& event) {
      return event.task().task_id() == id && event.task().name() == name;
    });
  }
  [[nodiscard]] bool is_suspended(std::uint64_t id) const { return task(id).reason() == v1::REASON_SUSPENDED; }
  [[nodiscard]] bool is_queued(std::uint64_t id) const { return task(id).state() == v1::TASK_STATE_QUEUED; }
};

}  // namespace hive::core
