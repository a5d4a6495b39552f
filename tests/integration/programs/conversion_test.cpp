// The first start on data of the former storage format. tests/releases/recorded has folders that a release wrote.
#include <lmdb++.h>

#include <catch2/catch.hpp>

#include "tests/integration/support/node_fixture.hpp"
#include "tests/integration/support/small_disk.hpp"
#include "tests/power_cut/power_cut.hpp"
#include "tests/skip.hpp"

using namespace hive;
using namespace hive::test;
namespace fs = std::filesystem;

namespace {

/// The format of a folder that nobody uses, after it was set to `wanted` if that is not 0.
int format_of(const fs::path& folder, char wanted = 0) {
  auto env = lmdb::env::create();
  env.set_max_dbs(1).open(folder.c_str(), 0, 0600);
  auto transaction = lmdb::txn::begin(env);
  auto versions = lmdb::dbi::open(transaction, "hive");
  const lmdb::val row{"format_version"};
  const std::string bytes{0, 0, 0, wanted};
  lmdb::val value{bytes};
  REQUIRE((wanted != 0 ? versions.put(transaction, row, value) : versions.get(transaction, row, value)));
  const int found = value.data()[3];
  transaction.commit();
  return found;
}

/// Stops the node; its folder has the former format then, and this task.
task_id leave_former_data(node& server) {
  const auto made = server.connect()->create_task(task_of("noop"));
  REQUIRE(made);
  REQUIRE(server.stop() == 0);
  format_of(server.data_folder(), 1);
  return made->id;
}

}  // namespace

TEST_CASE("data of the former format are converted at the first start") {
  node server;
  const task_id before = leave_former_data(server);
  server.start();
  const auto after = server.connect()->create_task(task_of("noop"));
  REQUIRE(after);
  REQUIRE(server.stop() == 0);
  server.start();
  CHECK(server.connect()->get_task(before));
  CHECK(server.connect()->get_task(after->id));
  REQUIRE(server.stop() == 0);
  CHECK(format_of(server.data_folder()) == 4);
}

TEST_CASE("restore converts what it makes, and leaves its source in the former format") {
  node server;
  leave_former_data(server);
  const auto made = server.folder() / "restored";
  REQUIRE(run({program("hivectl"), "restore", server.data_folder() / "data.mdb", "--data-dir", made}).status == 0);
  CHECK(format_of(made) == 4);
  CHECK(format_of(server.data_folder()) == 1);
}

TEST_CASE("a conversion that loses its power at any write is finished by the next start") {
  std::mt19937 random{1873};
  node server;
  const task_id before = leave_former_data(server);
  const auto former = server.folder() / "former";
  fs::copy(server.data_folder(), former);
  std::size_t ends_at = 0;
  for (bool has_served = false; !has_served;) {
    REQUIRE(++ends_at < 100);
    CAPTURE(ends_at);
    fs::remove_all(server.data_folder());
    fs::copy(former, server.data_folder());
    power_cut power;
    const auto ports = server.data_folder() / "ports.json";  // is there once the node serves
    fs::remove(ports);
    process first(
        {program("hived"), "--data-dir", server.data_folder(), "--listen", "127.0.0.1:0", "--metrics-listen", ""},
        server.folder() / "first.log", power.environment({ends_at}));
    REQUIRE(eventually([&] { return (has_served = fs::exists(ports)) || !first.is_running(); }));
    first.kill();
    power.cut(server.data_folder(), random);

    server.start();
    CHECK(server.connect()->get_task(before));
    CHECK(server.ctl({"debug", "check"}).status == 0);
    REQUIRE(server.stop() == 0);
    const int format = format_of(server.data_folder());
    CHECK((format == 2 || format == 4));  // 4 if the start wrote a checkpoint
  }
  CHECK(ends_at > 3);
}

TEST_CASE("on a full disk a store is neither made nor converted") {
  const temporary_folder place;
  const last_will will;
  small_disk disk;
  const auto folder = place.path() / "disk";
  if (!disk.mount(folder, "8m", will)) {
    report_skipped("mounting a file system is not permitted here");
    return;
  }
  node server;
  leave_former_data(server);
  fs::create_directory(folder / "former");
  fs::copy(server.data_folder() / "data.mdb", folder / "former");
  const auto start_on = [&](const char* name) { return run({program("hived"), "--data-dir", folder / name}).status; };
  disk.fill(500'000);
  CHECK(start_on("former") == exit_status(errc::resource_exhausted));
  CHECK(format_of(folder / "former") == 1);
  disk.fill(0);
  CHECK(start_on("new") == exit_status(errc::resource_exhausted));
  // As a folder that was restored, which has no lock file yet.
  fs::remove(folder / "former" / "lock.mdb");
  disk.fill(0);
  CHECK(start_on("former") == exit_status(errc::resource_exhausted));
}
