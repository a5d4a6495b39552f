// A follower of this version applies the log of the last release, and must store what that release stored.
#include <catch2/catch.hpp>

#include "actors/entries/entry_machine.hpp"
#include "migration/conversion.hpp"
#include "replication/log/table_log_store.hpp"
#include "tests/actors/fixture.hpp"
#include "tests/releases/recorded/recording.hpp"
#include "tests/temporary_folder.hpp"

namespace hive::test {
namespace {

/// Describes the first row that differs, in C escapes. Empty if there is none.
std::string first_difference(const table_rows& recorded, const table_rows& replayed) {
  const auto [left, right] = std::mismatch(recorded.begin(), recorded.end(), replayed.begin(), replayed.end());
  if (left == recorded.end() && right == replayed.end()) return {};
  const auto show = [](const table_rows& rows, table_rows::const_iterator row) -> std::string {
    if (row == rows.end()) return "no further row\n";
    v1::TaskResult printable;
    printable.set_payload(row->first + " = " + row->second);
    return printable.DebugString();
  };
  return "recorded " + show(recorded, left) + "replayed " + show(replayed, right);
}

/// Applies a member's log from its start up to `last`, and compares the outcome with `expected`.
void check_replay(const replication::table_log_store& log, replication::log_index last, std::uint32_t level,
                  const core::table_reader& expected) {
  const temporary_folder folder;
  node_fixture node;
  node.context->config.node.data_dir = folder.path().string();
  node.context->config.cluster.name = "recorded";  // only a member keeps the digest
  entry_machine follower{node.context};
  REQUIRE(follower.load());
  const auto replayed = node.store.write();
  std::size_t count = 0;
  log.scan(log.load().first, last, [&](replication::log_index index, const auto& entry) {
    if (entry->type != replication::entry_type::command) return;
    REQUIRE_FALSE(migration::is_old_entry(follower.state().rules_level, index, entry->payload));
    follower.apply(index, entry->payload, *replayed);
    ++count;
  });

  CHECK(count > 500);
  CHECK(follower.state().rules_level == level);
  for (std::size_t i = 0; i < core::table_count; ++i) {
    const auto where = static_cast<core::table>(i);
    if (where == core::table::log || where == core::table::log_meta) continue;
    INFO("table " << core::table_names.at(i));
    CHECK(first_difference(rows_of(expected, where), rows_of(*replayed, where)) == std::string{});
  }
}

void check_plans_are_not_old(const core::table_reader& tables) {
  const table_rows plans = rows_of(tables, core::table::plan);
  CHECK(plans.size() > 20);
  CHECK(std::ranges::all_of(plans, [](const auto& row) {
    v1::PlanSpec plan;
    return plan.ParseFromString(row.second) && plan.has_guarded_inputs();
  }));
}

}  // namespace

TEST_CASE("the log of the last release replays to the same bytes") {
  const recording recorded = expected_recordings().back();
  INFO(recorded.name());
  const temporary_folder folder;
  unpack_recording(recorded.name(), folder.path());
  const auto member = open_recorded_store(folder.path() / "member");
  const auto member_tables = member->write();
  const replication::table_log_store log{*member_tables};
  const auto data = open_recorded_store(folder.path() / "data");
  check_replay(log, log.load().last, recorded.level, *data->read());
  check_plans_are_not_old(*data->read());
}

TEST_CASE("the last release's log of real plans and apps replays to the same bytes") {
  const recording recorded = listed_releases().back();
  INFO(recorded.release);
  const temporary_folder folder;
  unpack_recording(recorded.release + "-usage", folder.path());
  const auto member = open_recorded_store(folder.path() / "data");
  const auto tables = member->write();
  const replication::table_log_store log{*tables};
  check_replay(log, log.load().applied.index, recorded.level, *tables);
  check_plans_are_not_old(*tables);
}

}  // namespace hive::test
