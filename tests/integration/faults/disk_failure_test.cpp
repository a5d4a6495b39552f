// A disk that fails in a write: the node ends, and is started anew from what the disk has.
#include <catch2/catch.hpp>
#include <fstream>

#include "tests/integration/support/fault_folder.hpp"
#include "tests/integration/support/node_fixture.hpp"

using namespace hive;
using namespace hive::test;
using namespace std::chrono_literals;

namespace {

constexpr int actor_ended_status = 30;

}  // namespace

TEST_CASE("a node whose disk failed to make a write durable ends, and its next start has all that was acknowledged") {
  const fault_folder faults;
  node server({}, faults.environment());
  const auto kept = server.connect()->create_task(task_of("noop"));
  REQUIRE(kept);
  // The data file is written by a checkpoint, or by the commit itself if that is large.
  const auto [fault, payload_bytes] =
      GENERATE(table<const char*, std::size_t>({{"fail_sync", 1}, {"fail_data_sync", 1}, {"fail_data_sync", 200'000}}));
  CAPTURE(fault, payload_bytes);
  REQUIRE(server.stop() == 0);  // so that no checkpoint is under way
  server.start();
  const auto payload = server.folder() / "payload";
  std::ofstream(payload) << '"' << std::string(payload_bytes, 'x') << '"';
  faults.set(fault);
  // Its answer may come before the end, and says that it is not known to be done.
  static_cast<void>(
      server.ctl({"--timeout", "2s", "task", "create", "--type", "noop", "--payload", "@" + payload.string()}));
  CHECK(server.hived().wait(30s) == actor_ended_status);
  CHECK(server.hived().output().find("a part of the node has ended part=storage") != std::string::npos);
  server.start();
  CHECK(server.connect()->get_task(kept->id));
  CHECK(server.connect()->create_task(task_of("noop")));
  CHECK(server.ctl({"debug", "check"}).status == 0);
}

TEST_CASE("a write to the data file that is cut short is a disk without room for a moment, and ends no node") {
  const fault_folder faults;
  node server({}, faults.environment());
  const auto connection = server.connect();
  faults.set("short_write");
  REQUIRE(eventually([&] { return connection->create_task(task_of("noop")) && !faults.is_set("short_write"); }));
  CHECK(server.hived().wait(2s) == -1);  // it looks at its storage once a second
  CHECK(connection->create_task(task_of("noop")));
  CHECK(server.stop() == 0);
}

TEST_CASE("a node whose disk failed three times within ten minutes waits for a person") {
  const fault_folder faults;
  node server({}, faults.environment());
  const auto file = server.data_folder() / "disk-failures.txt";
  std::ofstream(file) << "1000\n2000\n";  // long ago
  for (int failures = 0; failures < 3; ++failures) {
    if (failures > 0) server.start();
    faults.set("fail_sync");
    static_cast<void>(server.ctl({"--timeout", "2s", "task", "create", "--type", "noop"}));
    REQUIRE(server.hived().wait(30s) == actor_ended_status);
  }
  const auto refused = run({program("hived"), "--data-dir", server.data_folder()});
  CHECK(refused.status == exit_status(errc::failed_precondition));
  CHECK_THAT(refused.output, Catch::Contains(file.string()));
  std::filesystem::remove(file);
  server.start();
  CHECK(server.connect()->create_task(task_of("noop")));
}
