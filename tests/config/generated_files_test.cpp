#include <catch2/catch.hpp>

#include "config/config.hpp"
#include "tests/generated_file.hpp"
#include "tests/temporary_folder.hpp"

using namespace hive;
using namespace hive::config;

TEST_CASE("generated docs: the configuration page says what the table of settings says") {
  test::check_generated(HIVE_SOURCE_DIR "/docs/reference/configuration.md", configuration_reference());
}

TEST_CASE("generated docs: deploy/hive.toml is the sample that the table of settings gives") {
  test::check_generated(HIVE_SOURCE_DIR "/deploy/hive.toml", sample_node_config());
}

TEST_CASE("the sample changes nothing, and neither does the sample with every comment mark taken off") {
  const test::temporary_folder folder;
  const std::string sample = sample_node_config();
  const auto commented = load_node_config(folder.write("sample.toml", sample), {});
  REQUIRE(commented);
  CHECK(print_node_config(*commented) == print_node_config({}));

  std::istringstream lines(sample);
  std::string active;
  for (std::string line; std::getline(lines, line);) {
    const bool is_setting =
        line.starts_with("# ") && line.find(" = ") != std::string::npos && line.find('(') == std::string::npos;
    active += (is_setting ? line.substr(2) : line) + "\n";
  }
  const std::string path = folder.write("active.toml", active);
  const auto node = load_node_config(path, {});
  if (!node) FAIL(node.failure().message);
  node_config defaults;
  defaults.tasks.are_attempts_chosen = true;  // the setting's description says what that changes
  CHECK(print_node_config(*node) == print_node_config(defaults));
  const auto client = load_client_config(path, {});
  if (!client) FAIL(client.failure().message);
  CHECK(client->endpoint == client_config{}.endpoint);
}
