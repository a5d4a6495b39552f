// Members whose disks are small, full or damaged.
#include <algorithm>
#include <array>
#include <catch2/catch.hpp>
#include <future>
#include <utility>

#include "persistence/store.hpp"
#include "replication/log/table_log_store.hpp"
#include "tests/flipped_bits.hpp"
#include "tests/http_connection.hpp"
#include "tests/integration/cluster/cluster_fixture.hpp"
#include "tests/integration/support/small_disk.hpp"
#include "tests/skip.hpp"

namespace hive::test {
namespace {

constexpr std::chrono::seconds member_patience{60};

v1::ClusterMember member_seen_by(cluster& members, std::size_t asked, std::size_t wanted) {
  const auto status = members.status(asked).value_or(v1::ClusterStatusResponse{});
  for (const v1::ClusterMember& one : status.members()) {
    if (one.node_id() == members.node_id(wanted)) return one;
  }
  return {};
}

v1::TaskSpec task_of_size(const std::string& type, std::size_t bytes) {
  v1::TaskSpec spec = task_of(type);
  spec.set_payload(std::string(bytes, 'x'));
  return spec;
}

double member_metric(const cluster& members, std::size_t i, const std::string& name) {
  const auto page = http_get(members.metrics_port(i), "/metrics").body;
  const auto at = page.find("\n" + name + " ");
  REQUIRE(at != std::string::npos);
  return std::stod(page.substr(at + name.size() + 2));
}

/// Adds the entries that only the later of two data folders has to the log of the earlier one.
void append_unapplied_entries(const std::filesystem::path& earlier, const std::filesystem::path& later) {
  const auto open = [](const std::filesystem::path& folder) {
    persistence::store_options options;
    options.folder = folder;
    auto opened = persistence::store::open(options);
    REQUIRE(opened);
    return *std::move(opened);
  };
  const auto source = open(later);
  const auto target = open(earlier);
  const auto reading = source->write();
  const auto change = target->write();
  const replication::table_log_store from{*reading};
  replication::table_log_store to{*change};
  REQUIRE(to.load().last < from.load().last);
  to.save_vote(from.load().term, {});
  from.scan(to.load().last + 1, from.load().last, [&](auto index, const auto& entry) { to.append(index, entry); });
  REQUIRE(change->commit());
}

/// Leaves the only member as if it had crashed between storing the entry that creates this task and applying it.
task_id stop_before_applying(cluster& members, const v1::TaskSpec& spec) {
  const auto earlier = members.folder() / "earlier";
  REQUIRE(members.stop(0, member_patience) == 0);
  std::filesystem::copy(members.data_folder(0), earlier);
  members.start(0);
  const task_id id = members.connect()->create_task(spec).value().id;
  REQUIRE(members.stop(0, member_patience) == 0);
  append_unapplied_entries(earlier, members.data_folder(0));
  members.wipe(0);
  std::filesystem::copy(earlier, members.data_folder(0));
  return id;
}

/// Three members on disks of 48 MiB.
struct small_cluster {
  explicit small_cluster(std::vector<std::string> given = {}) : settings(std::move(given)) {
    will.add("rm -rf --one-file-system " + members.folder().string());
  }

