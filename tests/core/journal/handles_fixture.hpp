#pragma once

#include <string>
#include <utility>
#include <vector>

#include "tests/core/journal/journal_fixture.hpp"

namespace hive::core {

/// A journal_fixture with shields, withdrawals and signals to children. Its worker names its task types.
struct handles_fixture : journal_fixture {
  static constexpr std::int64_t hour_ms = 3'600'000;

  handles_fixture() {
    v1::WorkerSpec made = worker.spec();
    for (const char* type : {"child", "function", "other", "parent", "t"}) made.add_task_types(type);
    replace_worker(made);
  }

  static v1::TaskReport shielded(v1::TaskReport made) {
    made.mutable_record()->set_is_shielded(true);
    return made;
  }
  [[nodiscard]] v1::TaskReport open_report(std::uint64_t id, const std::string& name) const {
    v1::TaskReport made = record_of(id, step_named(name));
    made.mutable_record()->mutable_open();
    return made;
  }
  [[nodiscard]] v1::TaskReport wait_report(std::uint64_t id, const v1::JournalKey& name, std::int64_t ms) const {
    v1::TaskReport made = record_of(id, name);
    made.mutable_record()->mutable_wait()->set_duration_ms(ms);
    return made;
  }
  [[nodiscard]] v1::TaskReport call_report(std::uint64_t id, const v1::TaskSpec& child) const {
    v1::TaskReport made = record_of(id, call_named(child.type()));
    *made.mutable_record()->mutable_call()->mutable_task() = child;
    return made;
  }
  /// Without a `signal`, the step reads the id of the child.
  [[nodiscard]] v1::TaskReport send_report(std::uint64_t id, const v1::JournalKey& step, const std::string& signal = {},
                                           const std::string& value = {}) const {
    v1::TaskReport made = record_of(id, step);
    *made.mutable_record()->mutable_send()->mutable_call() = call_named("child");
    made.mutable_record()->mutable_send()->set_signal(signal);
    made.mutable_record()->mutable_send()->set_value(value);
    return made;
  }
  [[nodiscard]] v1::TaskReport withdrawal(std::uint64_t id, const v1::JournalKey& name) const {
    v1::TaskReport made = record_of(id, name);
    made.mutable_record()->mutable_withdraw();
    return made;
  }
  v1::JournalEntry withdraw(std::uint64_t id, const v1::JournalKey& name) { return recorded(id, withdrawal(id, name)); }
  std::uint64_t call_shielded(std::uint64_t id, const v1::TaskSpec& child) {
    return recorded(id, shielded(call_report(id, child))).child_task_id();
  }
  void suspend_for_shielded_signal(std::uint64_t id, const v1::JournalKey& name) {
    v1::TaskReport made = suspension({name});
    *made.mutable_suspended()->add_shielded_signals() = name;
    sent(id, made);
  }

  /// "invalid_argument record.digest".
  std::string refusal_of(std::uint64_t id, const v1::TaskReport& what) {
    const v1::Outcome outcome = send(id, what);
    return is_ok(outcome.status()) ? "accepted" : hive::to_string(code_of(outcome)) + " " + outcome.status().field();
  }
  static std::string id_json(std::uint64_t id) { return '"' + to_string(task_id{id}) + '"'; }
};

}  // namespace hive::core
