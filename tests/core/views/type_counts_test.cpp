#include "core/views/type_counts.hpp"

#include <catch2/catch.hpp>
#include <string>
#include <vector>

using namespace hive;

namespace {

void add_type(v1::StatusResponse& status, const std::string& type, v1::TaskState state, std::uint64_t count) {
  v1::TypeCounts& counts = *status.add_tasks();
  counts.set_type(type);
  counts.mutable_by_state()->Resize(v1::TaskState_ARRAYSIZE, 0);
  counts.set_by_state(state, count);
  counts.set_held_up(state == v1::TASK_STATE_QUEUED ? count : 0);
}

std::vector<std::string> types_of(const v1::StatusResponse& status) {
  std::vector<std::string> types;
  for (const v1::TypeCounts& counts : status.tasks()) types.push_back(counts.type());
  return types;
}

}  // namespace

TEST_CASE("a status with too many types names the busiest, and loses no task") {
  v1::StatusResponse status;
  add_type(status, "a", v1::TASK_STATE_CANCELED, 1);
  add_type(status, "b", v1::TASK_STATE_CANCELED, 2);
  add_type(status, "c", v1::TASK_STATE_COMPLETED, 9);
  add_type(status, "other", v1::TASK_STATE_QUEUED, 4);
  add_type(status, "z", v1::TASK_STATE_QUEUED, 1);
  core::combine_rare_types(status, 5);
  CHECK(status.tasks_size() == 5);

  core::combine_rare_types(status, 2);
  REQUIRE(types_of(status) == std::vector<std::string>{"c", "other", "z"});
  CHECK(status.tasks(1).by_state(v1::TASK_STATE_CANCELED) == 3);
  CHECK(status.tasks(1).by_state(v1::TASK_STATE_QUEUED) == 4);
  CHECK(status.tasks(1).held_up() == 4);
}