  [[nodiscard]] bool is_usable() const {
    if (!disks.front().is_mounted()) report_skipped("mounting a file system is not permitted here");
    return disks.front().is_mounted();
  }
  void add_mebibytes(int count) const {
    const auto connection = members.connect();
    for (int i = 0; i < 4 * count; ++i) REQUIRE(connection->create_task(task_of_size("filler", 255UL << 10U)));
  }
  /// Returns the refusal.
  [[nodiscard]] error fill() const {
    for (const auto connection = members.connect();;) {
      if (const auto made = connection->create_task(task_of_size("filler", 100'000)); !made) return made.failure();
    }
  }
  void purge_all() const {
    REQUIRE(members.ctl({"task", "cancel", "--type", "filler"}).status == 0);
    REQUIRE(members.ctl({"task", "purge", "--type", "filler"}).status == 0);
  }
  /// Waits for as long as tasks keep completing, because their rate depends on the machine.
  [[nodiscard]] bool works_until(const std::function<bool()>& is_done) const {
    const auto completed = [connection = members.connect()] {
      return connection->status().value().tasks(0).by_state(v1::TASK_STATE_COMPLETED);
    };
    for (;;) {
      const auto before = completed();
      if (eventually(is_done, member_patience)) return true;
      if (completed() == before) return false;
    }
  }
  /// Purges each task once it has completed. Refused reports are sent again in any order.
  void purge_as_completed(std::vector<task_id> ids) {
    const auto connection = members.connect();
    const auto is_completed = [&](task_id id) {
      const auto task = connection->get_task(id);
      if (!task) FAIL(task.failure().message << "\n" << members.logs());
      return task->status().state() == v1::TASK_STATE_COMPLETED;
    };
    while (!ids.empty()) {
      auto next = ids.end();
      const auto find_next = [&] {
        next = std::ranges::find_if(ids, is_completed);
        return next != ids.end();
      };
      if (!eventually(find_next, member_patience)) FAIL(ids.size() << " tasks did not complete\n" << members.logs());
      REQUIRE(connection->purge_task(*next));
      ids.erase(next);
    }
  }

  last_will will;
  std::array<small_disk, 3> disks;
  std::vector<std::string> settings;
  cluster members{3, settings, [this](std::size_t i, const std::filesystem::path& folder) {
                    disks.at(i).mount(folder, "48m", will);
                  }};
};

/// A leader with so little room that a backup slows new work. Its followers have enough.
struct slowed_backup : small_cluster {
  /// With a purge threshold, that leader would hand over.
  slowed_backup() : small_cluster({"--set", "storage.keep_bytes_max=0"}) {}

  /// Submits faster than the backup advances. Calls `on_progress` from the moment that the leader holds a task back.
  result<std::uint64_t> back_up(const backup_progress& on_progress) {
    for (const std::size_t step : {1U, 2U}) disks.at((sender + step) % 3).resize("200m");
    while (acknowledged.size() < 48) acknowledged.push_back(submitter->create_task(spec).value().id);
    lead_at(sender);
    // Filling half of a small disk at once can cause brief refusals, which say nothing about the backup.
    refusals_while_filling = refusals();
    return members.connect()->backup(file, [&](std::uint64_t done, std::uint64_t total) {
      for (int i = 0; i < 2 && !held_back.valid(); ++i) submit();
      if (held_back.valid()) on_progress(done, total);
    });
  }
  [[nodiscard]] double refusals() const { return member_metric(members, sender, "hive_storage_refusals_total"); }
  void submit() {
    lead_at(sender);  // a busy machine may have caused an election
    auto made = submitter->async().create_task(spec);
    const auto is_answered = [&] { return made.wait_for(std::chrono::milliseconds{50}) == std::future_status::ready; };
    REQUIRE(eventually([&] { return is_answered() || refusals() > refusals_while_filling; }, member_patience));
    if (refusals() == refusals_while_filling) return acknowledged.push_back(made.get().value().id);
    REQUIRE(member_metric(members, sender, "hive_storage_pinned_bytes") > 0);
    REQUIRE_FALSE(submitter->status().value().is_storage_full());
    held_back = std::move(made);
  }
  void lead_at(std::size_t i) {
    const std::vector<std::string> transfer{"cluster", "transfer", std::to_string(members.node_id(i))};
    REQUIRE(
        eventually([&] { return members.wait_leader() == i || members.ctl(transfer).status == 0; }, member_patience));
  }
  void check_acknowledged(client& reader) const {
    for (const task_id id : acknowledged) {
      const bool is_intact = reader.get_task(id, {true, false}).value().spec().payload() == spec.payload();
      CHECK(is_intact);
    }
  }
  void check_backup_restores() const {
    node alone;
    REQUIRE(alone.stop() == 0);
    std::filesystem::remove_all(alone.data_folder());
    REQUIRE(run({program("hivectl"), "restore", file, "--data-dir", alone.data_folder()}).status == 0);
    alone.start();
    check_acknowledged(*alone.connect());
    CHECK(alone.ctl({"debug", "check"}).status == 0);
  }
  /// Also under the former leader, which must have let go of its copy.
  void check_work_goes_on() {
    REQUIRE(held_back.valid());
    acknowledged.push_back(held_back.get().value().id);
    check_acknowledged(*submitter);
    REQUIRE(eventually([&] { return member_metric(members, sender, "hive_storage_pinned_bytes") == 0; }));
    CHECK(member_metric(members, sender, "hive_storage_copies_ended_total") == 0);  // which would raise an alert
    lead_at(sender);
    const double refusals_before = refusals();
    CHECK(submitter->create_task(spec));
    CHECK(refusals() == refusals_before);
  }

  std::size_t sender = members.wait_leader();
  std::shared_ptr<client> submitter = members.connect();
  std::filesystem::path file = members.folder() / "slowed.backup";
  v1::TaskSpec spec = task_of_size("kept", 500'000);
  std::vector<task_id> acknowledged;
  async_client::future<task_change> held_back;
  double refusals_while_filling = 0;
};

}  // namespace

TEST_CASE("a leader that meets a flipped bit gives way, and the task runs with the right payload") {
  cluster members(3);
  const auto connection = members.connect();
  v1::TaskSpec spec = task_of("noop");
  spec.set_payload(R"({"cents":1000})" + std::string(600, ' '));
  const auto made = connection->create_task(spec);
  REQUIRE(made);
  const std::size_t damaged = members.wait_leader();
  const auto file = members.data_folder(damaged) / "data.mdb";
  REQUIRE(members.connect_to(damaged)->backup(members.folder() / "checkpoint.backup"));
  REQUIRE(flip_bit_at(file, R"("cents":1000)", 8 * 8 + 3) > 0);

  const auto worker = members.start_worker("w1", 1);
  REQUIRE(connection->wait_task(made->id, member_patience));
  const auto task = connection->get_task(made->id, {true, true});
  REQUIRE(task);
  CHECK(task->status().state() == v1::TASK_STATE_COMPLETED);
  CHECK_THAT(task->result().SerializeAsString(), Catch::Contains(spec.payload()));  // the worker returns what it got
  const std::size_t leader = members.wait_leader();
  REQUIRE(leader != damaged);
  CHECK(eventually([&] { return member_seen_by(members, leader, damaged).is_damaged(); }));
  const auto ready = http_get(members.metrics_port(damaged), "/ready");
  CHECK(ready.status == 503);
  CHECK_THAT(ready.body, Catch::Contains("hivectl cluster replace " + std::to_string(members.node_id(damaged))));
}

TEST_CASE("a backup that was read but could not be saved does not count as the last backup") {
  cluster members(1);
  const auto connection = members.connect();
  const auto file = members.folder() / "hive.backup";
  CHECK_FALSE(connection->backup(file, [&](auto, auto) { std::filesystem::create_directories(file / "obstacle"); }));
  CHECK(connection->status().value().last_backup_unix_ms() == 0);
  std::filesystem::remove_all(file);
  CHECK(connection->backup(file));
  CHECK(connection->status().value().last_backup_unix_ms() > 0);
}

TEST_CASE_METHOD(small_cluster, "a member whose file once filled its disk returns by a snapshot") {
  if (!is_usable()) return;
  add_mebibytes(32);
  purge_all();
  const std::size_t away = (members.wait_leader() + 1) % 3;
  REQUIRE(eventually([&] { return members.connect_to(away)->status().value().storage_used_bytes() < 5U << 20U; }));
  REQUIRE(members.stop(away) == 0);
  add_mebibytes(15);
  members.start(away);
  members.wait_caught_up({0, 1, 2}, member_patience);
  CHECK_THAT(members.hived(away).output(), Catch::Contains("state is in place"));
}

TEST_CASE_METHOD(small_cluster, "a member without room for a snapshot keeps its data, says so, and can be replaced") {
  if (!is_usable()) return;
  add_mebibytes(24);
  const std::size_t away = (members.wait_leader() + 1) % 3;
  REQUIRE(eventually([&] { return members.connect_to(away)->status().value().storage_used_bytes() > 24U << 20U; }));
  const std::string id = std::to_string(members.node_id(away));
  REQUIRE(members.stop(away) == 0);
  add_mebibytes(8);
  members.start(away);
  REQUIRE(eventually([&] { return member_seen_by(members, members.wait_leader(), away).lacks_snapshot_room(); },
                     member_patience));
  CHECK_THAT(members.hived(away).output(), Catch::Contains("hivectl cluster replace " + id));
  CHECK(fill().field == "storage");  // nothing waits for that snapshot
  REQUIRE(members.stop(away) == 0);
  CHECK(std::filesystem::file_size(members.data_folder(away) / "data.mdb") > 20U << 20U);
  for (const auto& entry : std::filesystem::directory_iterator{members.data_folder(away)})
    std::filesystem::remove_all(entry);
  members.start(away);
  const auto replaced = members.ctl({"cluster", "replace", id});
  INFO(replaced.output);
  CHECK(replaced.status == 0);
  // A member that has refused a second snapshot, and then caught up by the log, says so for ten more seconds.
  CHECK(eventually([&] { return !member_seen_by(members, members.wait_leader(), away).lacks_snapshot_room(); },
                   member_patience));
}

TEST_CASE_METHOD(small_cluster,
                 "a cluster whose results have used up the reserve can still purge, and finishes its backlog") {
  if (!is_usable()) return;
  const auto connection = members.connect();
  std::vector<task_id> ids;
  while (ids.size() < 330) ids.push_back(connection->create_task(task_of_size("noop", 100'000)).value().id);
  const auto worker = members.start_worker("w1", 2);  // each result is as large as its payload
  REQUIRE(works_until([&] {
    const auto status = connection->status();
    return status && status->storage_used_bytes() > status->storage_limit_bytes();
  }));
  REQUIRE(eventually(
      [&] { return members.hived(members.wait_leader()).output().find("reports are waiting") != std::string::npos; },
      member_patience));
  // A checkpoint can still make room for more results, and those rightly end a backup that pins it.
  CHECK(eventually(
      [&] {
        const auto backup = members.ctl({"backup", (members.folder() / "full.backup").string()});
        if (backup.status != 0) REQUIRE_THAT(backup.output, Catch::Contains("running work needed the room"));
        return backup.status == 0;
      },
      member_patience));
  purge_as_completed(ids);
}

TEST_CASE_METHOD(small_cluster, "results do not use up the reserves of full followers, also after a failover") {
  if (!is_usable()) return;
  const auto connection = members.connect();
  std::vector<task_id> ids;
  while (ids.size() < 330) ids.push_back(connection->create_task(task_of_size("noop", 100'000)).value().id);
  const std::size_t roomy = members.wait_leader();
  disks.at(roomy).resize("200m");
  const auto worker = members.start_worker("w1", 2);
  REQUIRE(works_until([&] { return member_seen_by(members, roomy, (roomy + 1) % 3).is_storage_full(); }));
  REQUIRE(eventually([&] { return members.hived(roomy).output().find("reports are waiting") != std::string::npos; },
                     member_patience));
  purge_as_completed({ids.begin(), ids.begin() + 2});
  members.kill(roomy);
  purge_as_completed({ids.begin() + 2, ids.end()});
}

TEST_CASE_METHOD(small_cluster, "a leader with room refuses new work while its followers are full, and names them") {
  if (!is_usable()) return;
  add_mebibytes(8);
  const std::size_t leader = members.wait_leader();
  for (const std::size_t step : {1U, 2U}) disks.at((leader + step) % 3).fill(0);
  const std::string notice = "Node " + std::to_string(members.node_id((leader + 1) % 3)) + " is full";
  CHECK(eventually([&] {
    CHECK(fill().field == "storage");  // again, if a checkpoint has taken a follower just below its limit
    return members.ctl_at(leader, {"status"}).output.find(notice) != std::string::npos;
  }));
  purge_all();
  CHECK(eventually([&] { return members.connect()->create_task(task_of("filler")).has_value(); }));
}

TEST_CASE_METHOD(small_cluster, "the leader of a full cluster stays, and passes the probes that route workers to it") {
  if (!is_usable()) return;
  CHECK(fill().field == "storage");
  const std::size_t leader = members.wait_leader();
  for (small_disk& disk : disks) disk.fill(0);
  CHECK(eventually([&] {
    static_cast<void>(fill());  // again, if a checkpoint has taken a member just below its limit
    const std::size_t now = members.wait_leader();
    const auto status_of = [&](std::size_t i, const char* path) {
      return http_get(members.metrics_port(i), path).status;
    };
    return member_metric(members, now, "hive_storage_full") == 1 && status_of(now, "/ready") == 200 &&
           status_of(now, "/leader") == 200 && status_of((now + 1) % 3, "/ready") == 503;
  }));
  CHECK_THAT(members.hived(leader).output(), !Catch::Contains("another node is asked to lead"));
}

TEST_CASE_METHOD(small_cluster,
                 "a cancel that outgrows the reserve waits for a purge, and the cluster keeps a leader") {
  if (!is_usable()) return;
  const auto connection = members.connect();
  REQUIRE(connection->create_tasks(std::vector<v1::TaskSpec>(6'000, task_of("small"))));
  CHECK(fill().field == "storage");
  const process canceling{{program("hivectl"), "--endpoint", members.endpoints(), "task", "cancel", "--type", "small",
                           "--message", std::string(900, 'm')},
                          members.folder() / "cancel.log"};
  REQUIRE(eventually(
      [&] {
        return members.hived(members.wait_leader()).output().find("too full for this request") != std::string::npos;
      },
      member_patience));
  CHECK(eventually(
      [&] {
        REQUIRE(members.ctl({"task", "purge", "--type", "small"}).status == 0);
        v1::ListTasksRequest left;
        left.set_type("small");
        return connection->list_tasks(left).value().tasks().empty();
      },
      member_patience));
}

TEST_CASE_METHOD(small_cluster, "a plan whose steps do not fit waits for space, and can be canceled or go on") {
  if (!is_usable()) return;
  const auto connection = members.connect();
  v1::SubmitPlanFileRequest request;
  std::string& text = *request.mutable_file()->mutable_text() = "params: {text: x}\nsteps:\n";
  for (int i = 0; i < 600; ++i)
    text += "- {name: s" + std::to_string(i) + ", type: copy, payload: '${{ params.text }}'}\n";
  request.set_arguments(R"({"text":")" + std::string(100'000, 'y') + R"("})");
  // The followers' disks are the smaller ones, so the leader must go by what they report.
  disks.at(members.wait_leader()).resize("200m");
  const plan_id plan{connection->submit_plan_file(request).value().plan_id()};
  const auto is_full = [&] { return member_metric(members, members.wait_leader(), "hive_storage_refusals_total") > 0; };
  REQUIRE(eventually([&] { return !connection->create_task(task_of("probe")) && is_full(); }, member_patience));
  const auto blocked_steps = [&] {
    v1::ListTasksRequest blocked;
    blocked.add_states(v1::TASK_STATE_BLOCKED);
    return connection->list_tasks(blocked).value().tasks_size();
  };
  CHECK(blocked_steps() > 0);

  SECTION("canceled") {
    REQUIRE(connection->cancel_plan(plan));
    REQUIRE(connection->wait_plan(plan, member_patience));
    REQUIRE(connection->purge_task(plan));
  }
  SECTION("with larger disks") {
    for (small_disk& disk : disks) disk.resize("200m");
    CHECK(eventually([&] { return blocked_steps() == 0; }, member_patience));
  }
  CHECK(eventually([&] { return connection->create_task(task_of("probe")).has_value(); }, member_patience));
  for (std::size_t i = 0; i < members.size(); ++i)
    CHECK_THAT(members.hived(i).output(), !Catch::Contains("stands still"));
}

TEST_CASE("a repair does not take a lost counter for intact because the log writes it anew") {
  cluster members(1);
  const task_id used = members.connect()->create_task(task_of("mail")).value().id;
  // Without this task, only the counter knows that its id is used.
  REQUIRE(members.ctl({"task", "cancel", to_string(used)}).status == 0);
  REQUIRE(members.connect()->purge_task(used));
  stop_before_applying(members, task_of("mail"));
  const auto crashed = members.data_folder(0);
  const std::string counter = "next_task";
  // The value follows its key. A single wrong bit would be corrected.
  for (const std::size_t bit : {0U, 1U})
    REQUIRE(flip_bit_at(crashed / "data.mdb", counter, 8 * counter.size() + bit) > 0);

  const auto repair = run({program("hivectl"), "storage", "repair", "--data-dir", crashed});
  CHECK(repair.status == 20);  // data_loss
  CHECK_THAT(repair.output, Catch::Contains("cannot run safely without") && Catch::Contains("table meta"));
}

TEST_CASE("a member that cannot write does not grow with each try, and catches up with room") {
  if (!can_mount()) return report_skipped("mounting a file system is not permitted here");
  constexpr std::size_t entry_bytes = 8UL << 20U;
  const last_will will;
  cluster_network network;
  network.prefixes = {{"env", "ASAN_OPTIONS=abort_on_error=1:quarantine_size_mb=0"}};  // or freed memory would count
  cluster members(1, {"--set", "tasks.payload_bytes_max=" + std::to_string(entry_bytes)}, {}, network);
  will.add("rm -rf --one-file-system " + members.folder().string());
  REQUIRE(members.connect()->create_task(task_of("first")));
  const task_id id = stop_before_applying(members, task_of_size("large", entry_bytes));
  const auto moved = members.folder() / "moved";
  std::filesystem::rename(members.data_folder(0), moved);
  small_disk disk;
  REQUIRE(disk.mount(members.data_folder(0), "48m", will));
  std::filesystem::copy(moved, members.data_folder(0));
  disk.fill(1U << 20U);
  members.start(0);

  const auto failures = [&] {
    return member_metric(members, 0, R"(hive_ledger_batches_failed_total{code="resource_exhausted"})");
  };
  // The least, because each try needs memory while it runs.
  const auto least_memory_during = [&](int tries) {
    std::uint64_t least = UINT64_MAX;
    const double last = failures() + tries;
    REQUIRE(eventually(
        [&] {
          least = std::min(least, members.hived(0).memory_bytes());
          return failures() >= last;
        },
        member_patience));
    return least;
  };
  const std::uint64_t before = least_memory_during(2);
  REQUIRE(eventually([&, last = failures() + 6] { return failures() >= last; }, member_patience));
  CHECK(least_memory_during(2) < before + 5 * entry_bytes);
  disk.resize("200m");
  CHECK(members.connect()->get_task(id, {true, false}).value().spec().payload().size() == entry_bytes);
}

TEST_CASE_METHOD(slowed_backup, "a slowed backup is whole after a failover, and new work goes on") {
  if (!is_usable()) return;
  const bool is_killed = GENERATE(true, false);
  CAPTURE(is_killed);
  bool has_failed_over = false;
  const auto saved = back_up([&](auto, auto) {
    if (std::exchange(has_failed_over, true)) return;
    if (is_killed) members.kill(sender);
    lead_at((sender + 1) % 3);
    held_back.wait();  // the new leader takes it, although the backup has not advanced
  });
  if (!saved) FAIL(to_string(saved.failure()) << "\n" << members.logs());
  if (is_killed) members.start(sender);
  check_backup_restores();
  check_work_goes_on();
}

TEST_CASE_METHOD(slowed_backup, "a slowed backup that loses its leader in every try fails, and leaves no file") {
  if (!is_usable()) return;
  bool is_first_try = true;
  const auto saved = back_up([&](std::uint64_t done, auto) {
    if (!std::exchange(is_first_try, false) && done != 0) return;
    const std::size_t leader = members.wait_leader();
    members.kill(leader);
    members.start(leader);
  });
  REQUIRE_FALSE(saved);
  CHECK_THAT(saved.failure().message, Catch::Contains("the leader changed"));
  CHECK_FALSE(std::filesystem::exists(file));
  CHECK_FALSE(std::filesystem::exists(file.string() + ".part"));
  CHECK(submitter->status().value().last_backup_unix_ms() == 0);
  check_work_goes_on();
}

}  // namespace hive::test
