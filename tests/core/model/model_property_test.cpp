#include <algorithm>
#include <catch2/catch.hpp>
#include <cstdlib>
#include <map>
#include <sstream>
#include <tuple>

#include "core/checker/check.hpp"
#include "core/machine/machine.hpp"
#include "core/records/journal_reader.hpp"
#include "core/records/run_kinds.hpp"
#include "core/state/rules_level.hpp"
#include "core/tables/keys.hpp"
#include "core/tables/memory_tables.hpp"
#include "core/tables/undo_log.hpp"
#include "core/tasks/parked_index.hpp"
#include "tests/core/machine/forwarding_tables.hpp"
#include "tests/core/model/command_generator.hpp"
#include "tests/core/model/message_checks.hpp"
#include "tests/core/model/task_model.hpp"

// Random command sequences against a simple model. After each command: the machine's answer, every task's state,
// reason, attempt, holder and journal, every worker's and plan's state, and the invariants. After each sequence: the
// same log once more, through a machine that is loaded anew now and then, gives the same bytes. The model
// knows only runs that are not structured. tests/core/journal and tests/mixed_plans send random commands to the others.
//
// HIVE_PROPERTY_SEQUENCES: sequences a test case (default 22,000; a sixth with journals, an 18th with messages).
// HIVE_PROPERTY_SEED: the first seed; a failure names the seed that repeats it with HIVE_PROPERTY_SEQUENCES=1.

using namespace hive;
using namespace hive::core;
using namespace hive::test;

namespace {

// Counts writes, to see that a refused command makes none.
class counting_tables final : public forwarding_tables {
 public:
  using forwarding_tables::forwarding_tables;
  void put(table where, std::string_view at, std::string_view value) override {
    ++writes_;
    // What the undo log relies on.
    if (is_put_once(where) && get(where, at)) is_index_broken_ = true;
    if (is_plain_index(where) && !value.empty()) is_index_broken_ = true;
    forwarding_tables::put(where, at, value);
  }
  void insert(table where, std::string_view at, std::string_view value) override {
    if (get(where, at)) is_index_broken_ = true;
    put(where, at, value);
  }
  void replace(table where, std::string_view at, std::string_view value) override {
    ++writes_;
    if (!get(where, at)) is_index_broken_ = true;
    forwarding_tables::put(where, at, value);
  }
  void append(table where, std::string_view at, std::string_view value) override {
    // The promise of append: larger than every key there is.
    scan_back(where, "", [&](std::string_view last, std::string_view) {
      if (last >= at) is_append_broken_ = true;
      return false;
    });
    put(where, at, value);
  }
  bool erase(table where, std::string_view at) override {
    ++writes_;
    return forwarding_tables::erase(where, at);
  }
  [[nodiscard]] std::uint64_t writes() const { return writes_; }
  [[nodiscard]] bool is_append_broken() const { return is_append_broken_; }
  [[nodiscard]] bool is_index_broken() const { return is_index_broken_; }

