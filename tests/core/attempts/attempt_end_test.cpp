// What events and statuses say about an attempt's worker version and outcome.
#include <string>

#include <catch2/catch.hpp>

#include "core/records/event_row_format.hpp"
#include "core/records/event_rows.hpp"
#include "core/views/live_attempts.hpp"
#include "tests/core/machine/machine_fixture.hpp"

namespace hive::core {
namespace {

/// A task that is leased to a worker of version v1.
struct attempt_end_fixture : machine_fixture {
  attempt_end_fixture() {
    worker = worker_of("v1");
    task = created();
    REQUIRE(leased(worker).size() == 1);
  }

  v1::Worker worker_of(const std::string& version) {
    v1::WorkerSpec wanted = worker_spec("worker" + version);
    wanted.set_journal_level(23);
    wanted.set_version(version);
    return register_worker(wanted).worker();
  }

  void run_for_70_ms() {
    REQUIRE(is_ok(start(worker, task).status()));
    now += 70;
  }

  /// The stored events that end an attempt.
  std::string endings() {
    rules.flush(tables);
    std::string text;
    scan_events(tables, 0, [&](const v1::Event& event) {
      const v1::TaskEvent& one = event.task();
      if (!one.has_ran_ms()) return true;
      text += one.name() + " " + one.worker_version() + " " + std::to_string(one.ran_ms());
      text += one.is_attempt_failed() ? " failed;" : ";";
      return true;
    });
    return text;
  }

  v1::Worker worker;
  std::uint64_t task = 0;
};

TEST_CASE_METHOD(attempt_end_fixture, "one event has the version, run time and outcome of an attempt") {
  CHECK(out.events.back().task().worker_version() == "v1");
  run_for_70_ms();
  SECTION("a result") {
    complete(worker, task);
    CHECK(endings() == "task.completed v1 70;");
  }
  SECTION("an error, and a cancel during the backoff") {
    fail(worker, task, 1, true);
    cancel(task);
    CHECK(endings() == "task.retry_scheduled v1 70 failed;");
  }
  SECTION("a final error, and a retry by hand") {
    fail(worker, task, 1, false);
    retry(task);
    CHECK(endings() == "task.failed v1 70 failed;");
  }
  SECTION("a lost worker") {
    end_worker(worker, true);
    CHECK(endings() == "task.queued v1 70 failed;");
  }
  SECTION("a cancel") {
    cancel(task);
    confirm_cancel(worker, task);
    CHECK(endings() == "task.canceled v1 70;");
  }
  SECTION("a worker that gives the task back") {
    confirm_cancel(worker, task);
    CHECK(endings() == "task.returned v1 70;");
  }
}

TEST_CASE_METHOD(attempt_end_fixture, "an attempt that no worker has started has no outcome") {
  end_worker(worker, true);
  REQUIRE(is_ok(update(task, v1::TASK_STATE_RUNNING).status()));
  REQUIRE(is_ok(update(task, v1::TASK_STATE_COMPLETED).status()));
  CHECK(endings().empty());
  CHECK(status(task).worker_version().empty());
}

TEST_CASE_METHOD(attempt_end_fixture, "each attempt keeps the version of its own worker") {
  const std::string next = GENERATE("v2", "");
  end_worker(worker, true);
  CHECK(status(task).worker_version() == "v1");
  REQUIRE(leased(worker_of(next)).size() == 1);
  CHECK(status(task).worker_version() == next);
  CHECK(status(task).past_attempts(0).worker_version() == "v1");
}

TEST_CASE("events that differ in their run time share a pattern") {
  const auto pattern_of = [](std::int64_t ran_ms) {
    v1::Event event;
    event.mutable_task()->set_wait_ms(ran_ms);
    event.mutable_task()->set_ran_ms(ran_ms);
    split_event split;
    split.assign(event);
    CHECK(event.task().ran_ms() == ran_ms);
    return split.pattern;
  };
  CHECK(pattern_of(3) == pattern_of(9'000));
}

TEST_CASE_METHOD(attempt_end_fixture, "a task counts as retrying until its backoff ends") {
  fail(worker, task, 1, true);
  rules.flush(tables);
  CHECK(count_retrying_tasks(tables).at("analysis") == 1);
  cancel(task);
  rules.flush(tables);
  CHECK(count_retrying_tasks(tables).empty());
}

TEST_CASE_METHOD(attempt_end_fixture, "the starts of running attempts are read from the newest workers first") {
  CHECK(read_attempt_starts(tables).by_type.empty());
  run_for_70_ms();
  const v1::Worker newer = worker_of("v2");
  const std::uint64_t second = created();
  REQUIRE(leased(newer).size() == 1);
  REQUIRE(is_ok(start(newer, second).status()));
  CHECK(read_attempt_starts(tables).by_type.at("analysis") == std::vector{now, now - 70});
  CHECK(read_attempt_starts(tables, 1).by_type.at("analysis") == std::vector{now});
}

TEST_CASE_METHOD(attempt_end_fixture, "a type has timeouts only if each running attempt has a run or total timeout") {
  const auto run = [&](const char* type, bool limits_run) {
    v1::TaskSpec timed = spec(type);
    timed.mutable_timeouts()->set_queue_ms(60'000);
    timed.mutable_timeouts()->set_run_ms(limits_run ? 60'000 : 0);
    const std::uint64_t id = created(timed);
    REQUIRE(leased(worker).size() == 1);
    REQUIRE(is_ok(start(worker, id).status()));
  };
  run("timed", true);
  run("mixed", true);
  run("mixed", false);
  CHECK(read_attempt_starts(tables).with_timeouts == std::set<std::string>{"timed"});
}

}  // namespace
}  // namespace hive::core
