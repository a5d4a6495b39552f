#pragma once

#include <cstdint>
#include <utility>

#include "base/wording.hpp"

namespace hive {

/// The meaning of expressions, templates and cron lines. A plan or schedule keeps the edition that it was stored with.
/// The numbers are stored.
enum class edition : std::uint32_t {
  /// Rules levels up to 19.
  first = 0,
  /// Numbers keep their spelling, values cannot become shell code, and there are more functions and cron forms.
  second = 1,
};

/// Sets the edition of its thread while it lives. Without a scope, the newest edition applies.
class edition_scope {
 public:
  explicit edition_scope(edition chosen) : outer_(std::exchange(chosen_edition(), chosen)) {}
  explicit edition_scope(std::uint32_t stored) : edition_scope(static_cast<edition>(stored)) {}
  edition_scope(const edition_scope&) = delete;
  edition_scope& operator=(const edition_scope&) = delete;
  edition_scope(edition_scope&&) = delete;
  edition_scope& operator=(edition_scope&&) = delete;
  ~edition_scope() { chosen_edition() = outer_; }

  /// A command below rules level 20 always has the first edition.
  [[nodiscard]] static edition current() { return wording_scope::is_level_19() ? edition::first : chosen_edition(); }

 private:
  static edition& chosen_edition() {
    thread_local edition chosen = edition::second;
    return chosen;
  }

  edition outer_;
};

inline bool has_second_edition() { return edition_scope::current() >= edition::second; }

/// The current edition, as a plan or schedule stores it.
inline std::uint32_t edition_number() { return static_cast<std::uint32_t>(edition_scope::current()); }

}  // namespace hive