 private:
  std::uint64_t writes_ = 0;
  bool is_append_broken_ = false;
  bool is_index_broken_ = false;
};

/// As the rows of the workers and of their leases say it.
std::map<std::uint64_t, worker_capacity> count_capacities(const table_reader& tables) {
  std::map<std::uint64_t, worker_capacity> capacities;
  tables.scan(table::worker, "", [&](std::string_view at, std::string_view value) {
    v1::Worker record;
    record.ParseFromArray(value.data(), static_cast<int>(value.size()));
    const bool is_active = record.state() == v1::WORKER_STATE_ACTIVE;
    worker_capacity& capacity = capacities[read_u64(at, 0)];
    if (is_active || record.state() == v1::WORKER_STATE_DRAINING) capacity = {record.spec().slots(), 0, is_active};
    return true;
  });
  tables.scan(table::lease, key{}.u64(1), [&](std::string_view at, std::string_view) {
    ++capacities[read_u64(at, 0)].held;
    return true;
  });
  return capacities;
}

core_limits limits_for(bool is_chunked, std::uint64_t seed) {
  core_limits limits;
  if (seed % 3 == 0) limits.poison_workers_lost = 1;  // or few sequences would have a suspect
  limits.retention_ms = 60'000;
  limits.event_retention_ms = 100'000;
  limits.plan_upload_ms = 30'000;
  limits.cancel_grace_ms = 1'000;
  limits.backoff_initial_ms = 100;
  limits.backoff_max_ms = 5'000;
  if (!is_chunked) return limits;
  limits.sweep_steps_max = 1;
  limits.release_steps_max = 1;
  limits.purge_batch_max = 1;
  return limits;
}

/// What the model knows of an entry, in the order of `fields_of`.
using entry_fields = std::tuple<int, std::uint32_t, std::uint32_t, std::int64_t, std::uint64_t, std::string>;

entry_fields fields_of(const v1::JournalEntry& entry) {
  const auto kind = entry.key().kind();
  const bool has_own_value = kind == v1::JournalKey::KIND_STEP || kind == v1::JournalKey::KIND_SIGNAL;
  return {entry.outcome(),     entry.number(),        entry.tries(),
          entry.due_unix_ms(), entry.child_task_id(), has_own_value ? entry.value() : ""};
}

/// Empty if the journal, as a worker would get it, is the model's. Otherwise the first difference.
std::string compare_journal(const table_reader& tables, std::uint64_t id, const v1::TaskStatus& status,
                            const model_journal& expected) {
  if (status.has_journal() != expected.exists) return "whether it has a journal";
  if (!expected.exists) return {};
  v1::GetJournalRequest request;
  request.set_task_id(id);
  const v1::JournalPage page = read_journal_page(tables, status, request, 0).value();
  const auto differs = [&page](const std::string& what) { return what + " in " + page.ShortDebugString(); };
  if (static_cast<std::size_t>(page.entries_size()) != expected.entries.size()) return differs("the number of entries");
  std::uint32_t untaken = 0;
  for (const v1::JournalEntry& entry : page.entries()) {
    const auto found = expected.entries.find(model_key_of(entry.key()));
    if (found == expected.entries.end()) return differs("the unexpected " + describe_key(entry.key()));
    const model_entry& one = found->second;
    if (fields_of(entry) != entry_fields{one.outcome, one.number, one.tries, one.due, one.child, one.value})
      return differs(describe_key(entry.key()) + ", which should have the number " + std::to_string(one.number));
    if (entry.digest() != one.digest || entry.position() != one.position || entry.is_shielded() != one.is_shielded ||
        entry.is_withdrawing() != one.is_withdrawing || entry.is_rejected() != one.is_rejected ||
        entry.is_persistent() != one.is_persistent)
      return differs("the digest, position or flags of " + describe_key(entry.key()));
    if (entry.is_request() != one.origin.is_request || entry.origin().has_start() != one.origin.has_start ||
        entry.origin().is_initial() != one.origin.is_initial || entry.error_fields() != one.error_fields)
      return differs("the origin or error fields of " + describe_key(entry.key()));
    if (one.is_untaken) ++untaken;
  }
  if (page.generation() != expected.generation || page.last_number() != expected.last_number)
    return differs("the generation or the last number");
  if (page.suspended_position() != expected.suspended_position.value_or(0))
    return differs("the position of its suspensions");
  if (page.is_cancel_pending() != expected.is_cancel_pending()) return differs("the pending cancel");
  if (status.journal().stop().due_unix_ms() != (expected.stop ? expected.stop->due : 0)) return "the grace period";
  return status.journal().untaken_signals() == untaken ? "" : differs("the untaken signals");
}

/// What most commands of a sequence are about. Each subject includes the ones before it.
enum class subject : std::uint8_t { tasks, journals, workflows, messages };

// One sequence: the machine, the model and what has been applied.
class sequence {
 public:
  /// The model does a journal's sweeps at once. tests/core/journal has random commands between their batches.
  sequence(std::uint64_t seed, subject about, case_counts& reached)
      : about_(about),
        has_journals_(about != subject::tasks),
        random_(seed),
        is_chunked_(random_.is_one_in(4) && !has_journals_),
        limits_(limits_for(is_chunked_, seed)),
        model_(limits_),
        machine_(limits_),
        messages_(tables_, model_, reached),
        reached_(reached) {}

