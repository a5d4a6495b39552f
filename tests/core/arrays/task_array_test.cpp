// Arrays without a plan: what they cost while they wait, and whatever is done to them and their items.
#include <cstdlib>
#include <random>

#include <catch2/catch.hpp>

#include "core/checker/check.hpp"
#include "core/machine/commands.hpp"
#include "core/queries/queries.hpp"
#include "tests/core/machine/machine_fixture.hpp"
#include "tests/core/machine/old_rows.hpp"

using namespace hive;
using namespace hive::core;

namespace {

v1::TaskSpec array_of(std::int64_t count) {
  v1::TaskSpec spec = machine_fixture::spec();
  spec.mutable_retry()->set_max_attempts(2);
  spec.mutable_fan_out()->set_range_first(1);
  spec.mutable_fan_out()->set_range_last(count);
  return spec;
}

v1::ItemCounts items_of(const machine_fixture& hive, std::uint64_t array) {
  const auto task = get_task(hive.tables, task_id{array}, false, false);
  REQUIRE(task);
  return task->items();
}

void expect_consistent(machine_fixture& hive) {
  hive.rules.flush(hive.tables);
  const auto found = check(hive.tables);
  for (const auto& violation : found.violations()) FAIL_CHECK(violation);
}

/// Does anything at all to arrays, their items and their workers, with short sweeps. The same seed does the same.
class array_storm {
 public:
  explicit array_storm(std::uint64_t seed) : random_(seed), hive_(limits(random_)) { worker_ = hive_.registered(); }

  void run(int commands) {
    for (int i = 0; i < commands; ++i) {
      act();
      expect_consistent(hive_);
    }
    finish();
  }

 private:
  static core_limits limits(std::mt19937_64& random) {
    core_limits made;
    made.sweep_steps_max = static_cast<std::uint32_t>(1 + random() % 4);
    made.purge_batch_max = static_cast<std::uint32_t>(1 + random() % 4);
    return made;
  }
  std::uint64_t below(std::uint64_t bound) { return random_() % bound; }

