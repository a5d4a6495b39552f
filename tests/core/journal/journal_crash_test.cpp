// Functions that use every feature run against the rules, with a crash at every point, and under random interference.
#include <catch2/catch.hpp>
#include <cstdlib>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "tests/core/journal/handles_fixture.hpp"
#include "tests/core/model/random_source.hpp"

namespace hive::core {
namespace {

enum class crash_kind : std::uint8_t { worker_before_report, worker_after_report, answer_lost, node_restarts };

/// A minimal function runtime. A task of type "parent" does a step, a sleep, a signal, an approval, a call and another
/// step; one of type "child" does two steps. Each returns the values that it has received.
struct function_world : handles_fixture {
  struct attempt_over {};

  function_world() {
    v1::WorkerSpec made = worker.spec();
    test::add_workflow(made, "child");
    replace_worker(made);
  }

  /// Every report is a point at which the crash can happen.
  v1::Outcome report_with_crash(std::uint64_t id, v1::TaskReport what) {
    what.set_attempt(task(id).attempt());
    if (points++ != crash_point) return sent(id, what);
    if (crash == crash_kind::node_restarts) REQUIRE(rules.load(tables));
    if (crash != crash_kind::worker_before_report) {
      v1::Outcome first = sent(id, what);
      if (crash == crash_kind::node_restarts) return first;
      if (crash == crash_kind::answer_lost) return send(id, what);
    }
    lose_worker();
    CHECK((what.has_completed() || code_of(send(id, what)) == errc::failed_precondition));
    throw attempt_over{};
  }

  std::string await(const v1::TaskAssignment& given, const v1::JournalKey& name) {
    for (const v1::JournalEntry& entry : given.journal().entries()) {
      if (is_closed(entry) && describe_key(entry.key()) == describe_key(name)) return entry.value().substr(0, 16);
    }
    const std::uint64_t id = given.task_id();
    if (name.kind() == v1::JournalKey::KIND_STEP) {
      const std::string step = given.spec().type() + " " + counted_name(name);
      CHECK_FALSE(returned.contains(step));
      std::string value = report_with_crash(id, step_report(id, name, counted_name(name))).journal().entry().value();
      returned.insert(step);
      return value;
    }
    v1::TaskReport opening = record_of(id, name);
    if (name.kind() == v1::JournalKey::KIND_CALL) {
      opening.mutable_record()->mutable_call()->mutable_task()->set_type(name.name());
    } else {
      opening.mutable_record()->mutable_wait()->set_duration_ms(name.kind() == v1::JournalKey::KIND_SLEEP ? 500 : 0);
    }
    if (name.kind() != v1::JournalKey::KIND_SIGNAL) report_with_crash(id, opening);
    report_with_crash(id, suspension({name}));
    throw attempt_over{};
  }

  void execute(const v1::TaskAssignment& given) {
    const std::vector<v1::JournalKey> program =
        given.spec().type() == "child" ? std::vector{step_named("x"), step_named("x", 2)}
                                       : std::vector{step_named("a"),        sleep_named("nap"),  signal_named("go"),
                                                     approval_named("ship"), call_named("child"), step_named("a", 2)};
    v1::TaskReport last;
    for (const v1::JournalKey& name : program) *last.mutable_completed()->mutable_result() += await(given, name) + ",";
    report_with_crash(given.task_id(), last);
  }

  /// Returns the parent's result.
  std::string run_to_end() {
    const auto id = create_task("parent", of_type("parent"));
    for (int round = 0; task(id).state() != v1::TASK_STATE_COMPLETED; ++round) {
      REQUIRE(round < 50);
      if (round == 3) signal(id, "go", "7");
      approve(id, "ship");
      pass(300);
      lease(1);
      if (out.assignments.empty()) continue;
      const v1::TaskAssignment given = out.assignments.front().message;
      try {
        execute(given);
      } catch (const attempt_over&) {
        continue;
      }
    }
    CHECK(tables.size(table::task_status) == 2);
    return get_task(tables.inner, task_id{id}, false, true)->result().payload();
  }

