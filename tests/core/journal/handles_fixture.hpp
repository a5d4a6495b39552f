#pragma once

#include <string>
#include <utility>
#include <vector>

#include "tests/core/journal/journal_fixture.hpp"

namespace hive::core {

/// A journal_fixture whose worker knows the records of rules level 21. It runs the type "flow" as a workflow.
struct handles_fixture : journal_fixture {
  static constexpr std::int64_t hour_ms = 3'600'000;

  handles_fixture() { register_new_worker(); }

  void register_new_worker() {
    v1::Command command;
    v1::WorkerSpec& spec = *command.mutable_register_worker()->mutable_spec();
    spec.set_name("w");
    spec.set_slots(4096);
    spec.set_journal_level(21);
    for (const char* type : {"child", "flow", "function", "other", "parent", "t"}) spec.add_task_types(type);
    spec.add_workflows()->set_type("flow");
    spec.mutable_workflows(0)->set_is_structured(true);
    worker = applied(std::move(command)).worker();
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
