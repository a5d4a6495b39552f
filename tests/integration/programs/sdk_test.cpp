// Programs of the SDK as a user writes them (examples/): where they find the node, and what they say when they do not.
#include <catch2/catch.hpp>
#include <csignal>
#include <filesystem>
#include <fstream>
#include <utility>

#include "tests/integration/support/tls_fixture.hpp"

using namespace hive;
using namespace hive::test;
using namespace std::chrono_literals;

namespace {

/// What the example worker makes of the name "you".
void check_greeting(const finished& ended) {
  INFO(ended.output);
  CHECK(ended.status == 0);
  CHECK(ended.output.find("completed") != std::string::npos);
}

const std::vector<std::string> greet_you{"task",  "create", "--type", "greet", "--payload", R"({"name":"you"})",
                                         "--wait"};

bool says(const process& worker, const std::string& text) {
  return eventually([&] { return worker.output().find(text) != std::string::npos; }, 60s);
}

}  // namespace

TEST_CASE("the example worker finds the node as hivectl does") {
  const node server;
  std::vector<std::string> environment;
  std::vector<std::string> command{program("greeter")};
  SECTION("by HIVE_ENDPOINT") { environment = server.environment(); }
  SECTION("by the file that HIVE_CONFIG names") {
    const auto file = server.folder() / "client.toml";
    std::ofstream(file) << "[client]\nendpoint = \"" << server.endpoint() << "\"\n";
    environment = {"HIVE_CONFIG=" + file.string()};
  }
  SECTION("by hive.toml in its folder") {
    const auto folder = server.folder() / "home";
    std::filesystem::create_directory(folder);
    std::ofstream(folder / "hive.toml") << "[client]\nendpoint = \"" << server.endpoint() << "\"\n";
    command = {"sh", "-c", "cd '" + folder.string() + "' && exec '" + program("greeter") + "'"};
  }
  process worker{command, server.folder() / "greeter.log", environment};
  check_greeting(server.ctl(greet_you));
  worker.signal(SIGTERM);
  CHECK(worker.wait(60s) == 0);
}

TEST_CASE("the example worker uses the certificate that the settings name") {
  const secure_node node;
  process worker{{program("greeter")},
                 node.server.folder() / "greeter.log",
                 node.issued.environment("w1", node.server.endpoint())};
  check_greeting(node.ctl("me", greet_you));
}

TEST_CASE("a worker of the SDK ends with words when its settings are wrong") {
  const temporary_folder folder;
  const auto broken = folder.path() / "broken.toml";
  std::ofstream(broken) << "[client]\nendpoin = \"127.0.0.1:1\"\n";
  const std::vector<std::pair<std::string, std::string>> cases{
      {"HIVE_ENDPOINT=nowhere", "client.endpoint"},
      {"HIVE_CONFIG=/no/such/hive.toml", "/no/such/hive.toml"},
      {"HIVE_CONFIG=" + folder.path().string(), folder.path().string()},
      {"HIVE_CONFIG=" + broken.string(), "broken.toml:2"},
      {"HIVE_CLIENT_LOG_FILE=" + broken.string() + "/log", "log file"},
      {"HIVE_CLIENT_TLS_CERTIFICATE=/no/such/me.crt", "client.tls_"},
  };
  for (const auto& [setting, says_what] : cases) {
    INFO(setting);
    const auto ended = run({program("greeter")}, {setting});
    INFO(ended.output);
    CHECK(ended.status == 1);
    CHECK(ended.output.find(says_what) != std::string::npos);
  }
}

TEST_CASE("a worker of the SDK says that it has no connection, and when it has one again") {
  node server;
  REQUIRE(server.stop() == 0);
  process worker{{program("greeter")}, server.folder() / "greeter.log", server.environment()};
  CHECK(says(worker, "no connection to a node endpoints=\"" + server.endpoint()));
  server.start();
  CHECK(says(worker, "connected to a node endpoint=" + server.endpoint()));
  check_greeting(server.ctl(greet_you));
}

TEST_CASE("a worker of the SDK that is refused for want of a certificate says so") {
  const secure_node node;
  process worker{{program("greeter")}, node.server.folder() / "greeter.log", node.server.environment()};
  CHECK(says(worker, "requires TLS"));
}