  crash_kind crash = crash_kind::answer_lost;
  int crash_point = -1;
  int points = 0;
  std::set<std::string> returned;  // the outside record: steps whose value the function has received
};

/// A workflow that is canceled while it waits. It then shields a child, signals it twice, withdraws a sleep, and runs a
/// shielded step. The child returns the signals that it has received.
struct cleanup_world : function_world {
  /// Every replay sends every record again, which must change nothing.
  void clean_up(const v1::TaskAssignment& given) {
    const std::uint64_t id = given.task_id();
    const auto record = [&](v1::TaskReport what) { return report_with_crash(id, std::move(what)).journal().entry(); };
    await(given, signal_named("never"));
    record(shielded(call_report(id, of_type("child"))));
    record(shielded(wait_report(id, sleep_named("limit"), hour_ms)));
    record(shielded(send_report(id, step_named("go"), "go", "1")));
    record(shielded(send_report(id, step_named("go", 2), "go", "2")));
    if (!is_closed(record(shielded(call_report(id, of_type("child")))))) {
      report_with_crash(id, suspension({call_named("child"), sleep_named("limit")}));
      throw attempt_over{};
    }
    record(withdrawal(id, sleep_named("limit")));
    if (!is_closed(record(shielded(open_report(id, "refund"))))) await(given, step_named("refund"));
    record(open_report(id, "unshielded"));
  }

  void execute_cleanup(const v1::TaskAssignment& given) {
    v1::TaskReport last;
    std::string& value = *last.mutable_completed()->mutable_result();
    if (given.spec().type() == "function") {
      clean_up(given);
    } else {
      for (std::uint32_t count = 1; count <= 2; ++count) value += await(given, signal_named("go", count));
      CHECK(entries(given.task_id()).size() == 2);
    }
    report_with_crash(given.task_id(), last);
  }

  /// Returns the workflow's journal.
  entry_texts run_cleanup() {
    const auto id = create_task("flow", of_type("function"));
    for (int round = 0; task(id).state() != v1::TASK_STATE_CANCELED; ++round) {
      REQUIRE(round < 50);
      if (is_suspended(id)) cancel_task(id);
      pass(300);
      lease(1);
      if (out.assignments.empty()) continue;
      const v1::TaskAssignment given = out.assignments.front().message;
      try {
        execute_cleanup(given);
      } catch (const attempt_over&) {
        continue;
      }
    }
    CHECK(tables.size(table::task_status) == 2);
    return texts(id);
  }
};

/// Sends random reports and commands, and compares with what a client could know.
struct random_journals : handles_fixture {
  random_journals(std::uint64_t seed, bool is_plain) : random(seed) {
    if (is_plain) use_plain_runs();
    v1::PlanDocument made = document({{"a"}, {"b"}, {"c"}, {"d", {"a"}}});
    made.set_max_parallel(static_cast<std::uint32_t>(random.below(3)));
    fan_out(*made.mutable_steps(2)->mutable_task(), 3, 1);
    made.mutable_steps(2)->mutable_task()->mutable_fan_out()->set_max_parallel(
        static_cast<std::uint32_t>(random.below(3)));
    if (random.is_one_in(2)) set_batch(1);
    if (random.is_one_in(2)) {  // wakings then get signatures of their own
      v1::Command queue;
      queue.mutable_set_queue()->mutable_queue()->set_name("default");
      queue.mutable_set_queue()->mutable_queue()->mutable_rate()->set_count(3);
      queue.mutable_set_queue()->mutable_queue()->mutable_rate()->set_per_ms(1000);
      applied(queue);
    }
    create(made);
    create_task("one", of_type("function"));
  }

  v1::JournalKey any_key(v1::JournalKey::Kind kind) {
    return make_journal_key(kind, "n", 1 + static_cast<std::uint32_t>(random.below(3)));
  }

  void suspend_randomly(std::uint64_t id) {
    waiting asked{{}, random.is_one_in(2), task(id).attempt()};
    if (random.is_one_in(2)) asked.keys.push_back(any_key(v1::JournalKey::KIND_SIGNAL));
    for (const v1::JournalEntry& entry : entries(id)) {
      if (random.is_one_in(is_closed(entry) ? 10 : 2)) asked.keys.push_back(entry.key());
    }
    v1::TaskReport made = suspension(asked.keys, asked.needs_all);
    for (const v1::JournalKey& one : asked.keys) {
      if (one.kind() == v1::JournalKey::KIND_SIGNAL && random.is_one_in(2))
        *made.mutable_suspended()->add_shielded_signals() = one;
    }
    if (is_ok(send(id, made).status())) waits[id] = asked;
  }

