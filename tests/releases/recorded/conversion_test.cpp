// The conversion of each release's data gives one result, wherever it is interrupted.
#include <catch2/catch.hpp>

#include <random>

#include "core/checker/check.hpp"
#include "core/tables/memory_tables.hpp"
#include "migration/conversion.hpp"
#include "replication/log/table_log_store.hpp"
#include "tests/integration/support/node_fixture.hpp"
#include "tests/power_cut/power_cut.hpp"
#include "tests/releases/recorded/recording.hpp"

namespace hive::test {
namespace {

namespace fs = std::filesystem;
using core::table;

core::memory_tables copy_of(const core::table_reader& tables) {
  core::memory_tables copy;
  for (std::size_t i = 0; i < core::table_count; ++i) {
    for (const auto& [at, row] : rows_of(tables, static_cast<table>(i))) copy.put(static_cast<table>(i), at, row);
  }
  return copy;
}

core::memory_tables read_recorded(const std::string& archive, const std::string& folder) {
  const temporary_folder place;
  unpack_recording(archive, place.path());
  return copy_of(*open_recorded_store(place.path() / folder)->read());
}

core::memory_tables converted(core::memory_tables tables, const migration::options& settings = {}) {
  while (migration::is_old(tables)) migration::convert_next(tables, settings);
  return tables;
}

std::vector<std::string> violations_of(const core::table_reader& tables) {
  const v1::CheckResponse checked = core::check(tables);
  return {checked.violations().begin(), checked.violations().end()};
}

/// The origin and the cluster id are random, and the numbers of the last events follow from the clock.
std::vector<std::string> tables_that_differ(const core::table_reader& left, const core::table_reader& right) {
  std::vector<std::string> names;
  for (std::size_t i = 0; i < core::table_count; ++i) {
    const auto where = static_cast<table>(i);
    const bool varies = where == table::meta || where == table::log_meta || where == table::event;
    if (varies ? left.size(where) != right.size(where) : rows_of(left, where) != rows_of(right, where))
      names.emplace_back(core::table_names.at(i));
  }
  return names;
}

std::vector<std::pair<std::string, std::string>> recorded_folders() {
  std::vector<std::pair<std::string, std::string>> folders{{"0.1.0-members", "data-1"}, {"1.1.0-stuck", "data-1"}};
  for (const recording& one : expected_recordings()) folders.emplace_back(one.name(), "data");
  for (const recording& one : listed_releases()) {
    folders.emplace_back(one.release + "-killed", "data-1");
    if (one.release != "1.0.0") folders.emplace_back(one.release + "-workload", "data");
  }
  return folders;
}

}  // namespace

TEST_CASE("every recorded folder converts to the same consistent tables, whether at once or row by row") {
  const auto [archive, folder] = GENERATE(from_range(recorded_folders()));
  INFO(archive);
  const core::memory_tables old = read_recorded(archive, folder);
  const core::memory_tables at_once = converted(old);
  CHECK(violations_of(at_once) == std::vector<std::string>{});
  CHECK(tables_that_differ(at_once, converted(old, {.transaction_bytes = 1})) == std::vector<std::string>{});
}

TEST_CASE("the log of each release converts to consistent tables, wherever it ends") {
  constexpr replication::log_index cuts = 50;
  const recording recorded = GENERATE(from_range(listed_releases()));
  core::memory_tables member = read_recorded(recorded.name(), "member");
  replication::table_log_store log{member};
  const replication::stored_state whole = log.load();
  for (replication::log_index cut = cuts; cut > 0; --cut) {
    const replication::log_index last = whole.first + (whole.last - whole.first) * cut / cuts;
    CAPTURE(recorded.release, last);
    if (last < log.load().last) log.truncate(last + 1, log.load().last);
    if (!migration::is_old(member)) break;  // the first entries of 1.4.0 have no old plan
    core::memory_tables tables = converted(member);
    CHECK(replication::table_log_store{tables}.load().origin.converted_through == last);
    CHECK(tables.size(table::failed_timer) == 0);
    CHECK(violations_of(tables) == std::vector<std::string>{});
  }
}

TEST_CASE("a member that loses its power at any write of the conversion ends with the same tables") {
  std::mt19937 random{2417};
  const std::string archive = GENERATE("0.1.0-members", "1.0.0-killed", "1.2.0-killed");
  const core::memory_tables expected = converted(read_recorded(archive, "data-1"));
  std::size_t ends_at = 0;
  for (bool has_finished = false; !has_finished;) {
    REQUIRE(++ends_at < 200);
    CAPTURE(archive, ends_at);
    const temporary_folder place;
    unpack_recording(archive, place.path());
    const fs::path data = place.path() / "data-1";
    power_cut power;
    // Without the cluster's settings, the node refuses the folder right after the conversion.
    process node{{program("hived"), "--data-dir", data, "--listen", "127.0.0.1:0", "--metrics-listen", ""},
                 place.path() / "hived.log",
                 power.environment({ends_at})};
    REQUIRE(eventually([&] { return !node.is_running(); }, std::chrono::seconds{120}));
    has_finished = node.output().contains("belongs to node");
    power.cut(data, random);

    const auto store = open_recorded_store(data);
    REQUIRE(migration::convert_if_old(*store));
    CHECK(tables_that_differ(expected, *store->read()) == std::vector<std::string>{});
    CHECK(replication::table_log_store{*store->write()}.load().origin.id != 0);
  }
  CHECK(ends_at > 14);  // the stages and the first transaction
}

}  // namespace hive::test
