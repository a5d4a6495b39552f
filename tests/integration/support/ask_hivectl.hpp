#pragma once

#include <catch2/catch.hpp>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "tests/integration/support/node_fixture.hpp"

namespace hive::test {

/// What hivectl answers as JSON. It must succeed.
inline nlohmann::json ask(const node& server, std::vector<std::string> arguments) {
  arguments.insert(arguments.begin(), {"-o", "json"});
  const auto done = server.ctl(arguments);
  INFO(done.output);
  REQUIRE(done.status == 0);
  // The output includes stderr, and some tests use a limit that is not set.
  const std::size_t start = done.output.starts_with("warning: the limit ") ? done.output.find('\n') : 0;
  return nlohmann::json::parse(done.output.substr(start));
}

/// `hivectl task create OPTIONS -- sh -c SCRIPT`; the task's id.
inline std::string created(const node& server, std::vector<std::string> options, const std::string& script) {
  options.insert(options.begin(), {"task", "create"});
  options.insert(options.end(), {"--", "sh", "-c", script});
  return ask(server, std::move(options)).at("task_id").get<std::string>();
}

inline std::string state_of(const node& server, const std::string& task) {
  return ask(server, {"task", "get", task}).at("status").at("state").get<std::string>();
}

inline bool becomes(const node& server, const std::string& task, const std::string& state) {
  return eventually([&] { return state_of(server, task) == state; });
}

inline std::string explained(const node& server, const std::string& task) {
  return server.ctl({"task", "explain", task}).output;
}

}  // namespace hive::test
