// How a leader writes, and what it does before a majority has an entry: real processes on one machine.
#include <catch2/catch.hpp>
#include <filesystem>
#include <future>

#include "tests/integration/cluster/cluster_fixture.hpp"

using namespace hive;
using namespace hive::test;
using namespace std::chrono_literals;

TEST_CASE("nobody sees what a leader has executed without a majority, and its successor's entries take that place") {
  cluster members(3, {"--set", "cluster.election_ms=3000"});
  const std::size_t first = members.wait_leader();
  auto worker = members.start_worker("w", 1);
  const auto kept = members.connect()->create_task(task_of("noop"));
  REQUIRE(kept);
  REQUIRE(members.ctl({"task", "wait", to_string(kept->id)}).status == 0);
  const std::vector<std::size_t> others{(first + 1) % 3, (first + 2) % 3};
  members.wait_caught_up({0, 1, 2});
  const std::uint64_t last = members.status(first).value().log_last();
  const auto mark = members.folder() / "started";
  auto hang = task_of("hang");
  hang.set_content_type("text/plain");
  hang.set_payload(mark.string());
  // Connect first, because the leader steps down soon after it has lost its majority.
  const auto impatient = connect_impatiently(members.endpoint(first), 2s);
  REQUIRE(eventually([&] { return bool{impatient->get_task(kept->id)}; }));
  for (const std::size_t one : others) members.kill(one);

  auto answer = std::async(std::launch::async, [&] { return impatient->create_task(hang); });
  // `last` may be from an older status, so an entry beyond it can also be one that is committed.
  const auto has_uncommitted_entry = [&] {
    const auto told = members.status(first).value();
    return told.log_last() > std::max(last, told.commit_index());
  };
  if (!eventually(has_uncommitted_entry)) FAIL(members.logs());
  const task_id next{kept->id.value + 1};
  CHECK(members.connect_to(first)->get_task(next).failure().code == errc::not_found);
  CHECK_FALSE(answer.get());

  worker.kill();
  members.pause(first);
  for (const std::size_t one : others) members.start(one);
  auto other = task_of("other");
  other.set_payload("of the next leader");
  const auto made = members.connect_to(members.wait_leader(60s))->create_task(other);
  REQUIRE(made);
  CHECK(made->id == next);
  members.resume(first);
  members.wait_caught_up({0, 1, 2});
  CHECK(members.connect_to(first)->get_task(next).value().spec().payload() == "of the next leader");
  CHECK(members.ctl_at(first, {"debug", "check"}).status == 0);
  CHECK_FALSE(std::filesystem::exists(mark));
}

TEST_CASE("a member writes large rows to its redo log, and a node alone straight to its data file") {
  const bool is_member = GENERATE(true, false);
  cluster members(is_member ? 1 : 0);
  if (!is_member) members.add_standalone(1);
  auto large = task_of("noop");
  large.set_payload(std::string(200'000, '1'));
  // Not each: while a checkpoint is under way nothing is written through.
  constexpr int count = 4;
  int logged = 0;
  for (int i = 0; i < count; ++i) {
    const auto made = members.connect()->create_task(large);
    REQUIRE(made);
    const auto log = run({program("hivectl"), "debug", "log", "--data-dir", members.data_folder(0).string()});
    REQUIRE(log.status == 0);
    logged += log.output.find("put   task_payload  " + to_string(made->id)) != std::string::npos ? 1 : 0;
  }
  CHECK((logged == count) == is_member);
}
