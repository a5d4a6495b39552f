#pragma once

#include <utility>

namespace hive {

/// Rules level 21 understands text that level 20 refuses or misreads:
///
/// - quote() in a place where only some values can be protected (core/expr/shell/shell_script.hpp);
/// - shells behind more launchers, such as micromamba (core/expr/shell/command_words.hpp);
/// - backslashes and apostrophes of a value in a bash array inside $( );
/// - the units Gi, G and m, and min() in a resource request (base/resources.hpp);
/// - 10.0 for an integer parameter and in range().
///
/// This scope chooses the behavior of level 20 for its thread while it lives. The changes follow the rules level, so
/// plans do not store them as an edition.
class level_20_syntax_scope {
 public:
  explicit level_20_syntax_scope(bool is_active) : outer_(std::exchange(flag(), is_active)) {}
  level_20_syntax_scope(const level_20_syntax_scope&) = delete;
  level_20_syntax_scope& operator=(const level_20_syntax_scope&) = delete;
  level_20_syntax_scope(level_20_syntax_scope&&) = delete;
  level_20_syntax_scope& operator=(level_20_syntax_scope&&) = delete;
  ~level_20_syntax_scope() { flag() = outer_; }

  [[nodiscard]] static bool is_active() { return flag(); }

 private:
  static bool& flag() {
    thread_local bool is_active = false;
    return is_active;
  }

  bool outer_;
};

inline bool has_newer_syntax() { return !level_20_syntax_scope::is_active(); }

}  // namespace hive