  /// Empty if all went well, else what went wrong, with the log.
  std::string run() {
    command_generator generator{random_, model_, !is_chunked_, /*has_limits=*/true};
    auto length = has_journals_ ? 40 + random_.below(41) : 10 + random_.below(31);
    if (about_ == subject::messages) length *= 2;
    if (!machine_.load(tables_)) return "empty tables cannot be loaded";
    raise_rules();
    for (std::uint64_t i = 0; i < length && problem_.empty(); ++i) {
      auto command = about_ == subject::messages    ? generator.next_with_messages()
                     : about_ == subject::workflows ? generator.next_with_workflows()
                     : has_journals_                ? generator.next_with_journals()
                                                    : generator.next();
      // In small steps the model, which does all at once, sees only the end of them.
      if (is_chunked_) drain(command.time_unix_ms());
      apply(command);
      if (is_chunked_) drain(command.time_unix_ms());
    }
    if (problem_.empty()) verify_replay();
    return problem_.empty() ? "" : describe();
  }

  [[nodiscard]] std::uint64_t commands() const { return log_.size(); }

 private:
  void raise_rules() {
    v1::Command command;
    command.mutable_raise_rules()->set_level(rules_level_max);
    log_.push_back(command);
    effects out;
    if (!is_ok(machine_.apply(command, tables_, out).status())) fail("the level of the rules cannot be raised");
    machine_.flush(tables_);
  }

  void apply(const v1::Command& command) {
    if (!problem_.empty()) return;
    log_.push_back(command);
    effects out;
    counting_tables tables{tables_};
    v1::Outcome outcome;
    try {
      outcome = machine_.apply(command, tables, out);
    } catch (const table_error& failure) {
      problem_ = std::string{"the machine threw: "} + failure.what();
      return;
    }
    if (tables.is_index_broken()) return fail("a row was put where there was one, or with a value into an index");
    if (tables.is_append_broken()) return fail("append was called with a key that is not the largest");
    const auto expected = model_.apply(command);
    last_count_ = outcome.count();
    compare_outcome(outcome, expected, out);
    const bool is_refused = !is_ok(outcome.status());
    if (is_refused && (tables.writes() > 0 || !out.events.empty() || !out.assignments.empty())) {
      fail("a refused command left a trace");
    }
    if (!is_chunked_ || is_draining_done_) compare_states();
    machine_.flush(tables_);
    verify_invariants();
    verify_capacities();
    if (about_ == subject::messages && problem_.empty()) fail(messages_.check(command, outcome, out));
  }

  void drain(std::int64_t time) {
    v1::Command tick;
    tick.set_time_unix_ms(time);
    tick.mutable_tick()->set_limit(1000);
    constexpr int ticks_max = 1000;
    is_draining_done_ = false;
    for (int i = 0; i < ticks_max && problem_.empty(); ++i) {
      apply(tick);
      if (last_count_ == 0) break;
      if (i + 1 == ticks_max) fail("ticks never come to an end");
    }
    is_draining_done_ = true;
    if (problem_.empty()) compare_states();
    is_draining_done_ = false;
  }

  void fail(const std::string& text) {
    if (problem_.empty()) problem_ = text;
  }

  void compare_outcome(const v1::Outcome& outcome, const expectation& expected, const effects& out) {
    const auto code = to_error(outcome.status()).code;
    const auto actual_code = is_ok(outcome.status()) ? errc::none : code;
    if (actual_code != expected.code) {
      return fail("answered " + to_string(actual_code) + " (" + outcome.status().message() + "), expected " +
                  to_string(expected.code));
    }
    if (outcome.is_replay() != expected.is_replay) return fail("is_replay is not as expected");
    if (expected.code == errc::none && expected.id != 0 && outcome.id() != expected.id) {
      return fail("answered id " + std::to_string(outcome.id()) + ", expected " + std::to_string(expected.id));
    }
    bool is_same = out.assignments.size() == expected.leased.size();
    for (std::size_t i = 0; is_same && i < expected.leased.size(); ++i) {
      is_same = out.assignments[i].message.task_id() == expected.leased[i].task_id() &&
                out.assignments[i].message.attempt() == expected.leased[i].attempt();
    }
    if (!is_same) {
      std::string told = "leased";
      for (const auto& made : out.assignments) told += " " + std::to_string(made.message.task_id());
      told += ", expected";
      for (const auto& wanted : expected.leased) told += " " + std::to_string(wanted.task_id());
      fail(told);
    }
  }

