// hivectl debug log: what the redo log of a data folder says to people.
#include <catch2/catch.hpp>
#include <nlohmann/json.hpp>

#include "tests/integration/support/node_fixture.hpp"

using namespace hive;
using namespace hive::test;

namespace {

finished read_log(const std::string& folder, std::vector<std::string> more = {}) {
  std::vector<std::string> arguments{program("hivectl"), "debug", "log", "--data-dir", folder};
  arguments.insert(arguments.end(), more.begin(), more.end());
  return run(arguments);
}

}  // namespace

TEST_CASE("the redo log of a node that runs, was killed or has stopped can be read, row by row") {
  node server;
  const auto made = server.connect()->create_task("noop", "\"seen\"");
  REQUIRE(made);
  const std::string id = to_string(made->id);
  SECTION("it runs") {}
  SECTION("it was killed") { server.kill(); }
  SECTION("it has stopped") { REQUIRE(server.stop() == 0); }
  const auto plain = read_log(server.data_folder().string());
  INFO(plain.output);
  CHECK(plain.status == 0);
  CHECK(plain.output.find("batch 1  generation ") != std::string::npos);
  CHECK(plain.output.find("put   task_spec  " + id) != std::string::npos);
  CHECK(plain.output.find("seen") == std::string::npos);
  const auto full = read_log(server.data_folder().string(), {"--values", "--output", "json"});
  REQUIRE(full.status == 0);
  bool is_found = false;
  for (const auto& batch : nlohmann::json::parse(full.output)) {
    for (const auto& change : batch["changes"])
      is_found =
          is_found || (change["table"] == "task_spec" && change["key"] == id && change["value"]["payload"] == "seen");
  }
  CHECK(is_found);
}

TEST_CASE("a payload of 512 bytes has a row of its own, which is shown with the values only") {
  const std::size_t bytes = GENERATE(511U, 512U);
  const std::string text(bytes - 2, 'p');
  node server;
  const auto made = server.connect()->create_task("noop", '"' + text + '"');
  REQUIRE(made);
  const std::string folder = server.data_folder().string();
  const auto plain = read_log(folder);
  CHECK((plain.output.find("put   task_payload  " + to_string(made->id)) != std::string::npos) == (bytes == 512));
  CHECK(plain.output.find(text) == std::string::npos);
  CHECK_THAT(read_log(folder, {"--values"}).output, Catch::Contains(text));
}

TEST_CASE("a folder without a redo log is refused with its name") {
  const temporary_folder folder;
  const auto refused = read_log(folder.path().string());
  CHECK(refused.status == exit_status(errc::not_found));
  CHECK(refused.output.find("redo.0 does not exist") != std::string::npos);
}
