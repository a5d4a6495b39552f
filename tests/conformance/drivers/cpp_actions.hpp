#pragma once

#include <chrono>
#include <filesystem>
#include <fstream>
#include <functional>
#include <iterator>
#include <stdexcept>
#include <string>
#include <thread>

#include <nlohmann/json.hpp>

/// What the two C++ drivers share.
namespace conformance {

namespace fs = std::filesystem;
using json = nlohmann::ordered_json;

/// Unwinds the actions of a task or step that was told to stop.
struct stopped : std::runtime_error {
  stopped() : std::runtime_error("stopped") {}
};

inline std::string repeated(const json& what) {
  const auto& text = what.at("text").get_ref<const std::string&>();
  std::string all;
  for (int left = what.value("times", 1); left > 0; --left) all += text;
  return all;
}

inline void note(const fs::path& folder, const std::string& text) {
  std::ofstream{folder / "notes", std::ios::app} << text + "\n";
}

/// Waits for a gate in the folder. Throws `stopped` if `is_stopped` is given, and returns true first.
inline void await_gate(const fs::path& folder, const std::string& gate, const std::function<bool()>& is_stopped = {}) {
  while (!fs::exists(folder / gate)) {
    if (is_stopped && is_stopped()) {
      note(folder, "stopped");
      throw stopped{};
    }
    std::this_thread::sleep_for(std::chrono::milliseconds{20});  // sleep-allowed: polls for the gate
  }
}

/// The payload's actions, unless a scenario has deployed others.
inline json deployed_actions(const json& payload) {
  if (!payload.contains("code")) return payload.at("actions");
  std::ifstream code{fs::path{payload.at("folder").get<std::string>()} / payload.at("code").get<std::string>()};
  return code ? json::parse(code) : payload.at("actions");
}

/// The actions with which the action `restart` begins again: one for each value so far, and then those after it.
inline json restarted_actions(const json& values, const json::const_iterator& restart, const json& actions) {
  json rest = json::array();
  for (const json& value : values) rest.push_back({{"value", value}});
  rest.insert(rest.end(), std::next(restart), actions.end());
  return rest;
}

}  // namespace conformance
