// A follower of this version applies the log of a release, and must store what that release stored.
#include <catch2/catch.hpp>

#include "actors/entries/entry_machine.hpp"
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

}  // namespace

TEST_CASE("the log of each release replays to the same bytes") {
  const recording recorded = GENERATE(from_range(expected_recordings()));
  INFO(recorded.name());
  const temporary_folder folder;
  unpack_recording(recorded.name(), folder.path());

  node_fixture node;
  node.context->config.node.data_dir = folder.path().string();
  node.context->config.cluster.name = "recorded";  // from level 20, only a member keeps the digest
  entry_machine follower{node.context};
  REQUIRE(follower.load());
  const auto member = open_recorded_store(folder.path() / "member");
  const auto member_tables = member->write();
  const replication::table_log_store log{*member_tables};
  const replication::stored_state stored = log.load();
  REQUIRE(stored.last > stored.applied.index + 500);
  const auto replayed = node.store.write();
  log.scan(stored.applied.index + 1, stored.last,
           [&](replication::log_index index, const auto& entry) { follower.apply(index, entry->payload, *replayed); });

  CHECK(follower.state().rules_level == recorded.level);
  const auto data = open_recorded_store(folder.path() / "data");
  const auto expected = data->read();
  for (std::size_t i = 0; i < core::table_count; ++i) {
    const auto where = static_cast<core::table>(i);
    INFO("table " << core::table_names.at(i));
    CHECK(first_difference(rows_of(*expected, where), rows_of(*replayed, where)) == std::string{});
  }
}

}  // namespace hive::test
