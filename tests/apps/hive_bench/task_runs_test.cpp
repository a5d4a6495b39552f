#include "apps/hive-bench/task_runs.hpp"

#include <catch2/catch.hpp>

#include "tests/integration/support/node_fixture.hpp"

using namespace hive::bench;

namespace {

/// Three tasks that started after 1, 2 and 3 ms. The second has failed, and has not been retried yet.
task_runs three_task_runs() {
  task_runs runs;
  runs.add(2, 3'000'000, true);
  runs.add(0, 1'000'000, true);
  runs.add(1, 2'000'000, false);
  return runs;
}

}  // namespace

TEST_CASE("a run is right only if each task has succeeded exactly once") {
  using Catch::Contains;
  auto runs = three_task_runs();
  CHECK_THROWS_WITH(runs.check_each_succeeded_once(3), Contains("LOST: task 2 of 3"));
  runs.add(1, 0, true);
  CHECK_NOTHROW(runs.check_each_succeeded_once(3));
  CHECK_THROWS_WITH(runs.check_each_succeeded_once(4), Contains("LOST: task 4 of 4"));
  CHECK_THROWS_WITH(runs.check_each_succeeded_once(2), Contains("WRONG: task 3 of 2"));
  runs.add(0, 0, true);
  CHECK_THROWS_WITH(runs.check_each_succeeded_once(3), Contains("DOUBLED: task 1 of 3"));
}

TEST_CASE("the latency of a task is that of its first attempt, also after a handover") {
  auto saved = three_task_runs();
  saved.add(1, 900'000'000, true);
  saved.add(4, 1'000'000'000'000, true);
  const hive::test::temporary_folder folder;
  saved.save(folder.path() / "runs");
  const auto runs = task_runs::load(folder.path() / "runs");
  CHECK(runs.retried_count() == 1);
  CHECK(runs.latencies(0, 100).count() == 4);
  CHECK(runs.latencies(1, 3).min_ns() == 2'000'000);
  CHECK(runs.latencies(1, 3).max_ns() == 3'000'000);
  CHECK(runs.latencies(4, 5).max_ns() == 268'435'455'000);
}
