#pragma once

#include <chrono>
#include <filesystem>
#include <fstream>
#include <functional>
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

}  // namespace conformance
