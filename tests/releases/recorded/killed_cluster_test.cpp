// This version opens the members of a release that were killed under load, and finishes their work.
// scripts/dev/releases/upgrade/killed.py describes the folders.
#include <catch2/catch.hpp>
#include <fstream>
#include <set>

#include "core/state/rules_level.hpp"
#include "tests/releases/recorded/recorded_members.hpp"
#include "tests/releases/recorded/recording.hpp"

namespace hive::test {
namespace {

constexpr std::chrono::seconds time_for_work{180};
constexpr std::string_view missing_capability = "nobody";

/// The default retention would purge the finished work of an old recording.
std::vector<std::string> longest_retention() {
  return {"--set", "tasks.retention_ms=315360000000", "--set", "events.retention_ms=315360000000"};
}

struct member_log {
  std::size_t member = 0;
  replication::log_index applied = 0;
  replication::log_index last = 0;
};

/// Installs the recorded folders. The member with the longest log comes last.
std::vector<member_log> install_killed_members(cluster& members, const std::string& archive) {
  for (std::size_t i = 0; i < members.size(); ++i) {
    members.kill(i);
    members.wipe(i);
  }
  unpack_recording(archive, members.folder());
  std::vector<member_log> logs;
  for (std::size_t i = 0; i < members.size(); ++i) {
    const replication::log_index applied = move_to_own_ports(members, i);
    const auto store = open_recorded_store(members.data_folder(i));
    logs.push_back({i, applied, replication::table_log_store{*store->write()}.load().last});
  }
  std::ranges::sort(logs, {}, &member_log::last);
  return logs;
}

std::vector<v1::Task> list_all_tasks(client& hive) {
  std::vector<v1::Task> tasks;
  v1::ListTasksRequest request;
  do {
    const auto page = hive.list_tasks(request);
    REQUIRE(page);
    tasks.insert(tasks.end(), page->tasks().begin(), page->tasks().end());
    request.set_page_token(page->next_page_token());
  } while (!request.page_token().empty());
  return tasks;
}

/// Such as "completed".
std::string state_name(const v1::Task& task) {
  std::string name = v1::TaskState_Name(task.status().state()).substr(std::string_view{"TASK_STATE_"}.size());
  for (char& letter : name) letter = static_cast<char>(std::tolower(letter));
  return name;
}

/// The load creates some tasks only to cancel them. If the kill came in between, they wait for ever.
bool is_settled(const v1::Task& task) {
  return std::set<std::string>{"completed", "failed", "canceled", "skipped"}.contains(state_name(task)) ||
         std::ranges::contains(task.spec().required_capabilities(), missing_capability);
}

/// Runs a worker until all work has ended, and checks each member. Returns a line "ID STATE TITLE" for each task.
/// The worker takes the recorded one's name, so that the leases of that one end at once.
std::set<std::string> finish_work(cluster& members, const std::string& worker_name) {
  REQUIRE(eventually([&] {
    const auto told = members.status(members.wait_leader());
    return told && told->rules_level() == core::rules_level_max;
  }));
  // Once this task exists, the leader has applied all entries of earlier terms.
  const auto hive = members.connect();
  v1::TaskSpec marker = task_of("noop");
  marker.add_required_capabilities(std::string{missing_capability});
  REQUIRE(hive->create_task(marker));

  const finished released = members.ctl({"hold", "release", "label:hive.rules=old"});
  REQUIRE((released.status == 0 || released.output.contains("there is no hold")));
  process worker{{program("hive-worker"), "--name", worker_name, "--slots", "4", "--capability", "later"},
                 members.folder() / "worker.log",
                 {"HIVE_ENDPOINT=" + members.endpoints(), "TMPDIR=" + members.folder().string()}};
  CHECK(eventually([&] { return std::ranges::all_of(list_all_tasks(*hive), is_settled); }, time_for_work));
  worker.signal(SIGTERM);
  CHECK(worker.wait(time_for_work) == 0);

  members.wait_caught_up({0, 1, 2});
  for (std::size_t i = 0; i < members.size(); ++i) {
    const finished checked = members.ctl_at(i, {"debug", "check"});
    INFO(checked.output);
    CHECK(checked.status == 0);
  }
  std::set<std::string> lines;
  for (const v1::Task& task : list_all_tasks(*hive))
    lines.insert(to_string(task_id{task.id()}) + " " + state_name(task) + " " + task.spec().title());
  return lines;
}

void check_killed_cluster(const std::string& release, bool starts_old_leader_late, bool kills_first_leader = false) {
  CAPTURE(release, starts_old_leader_late);
  cluster members(3, longest_retention());
  const std::vector<member_log> logs = install_killed_members(members, release + "-killed");
  for (const member_log& log : logs) REQUIRE(log.last > log.applied);
  REQUIRE(logs[2].last > logs[1].last);

  // Of two members, only the one with the longer log can lead. So the old leader's last entries are dropped or kept.
  const std::size_t late = (starts_old_leader_late ? logs.back() : logs.front()).member;
  for (const member_log& log : logs) {
    if (log.member != late) members.start(log.member);
  }
  const std::size_t first_leader = members.wait_leader();
  // Its follower is about to fetch its state, or has just done so. The late member has converted to a third state.
  if (kills_first_leader) members.kill(first_leader);
  members.start(late);
  if (kills_first_leader) {
    members.wait_leader();
    members.start(first_leader);
  }

  const std::set<std::string> found = finish_work(members, "worker");
  std::ifstream acknowledged{members.folder() / "acknowledged.txt"};
  std::vector<std::string> missing;
  std::size_t count = 0;
  for (std::string line; std::getline(acknowledged, line); ++count) {
    if (!found.contains(line)) missing.push_back(line);
  }
  CHECK(count > 20);
  CHECK(missing == std::vector<std::string>{});
}

}  // namespace

TEST_CASE("a killed cluster of the newest release finishes all acknowledged work") {
  check_killed_cluster(listed_releases().back().release, /*starts_old_leader_late=*/false);
}

TEST_CASE("a killed cluster of each release finishes all acknowledged work, whichever member leads") {
  const recording recorded = GENERATE(from_range(listed_releases()));
  check_killed_cluster(recorded.release, GENERATE(false, true));
}

TEST_CASE("a killed cluster of each release finishes all acknowledged work, even if its first leader dies") {
  const recording recorded = GENERATE(from_range(listed_releases()));
  check_killed_cluster(recorded.release, /*starts_old_leader_late=*/true, /*kills_first_leader=*/true);
}

TEST_CASE("a killed cluster of release 0.1.0 finishes all acknowledged work") {
  cluster members(3, longest_retention());
  for (const member_log& log : install_killed_members(members, "0.1.0-members")) members.start(log.member);
  const std::set<std::string> found = finish_work(members, "old-worker");
  const auto count = [&](std::string_view part) {
    return std::ranges::count_if(found, [&](const std::string& line) { return line.contains(part); });
  };
  CHECK(count(" completed echo all-") == 50);
  CHECK(count(" completed echo most-") == 50);
  CHECK(count(" completed plan half") == 1);
}

}  // namespace hive::test