  void create() {
    v1::TaskSpec spec = array_of(static_cast<std::int64_t>(1 + below(8)));
    v1::FanOut& items = *spec.mutable_fan_out();
    if (below(2) == 0) items.set_max_parallel(static_cast<std::uint32_t>(1 + below(3)));
    if (below(2) == 0) items.set_max_failures(static_cast<std::uint32_t>(below(4)));
    if (below(5) == 0) spec.set_delay_ms(static_cast<std::int64_t>(1 + below(3'000)));
    if (below(5) == 0) spec.mutable_timeouts()->set_total_ms(static_cast<std::int64_t>(1 + below(20'000)));
    if (below(5) == 0) spec.mutable_timeouts()->set_run_ms(static_cast<std::int64_t>(1 + below(5'000)));
    tasks_.push_back(hive_.created(spec));
  }

  void report(std::uint64_t task) {
    const v1::TaskStatus status = hive_.status(task);
    if (status.worker_id() != worker_.id() || status.state() >= v1::TASK_STATE_COMPLETED) return;
    v1::TaskReport said = machine_fixture::report(task, status.attempt());
    switch (below(6)) {
      case 0:
        said.mutable_started();
        break;
      case 1:
        said.mutable_failed()->set_is_retryable(below(2) == 0);
        break;
      case 2:
        said.mutable_canceled();
        break;
      case 3:
        said.mutable_returned()->set_is_untouched(below(2) == 0);
        break;
      default:
        said.mutable_completed()->set_result("r");
        break;
    }
    hive_.say(worker_, said);
  }

  void move(std::uint64_t task) {
    v1::Command command;
    v1::MoveTask& wanted = *command.mutable_move_task();
    wanted.set_task_id(task);
    wanted.set_priority(static_cast<std::int32_t>(below(3)));
    if (below(2) == 0) wanted.set_queue(below(2) == 0 ? "night" : "default");
    hive_.apply(std::move(command));
  }

  void lose_worker() {
    hive_.end_worker(worker_, below(2) == 0);
    worker_ = hive_.registered();
  }

  void lease(std::uint32_t slots) {
    for (const std::uint64_t id : hive_.leased(worker_, slots)) {
      if (std::find(tasks_.begin(), tasks_.end(), id) == tasks_.end()) tasks_.push_back(id);
    }
  }

  void act() {
    std::erase_if(tasks_, [this](std::uint64_t id) { return !hive_.has_task(id); });
    if (tasks_.empty() || below(12) == 0) return create();
    const std::uint64_t task = tasks_[below(tasks_.size())];
    constexpr std::array<v1::TaskState, 5> states{v1::TASK_STATE_RUNNING, v1::TASK_STATE_COMPLETED,
                                                  v1::TASK_STATE_FAILED, v1::TASK_STATE_CANCELED,
                                                  v1::TASK_STATE_QUEUED};
    switch (below(13)) {
      case 0:
        if (below(2) == 0) hive_.cancel(task);
        return;
      case 1:
        hive_.retry(task);
        return;
      case 2:
        if (below(3) == 0) hive_.purge(task);
        return;
      case 3:
        if (below(2) == 0) lose_worker();
        return;
      case 4:
        hive_.update(task, states[below(states.size())]);
        return;
      case 10:
        return move(task);
      case 5:
        hive_.now += static_cast<std::int64_t>(below(2'000));
        return;
      case 6:
      case 7:
        hive_.tick();
        return;
      case 8:
      case 9:
        return lease(static_cast<std::uint32_t>(1 + below(4)));
      default:
        return report(task);
    }
  }

  /// Everything can be brought to its end, and be purged.
  void finish() {
    for (int round = 0; round < 100; ++round) {
      hive_.now += 10'000;
      for (int i = 0; i < 20; ++i) hive_.tick();
      lease(4);
      for (const std::uint64_t task : std::vector{tasks_}) {
        if (!hive_.has_task(task) || hive_.status(task).state() >= v1::TASK_STATE_COMPLETED) continue;
        const v1::TaskStatus status = hive_.status(task);
        if (status.worker_id() == worker_.id()) hive_.complete(worker_, task, status.attempt());
        if (status.worker_id() == 0 && status.state() == v1::TASK_STATE_RUNNING) {
          hive_.update(task, v1::TASK_STATE_COMPLETED);
        }
      }
      expect_consistent(hive_);
    }
    for (const std::uint64_t task : std::vector{tasks_}) {
      if (!hive_.has_task(task)) continue;
      INFO("task " << task);
      CHECK(hive_.status(task).state() >= v1::TASK_STATE_COMPLETED);
      hive_.purge(task);
    }
    for (int i = 0; i < 200; ++i) hive_.tick();
    for (const auto where :
         {table::task_status, table::task_spec, table::array, table::array_item, table::array_value}) {
      CHECK(hive_.tables.size(where) == 0);
    }
  }

  std::mt19937_64 random_;
  machine_fixture hive_;
  v1::Worker worker_;
  std::vector<std::uint64_t> tasks_;  // arrays and items
};

}  // namespace

TEST_CASE("whatever is done to arrays, the tables stay consistent and they can be brought to their end") {
  // HIVE_ARRAY_STORMS and HIVE_ARRAY_SEED: more of it, or one that failed.
  const char* const count_text = std::getenv("HIVE_ARRAY_STORMS");
  const char* const seed_text = std::getenv("HIVE_ARRAY_SEED");
  const std::uint64_t count = count_text == nullptr ? 100 : std::strtoull(count_text, nullptr, 10);
  const std::uint64_t first = seed_text == nullptr ? 1 : std::strtoull(seed_text, nullptr, 10);
  for (std::uint64_t seed = first; seed < first + count; ++seed) {
    INFO("seed " << seed);
    array_storm storm{seed};
    REQUIRE_NOTHROW(storm.run(150));
  }
}

TEST_CASE("a million items cost no rows while they wait, and are purged in bounds") {
  machine_fixture hive;
  const std::uint64_t array = hive.created(array_of(1'000'000));
  CHECK(hive.status(array).state() == v1::TASK_STATE_RUNNING);
  std::uint64_t rows = 0;
  for (std::size_t i = 0; i < table_count; ++i) rows += hive.tables.size(static_cast<table>(i));
  CHECK(rows < 20);
  CHECK(hive.rules.startable() == 1'000'000);
  CHECK(items_of(hive, array).waiting() == 1'000'000);

  const v1::Worker worker = hive.registered();
  const auto items = hive.leased(worker, 4);
  REQUIRE(items.size() == 4);
  CHECK(hive.out.assignments[3].message.item() == "4");
  CHECK(hive.out.assignments[3].message.item_count() == 1'000'000);
  CHECK(!hive.out.assignments[3].message.spec().has_fan_out());
  CHECK(hive.rules.startable() == 999'996);
  for (const std::uint64_t item : items) hive.complete(worker, item);
  CHECK(items_of(hive, array).completed() == 4);
  CHECK(is_ok(hive.cancel(array).status()));
  CHECK(hive.status(array).state() == v1::TASK_STATE_CANCELED);
  CHECK(hive.rules.startable() == 0);
  CHECK(is_ok(hive.purge(array).status()));
  hive.tick();
  CHECK(hive.tables.size(table::task_status) == 0);
  expect_consistent(hive);
}

TEST_CASE("combinations that would take more room than their values are refused") {
  machine_fixture hive;
  v1::TaskSpec spec = machine_fixture::spec();
  auto& text = *spec.mutable_fan_out()->add_axes();
  text.set_name("text");
  text.set_values("[\"" + std::string(500'000, 'x') + "\"]");
  auto& number = *spec.mutable_fan_out()->add_axes();
  number.set_name("number");
  std::string numbers = "[0";
  for (int i = 1; i < 10'000; ++i) numbers += "," + std::to_string(i);
  number.set_values(numbers + "]");
  const auto refused = hive.create(spec);
  CHECK(refused.status().code() == v1::ERROR_CODE_RESOURCE_EXHAUSTED);
  CHECK(hive.tables.size(table::array) == 0);
}

TEST_CASE("a task that was stored with items before arrays came is one without them") {
  machine_fixture hive;
  const std::uint64_t task = hive.created();
  test::rewrite_row<v1::TaskSpec>(hive.tables, table::task_spec, task,
                                  [](v1::TaskSpec& spec) { *spec.mutable_fan_out() = array_of(3).fan_out(); });
  CHECK(hive.leased(hive.registered(), 4) == std::vector{task});
  expect_consistent(hive);
}

TEST_CASE("an array that runs can be moved: what has not started, or comes back, starts elsewhere") {
  machine_fixture hive;
  const auto worker = hive.registered();
  auto spec = array_of(5);
  spec.set_priority(5);
  const auto array = hive.created(spec);
  const auto other = hive.created();
  const auto items = hive.leased(worker, 2);
  REQUIRE(items.size() == 2);
  const auto moved = [&](const std::function<void(v1::MoveTask&)>& change) {
    v1::Command command;
    command.mutable_move_task()->set_task_id(array);
    change(*command.mutable_move_task());
    return hive.apply(std::move(command));
  };
  REQUIRE(is_ok(moved([](v1::MoveTask& to) {
                  to.set_priority(-5);
                  to.set_queue("night");
                }).status()));
  CHECK(to_error(moved([](v1::MoveTask& to) { to.set_delay_ms(5); }).status()).code == errc::failed_precondition);
  REQUIRE(is_ok(hive.fail(worker, items[0], 1, true).status()));
  expect_consistent(hive);
  CHECK(hive.leased(worker, 1) == std::vector<std::uint64_t>{other});
  for (int i = 0; i < 100; ++i) {
    hive.now += 1'000;
    hive.tick();
  }
  CHECK(hive.status(items[0]).priority() == -5);
  CHECK(hive.leased(worker, 10).size() == 4);
  for (const auto& made : hive.out.assignments) CHECK(made.message.spec().queue() == "night");
  expect_consistent(hive);
  CHECK(to_error(moved([](v1::MoveTask& to) { to.set_priority(1); }).status()).code == errc::failed_precondition);
}
