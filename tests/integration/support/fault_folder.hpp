#pragma once

#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

#include "tests/temporary_folder.hpp"

namespace hive::test {

/// Faults of tests/integration/support/fault_points.cpp, by name.
class fault_folder {
 public:
  [[nodiscard]] std::vector<std::string> environment() const {
    // The sanitizers want to be first, and are not the ones that matter here.
    return {std::string("LD_PRELOAD=") + HIVE_TEST_FAULT_POINTS, "HIVE_TEST_FAULTS=" + folder_.path().string(),
            "ASAN_OPTIONS=verify_asan_link_order=0:detect_leaks=0"};
  }
  /// Other processes see the fault as a whole.
  void set(const std::string& name, const std::string& content = {}) const {
    const auto draft = folder_.path() / "draft";
    std::ofstream(draft) << content << '\n';
    std::filesystem::rename(draft, folder_.path() / name);
  }
  void clear(const std::string& name) const { std::filesystem::remove(folder_.path() / name); }
  [[nodiscard]] bool is_set(const std::string& name) const { return std::filesystem::exists(folder_.path() / name); }

 private:
  temporary_folder folder_;
};

}  // namespace hive::test
