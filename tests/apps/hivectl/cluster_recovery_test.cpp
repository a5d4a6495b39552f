#include "apps/hivectl/cluster/cluster_recovery.hpp"

#include <filesystem>

#include <catch2/catch.hpp>

#include "apps/executor/process_runner.hpp"
#include "core/machine/logged_entry.hpp"
#include "core/state/rules_level.hpp"
#include "core/tables/keys.hpp"
#include "hive/v1/replication.pb.h"
#include "persistence/store.hpp"
#include "replication/log/table_log_store.hpp"
#include "replication/members/configuration.hpp"
#include "tests/apps/shared_workplace.hpp"
#include "tests/temporary_folder.hpp"

using namespace hive;
using namespace hive::replication;

namespace {

std::unique_ptr<persistence::store> open_store(const std::filesystem::path& folder) {
  persistence::store_options options;
  options.folder = folder;
  options.map_bytes_max = 64U << 20U;
  auto opened = persistence::store::open(options);
  REQUIRE(opened);
  return std::move(*opened);
}

configuration three_members() {
  return {{{node_id{1}, "10.0.0.1:7117"}, {node_id{2}, "10.0.0.2:7117"}, {node_id{3}, "10.0.0.3:7117"}}};
}

/// An entry of an old release needs a conversion.
std::string create_entry(bool is_old = false) {
  v1::CommandBatch batch;
  if (!is_old) batch.add_commands()->mutable_raise_rules()->set_level(core::rules_level_max);
  v1::Command& command = *batch.add_commands();
  command.set_time_unix_ms(1'000);
  command.mutable_create_task()->mutable_spec()->set_type("work");
  return std::string(core::entry_head_bytes, '\0') + batch.SerializeAsString();
}

/// The data of a member with an entry in its log that was never committed here.
void make_member(const std::filesystem::path& folder, bool is_old = false) {
  const auto store = open_store(folder);
  const auto transaction = store->write();
  table_log_store log{*transaction};
  REQUIRE(found_cluster(log, three_members()));
  log.append(3, std::make_shared<const log_entry>(log_entry{1, entry_type::command, create_entry(is_old)}));
  REQUIRE(transaction->commit());
}

executor::process_outcome run_recover(const std::vector<std::string>& arguments) {
  executor::process_payload payload;
  payload.argv = {std::string{HIVE_PROGRAM_FOLDER} + "/hivectl", "cluster", "recover"};
  payload.argv.insert(payload.argv.end(), arguments.begin(), arguments.end());
  payload.env = {{"HIVE_CONFIG", ""}};
  payload.time_limit_ms = 60'000;
  const auto outcome = executor::run_process(test::shared_workplace(), payload, {}, {}, {});
  if (!outcome) FAIL(outcome.failure().message);
  return *outcome;
}

}  // namespace

TEST_CASE("recovery explains what it would do, and changes nothing without --yes") {
  const test::temporary_folder folder;
  make_member(folder.path());
  const auto told =
      run_recover({"--data-dir", folder.path().string(), "--node-id", "2", "--endpoint", "10.0.0.2:7117"});
  CHECK(told.exit_code == 2);
  CHECK(told.stderr_text.find("node 3 at 10.0.0.3:7117  voter") != std::string::npos);
  CHECK(told.stderr_text.find("Nothing was changed") != std::string::npos);
  CHECK(told.stderr_text.find("--yes") != std::string::npos);
  const auto found = hivectl::read_stored_cluster(folder.path());
  REQUIRE(found);
  CHECK(found->members == three_members());
  CHECK(found->log.last == 3);
}

TEST_CASE("recovery refuses a node that the data do not know, also without --yes, and tells JSON when asked") {
  const test::temporary_folder folder;
  make_member(folder.path());
  const auto unknown =
      run_recover({"--data-dir", folder.path().string(), "--node-id", "7", "--endpoint", "10.0.0.2:7117"});
  CHECK(unknown.exit_code == 11);
  CHECK(unknown.stderr_text.find("this data folder lists no member 7") != std::string::npos);
  const auto done = run_recover(
      {"--data-dir", folder.path().string(), "--node-id", "2", "--endpoint", "10.0.0.9:7117", "--yes", "-o", "json"});
  CHECK(done.exit_code == 0);
  CHECK(done.stdout_text.starts_with("{\n"));
  CHECK(done.stdout_text.find("\"node_id\": 2") != std::string::npos);
}

TEST_CASE("recovery makes the node the only voter and keeps its log") {
  const test::temporary_folder folder;
  make_member(folder.path());
  const auto done =
      run_recover({"--data-dir", folder.path().string(), "--node-id", "2", "--endpoint", "10.0.0.9:7117", "--yes"});
  INFO(done.stderr_text);
  CHECK(done.exit_code == 0);
  CHECK(done.stdout_text.find("hivectl cluster add NODE_ID HOST:PORT") != std::string::npos);
  const auto found = hivectl::read_stored_cluster(folder.path());
  REQUIRE(found);
  CHECK(found->members == configuration{{{node_id{2}, "10.0.0.9:7117"}}});
  CHECK(found->log.term == 2);
  CHECK(found->log.last == 4);
  const auto store = open_store(folder.path());
  const auto transaction = store->write();
  const table_log_store log{*transaction};
  REQUIRE(log.read(3));
  CHECK(log.read(3)->payload == create_entry());
}

TEST_CASE("recovery gives a task in the log its original id, and skips ids only after it") {
  const test::temporary_folder folder;
  make_member(folder.path(), /*is_old=*/GENERATE(false, true));
  for (int times = 0; times < 2; ++times) REQUIRE(hivectl::recover_cluster(folder.path(), 2, "10.0.0.2:7117"));
  const auto store = open_store(folder.path());
  const auto tables = store->read();
  CHECK(tables->size(core::table::task_status) == 1);
  CHECK(tables->get(core::table::task_status, core::key{}.u64((1ULL << id_sequence_bits) + 1)));
  CHECK(core::read_u64(tables->get(core::table::meta, "next_task").value(), 0) > 1'000'000'000);
}

TEST_CASE("recovery continues the log after the applied state, also if that is ahead of the log") {
  const test::temporary_folder folder;
  make_member(folder.path());
  {
    const auto store = open_store(folder.path());
    const auto transaction = store->write();
    table_log_store{*transaction}.save_applied({50, 4, founding_index, three_members()});
    REQUIRE(transaction->commit());
  }
  REQUIRE(hivectl::recover_cluster(folder.path(), 2, "10.0.0.2:7117"));
  const auto found = hivectl::read_stored_cluster(folder.path());
  REQUIRE(found);
  CHECK(found->log.last == 51);
  CHECK(found->log.term == 5);
  CHECK(found->members == configuration{{{node_id{2}, "10.0.0.2:7117"}}});
}

TEST_CASE("recovery refuses what is not the data of a stopped member") {
  const test::temporary_folder folder;
  const auto code = [&](const std::filesystem::path& where, std::uint64_t id, const std::string& endpoint) {
    const auto done = hivectl::recover_cluster(where, id, endpoint);
    return done ? errc::none : done.failure().code;
  };
  const auto nowhere = folder.path() / "misspelt";
  CHECK(code(nowhere, 2, "10.0.0.2:7117") == errc::not_found);
  CHECK_FALSE(std::filesystem::exists(nowhere));

  const auto alone = folder.path() / "alone";
  open_store(alone);
  CHECK(code(alone, 2, "10.0.0.2:7117") == errc::failed_precondition);

  const auto member = folder.path() / "member";
  make_member(member);
  CHECK(code(member, 7, "10.0.0.2:7117") == errc::invalid_argument);
  CHECK(code(member, 2, "10.0.0.2") == errc::invalid_argument);
  CHECK(code(member, 2, "10.0.0.2:0") == errc::invalid_argument);
  {
    const auto running = open_store(member);
    const auto refused =
        run_recover({"--data-dir", member.string(), "--node-id", "2", "--endpoint", "10.0.0.2:7117", "--yes"});
    CHECK(refused.exit_code == 16);
    CHECK(refused.stderr_text.find("stop hived first") != std::string::npos);
  }
  CHECK(code(member, 2, "10.0.0.2:7117") == errc::none);
}
