// A failover among three real nodes. The work is fixed, so that a slow machine builds up no backlog.
#include <catch2/catch.hpp>
#include <chrono>
#include <cstddef>
#include <format>
#include <vector>

#include "tests/integration/cluster/cluster_fixture.hpp"

using namespace hive;
using namespace hive::test;
using namespace std::chrono_literals;

namespace {

/// Creates ten tasks, and returns their ids. The same batch has the same idempotency keys.
std::vector<task_id> create_batch(client& connection, int batch) {
  std::vector<task_id> ids;
  for (int i = 0; i < 10; ++i) {
    auto spec = task_of("noop");
    spec.set_idempotency_key(std::format("{}-{}", batch, i));
    const auto created = connection.create_task(spec);
    if (!created) FAIL(to_string(created.failure()));
    ids.push_back(created->id);
  }
  return ids;
}

}  // namespace

TEST_CASE("tasks that a killed leader has acknowledged complete, and every node has them") {
  cluster members(3);
  const auto connection = members.connect();
  auto ids = create_batch(*connection, 1);

  const std::size_t old_leader = members.wait_leader();
  members.kill(old_leader);
  CHECK(create_batch(*connection, 1) == ids);
  ids.append_range(create_batch(*connection, 2));

  const auto worker = members.start_worker("w1", 4);
  for (const auto id : ids) REQUIRE(connection->wait_task(id, 60s));

  members.start(old_leader);
  members.wait_caught_up({0, 1, 2});
  for (std::size_t i = 0; i < members.size(); ++i) {
    CAPTURE(i);
    const auto member = members.connect_to(i);
    for (const auto id : ids) {
      const auto task = member->get_task(id);
      if (!task) FAIL(to_string(task.failure()));
      CHECK(task->status().state() == v1::TASK_STATE_COMPLETED);
    }
  }
}
