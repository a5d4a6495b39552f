#pragma once

#include <algorithm>
#include <array>
#include <cstdlib>

#include "tests/integration/support/ask_hivectl.hpp"

namespace hive::test {

/// Runs all tasks of the node in one slot. Checks that those created after the first `light_count` get `weight` times
/// as much of its time while both groups wait. It compares times, because any task can take longer on a busy machine.
inline void check_slot_shares(const node& server, std::size_t light_count, std::int64_t weight) {
  const auto connection = server.connect();
  const auto queued = connection->get_queued_tasks().value();
  std::vector<v1::Task> tasks;
  // A prefetched task would be chosen before the time of the running one is known.
  const auto worker = server.start_process_worker("w", 1, {}, {"--prefetch-max", "0"});
  for (const auto& task : queued.tasks())
    tasks.push_back(connection->wait_task(task_id{task.id()}, std::chrono::seconds{60}).value());
  std::ranges::sort(tasks, {}, &v1::Task::id);
  const std::uint64_t first_heavy = tasks.at(light_count).id();
  std::ranges::sort(tasks, {}, [](const v1::Task& task) { return task.status().leased_unix_ms(); });

  std::array waiting{light_count, tasks.size() - light_count};
  std::array<std::int64_t, 2> used_ms{};
  std::int64_t longest_ms = 0;
  for (const auto& task : tasks) {
    REQUIRE(task.status().state() == v1::TASK_STATE_COMPLETED);
    const std::size_t group = task.id() < first_heavy ? 0 : 1;
    const std::int64_t held_ms = task.status().finished_unix_ms() - task.status().leased_unix_ms();
    used_ms[group] += held_ms;
    longest_ms = std::max(longest_ms, held_ms);
    if (--waiting[group] == 0) break;
  }
  CHECK(std::abs(used_ms[0] - used_ms[1] / weight) <= 2 * longest_ms);
}

}  // namespace hive::test
