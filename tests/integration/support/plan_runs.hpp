#pragma once

#include <chrono>
#include <fstream>
#include <string>
#include <vector>

#include <catch2/catch.hpp>

#include "tests/integration/support/ask_hivectl.hpp"

/// Plan files on a real node, by hivectl.
namespace hive::test {

constexpr int status_not_completed = 3;

inline std::string example(const std::string& name) {
  return std::string{HIVE_SOURCE_FOLDER "/examples/plans/"} + name + ".yaml";
}

inline std::string submitted(const node& server, std::vector<std::string> arguments) {
  arguments.insert(arguments.begin(), {"plan", "submit"});
  return ask(server, std::move(arguments)).at("plan_id").get<std::string>();
}

/// "build completed", a line each, in the order of the document.
inline std::string states(const node& server, const std::string& plan) {
  std::string text;
  const nlohmann::json status = ask(server, {"plan", "status", "--steps", plan});
  for (const nlohmann::json& step : status.at("steps")) {
    text += step.at("name").get<std::string>() + " " + step.at("state").get<std::string>() + "\n";
  }
  return text;
}

/// Waits until the plan has ended; how.
inline std::string end_of(const node& server, const std::string& plan) {
  const auto waited = server.ctl({"task", "wait", plan, "--for", "60s"});
  CHECK((waited.status == 0 || waited.status == status_not_completed));
  return ask(server, {"task", "get", plan}).at("status").at("state").get<std::string>();
}

/// The answer is refused until somebody is asked.
inline finished answered(const node& server, const std::vector<std::string>& words) {
  finished done;
  CHECK(eventually([&] { return (done = server.ctl(words)).status == 0; }, std::chrono::seconds{30}));
  return done;
}

inline std::string output_of(const node& server, const std::string& plan, const std::string& step) {
  const nlohmann::json status = ask(server, {"plan", "status", "--steps", plan});
  for (const nlohmann::json& view : status.at("steps")) {
    if (view.at("name") == step) return server.ctl({"task", "result", view.at("task_id"), "--stdout"}).output;
  }
  return "there is no step " + step;
}

inline std::string plan_file(const node& server, const std::string& text) {
  const auto path = server.folder() / "plan.yaml";
  std::ofstream{path} << text;
  return path.string();
}

}  // namespace hive::test