  /// Shields a record, or replaces it with one that opens, withdraws or signals. A failure may reject a signal.
  void add_handles(v1::TaskReport& made) {
    if (made.has_failed()) *made.mutable_journal()->mutable_rejected_signal() = any_key(v1::JournalKey::KIND_SIGNAL);
    if (!made.has_record()) return;
    v1::JournalRecord& record = *made.mutable_record();
    record.set_is_shielded(random.is_one_in(3));
    if (record.has_call() && random.is_one_in(3)) record.mutable_call()->mutable_task()->set_type("function");
    if (random.is_one_in(5)) {
      record.mutable_withdraw();
    } else if (record.has_step() && random.is_one_in(2)) {
      *record.mutable_send()->mutable_call() = any_key(v1::JournalKey::KIND_CALL);
      record.mutable_send()->set_signal("n");
    } else if (record.has_step() && random.is_one_in(2)) {
      record.mutable_open();
    }
  }

  void act_as_worker(std::uint64_t id) {
    const std::uint64_t choice = random.below(20);
    v1::TaskReport made;
    if (choice < 4) {
      made = step_report(id, any_key(v1::JournalKey::KIND_STEP), "1",
                         static_cast<v1::JournalEntry::Outcome>(1 + random.below(4)));
      made.mutable_record()->mutable_step()->set_is_retryable(true);
      made.mutable_record()->mutable_step()->set_try_number(static_cast<std::uint32_t>(random.below(4)));
    } else if (choice < 7) {
      made = record_of(id, any_key(choice == 4 ? v1::JournalKey::KIND_APPROVAL : v1::JournalKey::KIND_SLEEP));
      made.mutable_record()->mutable_wait()->set_duration_ms(static_cast<std::int64_t>(random.below(3) * 1000));
    } else if (choice < 10) {
      made = record_of(id, any_key(v1::JournalKey::KIND_CALL));
      auto& called = *made.mutable_record()->mutable_call();
      called.mutable_task()->set_type("child");
      called.set_is_detached(random.is_one_in(5));
      if (random.is_one_in(5)) fan_out(*called.mutable_task(), 2, 0);
      if (random.is_one_in(5)) called.mutable_task()->mutable_timeouts()->set_total_ms(2000);
    } else if (choice < 16) {
      return suspend_randomly(id);
    } else if (choice == 16) {
      made.mutable_restarted();
    } else if (choice == 17) {
      made.mutable_failed()->set_is_retryable(random.is_one_in(2));
    } else if (choice == 18) {
      made.mutable_canceled();
    } else {
      made.mutable_completed();
    }
    if (random.is_one_in(4)) *made.mutable_journal()->add_taken_signals() = any_key(v1::JournalKey::KIND_SIGNAL);
    add_handles(made);
    expect_no_bug(send(id, made));
  }

  v1::Outcome act_as_client(std::uint64_t id) {
    const std::uint64_t choice = random.below(16);
    if (choice < 2) return apply(signal_command(id, "n", "1", std::to_string(random.below(9))));
    if (choice < 4) return signal(id, "n");
    if (choice < 6) return approve(id, "");
    if (choice < 9) return cancel_task(id, 0, choice == 8);
    if (choice < 12) return retry_task(id);
    if (choice == 12) return purge_task(id);
    if (choice == 13) return apply(rerun_command(id, "step:n"));
    if (choice == 14) return control(static_cast<v1::ControlPlan::Action>(1 + random.below(5)));
    v1::Command command;
    command.mutable_update_task_status()->set_task_id(id);
    command.mutable_update_task_status()->set_force(true);
    command.mutable_update_task_status()->set_state(random.is_one_in(2) ? v1::TASK_STATE_QUEUED
                                                                        : v1::TASK_STATE_FAILED);
    return apply(command);
  }

  static void expect_no_bug(const v1::Outcome& outcome) {
    INFO(outcome.status().message());
    REQUIRE(code_of(outcome) != errc::internal);
  }

  /// A completed entry never changes, unless it is a rejected signal or a retry drops it with its call. A task is
  /// suspended only while what it asked for has not happened.
  void compare(std::uint64_t id, const v1::TaskStatus& status) {
    std::set<std::string> ready;
    for (v1::JournalEntry& entry : entries(id)) {
      const std::string name = describe_key(entry.key());
      if (is_closed(entry) || (entry.key().kind() == v1::JournalKey::KIND_STEP && entry.due_unix_ms() == 0))
        ready.insert(name);
      if (entry.outcome() != v1::JournalEntry::OUTCOME_COMPLETED || entry.has_about_call()) continue;
      entry.clear_is_rejected();
      const std::string place = std::to_string(id) + " " + std::to_string(status.journal().generation()) + " " + name;
      REQUIRE(completed.emplace(place, entry.SerializeAsString()).first->second == entry.SerializeAsString());
    }
    const waiting& asked = waits[id];
    if (asked.attempt != status.attempt() || asked.keys.empty()) return;
    const auto is_ready = [&](const v1::JournalKey& one) { return ready.contains(describe_key(one)); };
    const bool may_go = asked.needs_all ? std::all_of(asked.keys.begin(), asked.keys.end(), is_ready)
                                        : std::any_of(asked.keys.begin(), asked.keys.end(), is_ready);
    if (status.reason() == v1::REASON_SUSPENDED) REQUIRE_FALSE(may_go);
    if (status.reason() == v1::REASON_RESUMED && !status.journal().has_stop()) REQUIRE(may_go);
  }

