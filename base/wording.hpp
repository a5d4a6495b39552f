#pragma once

#include <string>
#include <string_view>
#include <utility>

namespace hive {

/// While an object of this class lives, reworded() gives its thread the texts of rules level 19. The state machine
/// holds one for each command: below level 20, members compare stored messages byte for byte.
class wording_scope {
 public:
  explicit wording_scope(bool is_level_19) : outer_(std::exchange(flag(), is_level_19)) {}
  wording_scope(const wording_scope&) = delete;
  wording_scope& operator=(const wording_scope&) = delete;
  ~wording_scope() { flag() = outer_; }

  [[nodiscard]] static bool is_level_19() { return flag(); }

 private:
  static bool& flag() {
    thread_local bool is_level_19 = false;
    return is_level_19;
  }

  bool outer_;
};

/// A message that the rules can store, and whose text has changed since level 19. `current` may be edited freely;
/// `at_level_19` must never change. A message that only level 20 or a later one can produce needs no such pair.
inline std::string reworded(std::string_view current, std::string_view at_level_19) {
  return std::string{wording_scope::is_level_19() ? at_level_19 : current};
}

}  // namespace hive
