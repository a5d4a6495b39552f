#pragma once

#include <utility>

namespace hive::expr {

/// Rules level 20 refuses quote() wherever some value could not be protected. From level 21, each value is judged by
/// itself (shell_script.hpp). This scope chooses the behavior of level 20 for its thread while it lives.
///
/// The change only accepts what was refused, so it follows the rules level and plans do not store it as an edition.
class strict_quote_scope {
 public:
  explicit strict_quote_scope(bool is_strict) : outer_(std::exchange(flag(), is_strict)) {}
  strict_quote_scope(const strict_quote_scope&) = delete;
  strict_quote_scope& operator=(const strict_quote_scope&) = delete;
  strict_quote_scope(strict_quote_scope&&) = delete;
  strict_quote_scope& operator=(strict_quote_scope&&) = delete;
  ~strict_quote_scope() { flag() = outer_; }

  [[nodiscard]] static bool is_strict() { return flag(); }

 private:
  static bool& flag() {
    thread_local bool is_strict = false;
    return is_strict;
  }

  bool outer_;
};

}  // namespace hive::expr