  void compare_states() {
    compare_tasks();
    if (tables_.size(table::worker) != model_.workers().size()) fail("the number of workers is not as expected");
    for (const auto& [id, worker] : model_.workers()) {
      v1::Worker record;
      const auto value = tables_.get(table::worker, key{}.u64(id));
      const bool is_there = value && record.ParseFromArray(value->data(), static_cast<int>(value->size()));
      if (!is_there || record.state() != worker.state || record.session() != worker.session) {
        fail("worker " + std::to_string(id) + " is not as expected: " + record.ShortDebugString());
      }
    }
    if (tables_.size(table::plan_status) != model_.plans().size()) fail("the number of plans is not as expected");
    for (const auto& [id, plan] : model_.plans()) {
      v1::PlanStatus record;
      const auto value = tables_.get(table::plan_status, key{}.u64(id));
      const bool is_there = value && record.ParseFromArray(value->data(), static_cast<int>(value->size()));
      if (!is_there || record.state() != plan.state) {
        fail("plan " + std::to_string(id) + " should be " + v1::PlanState_Name(plan.state) + ": " +
             record.ShortDebugString());
      }
    }
  }

  void compare_tasks() {
    std::size_t count = 0;
    tables_.scan(table::task_status, "", [&](std::string_view at, std::string_view value) {
      const auto id = read_u64(at, 0);
      v1::TaskStatus status;
      status.ParseFromArray(value.data(), static_cast<int>(value.size()));
      const auto found = model_.tasks().find(id);
      if (found == model_.tasks().end()) {
        // Steps of a staged plan are not tasks yet.
        const auto plan = model_.plans().find(status.plan_id());
        if (plan == model_.plans().end() || !plan->second.is_staged)
          fail("task " + std::to_string(id) + " is too many");
        return true;
      }
      ++count;
      const auto& task = found->second;
      const bool is_held = status.state() == v1::TASK_STATE_LEASED || status.state() == v1::TASK_STATE_RUNNING;
      if (status.state() != task.state || status.reason() != task.reason || status.attempt() != task.attempt ||
          (is_held && status.worker_id() != task.worker) || status.due_unix_ms() != (has_due(task) ? task.due : 0)) {
        fail("task " + std::to_string(id) + " should be " + v1::TaskState_Name(task.state) + " " +
             v1::Reason_Name(task.reason) + " attempt " + std::to_string(task.attempt) + " worker " +
             std::to_string(task.worker) + " due " + std::to_string(task.due) + ", but is " +
             status.ShortDebugString());
      }
      if (has_new_keys(status) != task.run.has_new_keys || status.run().version() != task.run.version)
        fail("task " + std::to_string(id) + " has the wrong keys or version: " + status.ShortDebugString());
      if (status.has_kept_units() != task.has_kept_units ||
          status.journal().parking().count() != task.journal.bugs + task.journal.parked_tries ||
          is_parked_for(status, parking_status::CAUSE_STEP) != (task.journal.parked_tries != 0))
        fail("task " + std::to_string(id) + " has the wrong kept units or parking: " + status.ShortDebugString());
      for (const auto& [name, entry] : task.journal.entries) {
        if (about_ == subject::workflows && task.journal.parked_tries != 0 && entry.is_open() && entry.is_persistent)
          ++reached_[kind_of(name) == v1::JournalKey::KIND_CALL ? "failing child" : "failing step"];
      }
      if (const std::string wrong = compare_journal(tables_, id, status, task.journal); !wrong.empty())
        fail("task " + std::to_string(id) + " differs in " + wrong + "; its status is " + status.ShortDebugString());
      return true;
    });
    if (count != model_.tasks().size()) fail("tasks are missing");
  }

  static bool has_due(const model_task& task) {
    return task.state == v1::TASK_STATE_SCHEDULED || task.is_cancel_requested || task.reason == v1::REASON_TIMED_OUT;
  }

  void verify_invariants() {
    if (!problem_.empty()) return;
    const auto found = check(tables_);
    for (const auto& violation : found.violations()) fail("invariant: " + violation);
  }

  /// Each worker's is what the rows say, and whose has changed is named.
  void verify_capacities() {
    const auto& changed = machine_.changed_workers();
    auto capacities = count_capacities(tables_);
    for (const auto& [id, capacity] : capacities) {
      if (machine_.capacity_of({id}) != capacity) fail("the machine miscounts worker " + std::to_string(id));
      const bool is_named = std::find(changed.begin(), changed.end(), worker_id{id}) != changed.end();
      if (capacities_[id] != capacity && !is_named) fail("worker " + std::to_string(id) + " has changed unnoticed");
    }
    capacities_ = std::move(capacities);
  }

