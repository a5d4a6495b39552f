#pragma once

#include <set>
#include <string>
#include <utility>
#include <vector>

namespace hive::expr {

/// Paths that expressions ask scopes for, each once, in the order in which they came. A large payload may have very
/// many.
class reference_list {
 public:
  void add(const std::vector<std::string>& path) {
    if (known_.insert(path).second) paths_.push_back(path);
  }
  [[nodiscard]] std::vector<std::vector<std::string>> take() && { return std::move(paths_); }

 private:
  std::vector<std::vector<std::string>> paths_;
  std::set<std::vector<std::string>> known_;
};

}  // namespace hive::expr