  void act() {
    std::vector<std::uint64_t> all;
    std::vector<std::uint64_t> held;
    const auto listed = list_tasks(tables.inner, {}, now);
    for (const v1::Task& one : listed->tasks()) {
      compare(one.id(), one.status());
      all.push_back(one.id());
      if (one.status().worker_id() != 0 && one.status().finished_unix_ms() == 0) held.push_back(one.id());
    }
    const std::uint64_t choice = random.below(40);
    if (choice < 20 && !held.empty()) return act_as_worker(held[random.below(held.size())]);
    if (choice < 28) {
      lease(2);
    } else if (choice < 35 && !all.empty()) {
      expect_no_bug(act_as_client(all[random.below(all.size())]));
    } else if (choice == 35) {
      tick();
    } else if (choice < 38) {
      pass(random.is_one_in(10) ? 300'000 : 700);
    } else if (choice == 38) {
      lose_worker();
    } else {
      REQUIRE(rules.load(tables));
    }
  }

  struct waiting {
    std::vector<v1::JournalKey> keys;
    bool needs_all = false;
    std::uint32_t attempt = 0;
  };
  test::random_source random;
  std::map<std::uint64_t, waiting> waits;
  std::map<std::string, std::string> completed;
};

std::uint64_t journal_setting(const char* name, std::uint64_t standard) {
  const char* const text = std::getenv(name);  // NOLINT(concurrency-mt-unsafe): the tests have one thread
  return text != nullptr ? std::stoull(text) : standard;
}

}  // namespace

TEST_CASE("after a crash at any point no step that has returned runs again, and the result is the same") {
  function_world straight;
  const std::string expected = straight.run_to_end();
  REQUIRE(expected == R"(a,,7,{"approved":true,x,x#2,,a#2,)");
  for (const crash_kind kind : {crash_kind::worker_before_report, crash_kind::worker_after_report,
                                crash_kind::answer_lost, crash_kind::node_restarts}) {
    for (int point = 0; point < straight.points; ++point) {
      CAPTURE(kind, point);
      function_world world;
      world.crash = kind;
      world.crash_point = point;
      CHECK(world.run_to_end() == expected);
    }
  }
}

TEST_CASE("after a crash at any point a shielded cleanup ends, and its child gets each signal once") {
  cleanup_world straight;
  const entry_texts expected = straight.run_cleanup();
  const std::string child = cleanup_world::id_json(straight.ids.at("flow") + 1);
  REQUIRE(expected == entry_texts{"signal never canceled", "step go=" + child, "step go#2=" + child, "call child=12",
                                  "sleep limit withdrawn", "step refund=refund", "step unshielded canceled"});
  for (const crash_kind kind : {crash_kind::worker_before_report, crash_kind::worker_after_report,
                                crash_kind::answer_lost, crash_kind::node_restarts}) {
    for (int point = 0; point < straight.points; ++point) {
      CAPTURE(kind, point);
      cleanup_world world;
      world.crash = kind;
      world.crash_point = point;
      CHECK(world.run_cleanup() == expected);
    }
  }
}

TEST_CASE("random reports and commands keep journals consistent, and lose no waking") {
  const bool is_plain = GENERATE(false, true);
  const std::uint64_t first = journal_setting("HIVE_PROPERTY_SEED", 1);
  for (std::uint64_t seed = first; seed < first + journal_setting("HIVE_PROPERTY_SEQUENCES", 4); ++seed) {
    random_journals world{seed, is_plain};
    for (int action = 0; action < 200; ++action) {
      CAPTURE(is_plain, seed, action);
      world.act();
      REQUIRE(world.tables.size(table::failed_timer) == 0);
    }
  }
}

}  // namespace hive::core