  void verify_replay() {
    memory_tables again;
    machine other{limits_};
    if (!other.load(again)) return fail("empty tables cannot be loaded");
    effects out;
    for (std::size_t i = 0; i < log_.size(); ++i) {
      out.clear();
      other.apply(log_[i], again, out);
      if (i % 7 != 3) continue;
      other.flush(again);
      machine reloaded{limits_};
      if (!reloaded.load(again)) return fail("the tables cannot be loaded");
      for (const auto& [id, capacity] : count_capacities(again)) {
        if (reloaded.capacity_of({id}) != capacity) fail("worker " + std::to_string(id) + " is miscounted when read");
      }
      other = std::move(reloaded);
    }
    other.flush(again);
    if (!(again == tables_)) fail("the same log gave other tables");
  }

  [[nodiscard]] std::string describe() const {
    std::ostringstream text;
    text << problem_ << (is_chunked_ ? " [in small steps]" : "") << "\nlog:\n";
    for (std::size_t i = 0; i < log_.size(); ++i) text << i << ": " << log_[i].ShortDebugString() << '\n';
    return text.str();
  }

  subject about_;
  bool has_journals_;
  random_source random_;
  bool is_chunked_;
  core_limits limits_;
  task_model model_;
  machine machine_;
  memory_tables tables_;
  message_checks messages_;
  case_counts& reached_;
  std::vector<v1::Command> log_;
  std::string problem_;
  std::map<std::uint64_t, worker_capacity> capacities_;  // after the last command
  std::uint32_t last_count_ = 0;
  bool is_draining_done_ = false;
};

// The sanitized build sets a smaller number: the same sequences, from the same seeds, only fewer.
#ifndef HIVE_PROPERTY_SEQUENCES_DEFAULT
#define HIVE_PROPERTY_SEQUENCES_DEFAULT 22'000
#endif

std::uint64_t setting(const char* name, std::uint64_t standard) {
  const char* text = std::getenv(name);
  return text == nullptr || *text == '\0' ? standard : std::strtoull(text, nullptr, 10);
}

case_counts run_sequences(std::uint64_t part, subject about = subject::tasks) {
  const std::uint64_t divisor = about == subject::tasks ? 1 : about == subject::messages ? 18 : 6;
  const auto count = setting("HIVE_PROPERTY_SEQUENCES", HIVE_PROPERTY_SEQUENCES_DEFAULT / divisor);
  const auto first = setting("HIVE_PROPERTY_SEED", 1 + part * 1'000'000'000);
  std::uint64_t commands = 0;
  case_counts reached;
  for (std::uint64_t seed = first; seed < first + count; ++seed) {
    sequence one{seed, about, reached};
    const auto problem = one.run();
    commands += one.commands();
    if (problem.empty()) continue;
    FAIL("HIVE_PROPERTY_SEED=" << seed << " HIVE_PROPERTY_SEQUENCES=1: " << problem);
  }
  SUCCEED(count << " sequences, " << commands << " commands");
  return reached;
}

}  // namespace

TEST_CASE("random commands do what the model says, part 1 of 4") { run_sequences(0); }
TEST_CASE("random commands do what the model says, part 2 of 4") { run_sequences(1); }
TEST_CASE("random commands do what the model says, part 3 of 4") { run_sequences(2); }
TEST_CASE("random commands do what the model says, part 4 of 4") { run_sequences(3); }
TEST_CASE("random commands about durable functions do what the model says") { run_sequences(4, subject::journals); }
TEST_CASE("random commands about parking and kept limits do what the model says") {
  case_counts reached = run_sequences(5, subject::workflows);
  if (setting("HIVE_PROPERTY_SEQUENCES", 0) != 0) return;
  CHECK(reached["failing step"] > 0);
  CHECK(reached["failing child"] > 0);
}
TEST_CASE("random commands about messages and streams do what the model says") {
  case_counts reached = run_sequences(6, subject::messages);
  const bool is_default_run = setting("HIVE_PROPERTY_SEQUENCES", 0) == 0 && setting("HIVE_PROPERTY_SEED", 0) == 0;
  // The rarest cases occur about once in a part, so further parts run until all have occurred.
  for (std::uint64_t part = 7; part < 10 && is_default_run && !missing_cases(reached).empty(); ++part) {
    for (const auto& [name, count] : run_sequences(part, subject::messages)) reached[name] += count;
  }
  for (const auto& [name, count] : reached) UNSCOPED_INFO(name << ": " << count);
  CHECK((is_default_run ? missing_cases(reached) : std::vector<std::string>{}) == std::vector<std::string>{});
}
