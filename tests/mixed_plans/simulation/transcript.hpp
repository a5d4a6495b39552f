#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <stdexcept>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.hpp"

namespace hive::test::mixed {

/// A check has failed. The history ends with it.
class check_failure : public std::runtime_error {
 public:
  using std::runtime_error::runtime_error;
};

/// How often each feature has worked and each action has succeeded.
using coverage = std::map<std::string, std::uint64_t, std::less<>>;

/// What has happened in one history.
struct transcript {
  std::vector<std::string> lines;
  coverage seen;

  void count(std::string_view what) { ++seen[std::string{what}]; }
};

inline std::string id_text(std::uint64_t id) { return to_string(task_id{id}); }

/// The start of a value, in printable characters.
inline std::string excerpt(std::string_view value) {
  constexpr std::size_t bytes_max = 200;
  std::string text{value.substr(0, bytes_max)};
  for (char& letter : text) {
    if (letter < ' ' || letter > '~') letter = '?';
  }
  return value.size() <= bytes_max ? text : text + "... (" + std::to_string(value.size()) + " bytes)";
}

}  // namespace hive::test::mixed
