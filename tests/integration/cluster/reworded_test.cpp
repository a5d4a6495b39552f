// A cluster in which one member runs a program whose messages are worded differently.
#include <catch2/catch.hpp>
#include <fstream>
#include <sstream>

#include "core/state/rules_level.hpp"
#include "replication/members/state_check.hpp"
#include "tests/integration/cluster/cluster_fixture.hpp"

using namespace hive;
using namespace hive::test;

namespace {

/// Writes a copy of hived in which the message of an index that is out of range has other words.
std::string write_reworded_hived(const std::filesystem::path& folder) {
  constexpr std::string_view before = "there is no element ";
  constexpr std::string_view after = "nothing is at index ";
  static_assert(before.size() == after.size());
  std::ostringstream read;
  read << std::ifstream{program("hived"), std::ios::binary}.rdbuf();
  std::string bytes = std::move(read).str();
  REQUIRE(bytes.find(before) != std::string::npos);
  for (auto at = bytes.find(before); at != std::string::npos; at = bytes.find(before, at))
    bytes.replace(at, before.size(), after);
  const auto path = folder / "hived";
  std::ofstream{path, std::ios::binary} << bytes;
  std::filesystem::permissions(path, std::filesystem::perms::owner_all);
  return path.string();
}

v1::Task failed_step_at(cluster& members, std::size_t node, std::string& group) {
  v1::ListTasksRequest request;
  request.add_states(v1::TASK_STATE_FAILED);
  request.set_type("broken");
  request.set_with_error_groups(true);
  const auto connection = members.connect_to(node);
  auto listed = connection->list_tasks(request);
  REQUIRE(eventually([&] {
    listed = connection->list_tasks(request);
    return listed && listed->tasks_size() == 1;
  }));
  REQUIRE(listed->error_groups_size() == 1);
  group = listed->error_groups(0).id();
  return listed->tasks(0);
}

}  // namespace

TEST_CASE("members whose programs word an error differently agree") {
  cluster members(3);
  const std::size_t usual = members.wait_leader();
  const std::size_t reworded = (usual + 1) % 3;
  REQUIRE(eventually([&] {
    return members.status(reworded).value_or(v1::ClusterStatusResponse{}).rules_level() == core::rules_level_max;
  }));
  REQUIRE(members.stop(reworded) == 0);
  members.replace_program(reworded, write_reworded_hived(members.folder()), {});
  members.start(reworded);

  v1::PlanDocument plan;
  plan.set_name("p");
  v1::PlanStepSpec& step = *plan.add_steps();
  step.set_name("a");
  step.mutable_task()->set_type("broken");
  step.set_condition("[1][5] == 1");
  const auto connection = members.connect();
  REQUIRE(connection->submit_plan(plan));
  members.wait_caught_up({0, 1, 2});

  std::string usual_group;
  std::string reworded_group;
  const v1::Task as_usual = failed_step_at(members, usual, usual_group);
  const v1::Task as_reworded = failed_step_at(members, reworded, reworded_group);
  CHECK_THAT(as_usual.status().reason_text(), Catch::Contains("there is no element 5"));
  CHECK_THAT(as_reworded.status().reason_text(), Catch::Contains("nothing is at index 5"));
  CHECK(as_usual.revision() == as_reworded.revision());
  CHECK(usual_group == reworded_group);

  // Members compare their digests once in each interval; the second one gives the first comparison time to happen.
  for (std::uint64_t i = 0; i < 2 * replication::state_check::interval; ++i)
    REQUIRE(connection->create_task(task_of("noop")));
  members.wait_caught_up({0, 1, 2});
  CHECK(members.running().size() == 3);
  CHECK_THAT(members.logs(), !Catch::Contains("the states of the members differ"));
}
