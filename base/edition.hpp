#pragma once

#include <cstdint>

#include "base/thread_setting.hpp"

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
  explicit edition_scope(edition chosen) : chosen_(chosen) {}
  explicit edition_scope(std::uint32_t stored) : edition_scope(static_cast<edition>(stored)) {}

  [[nodiscard]] static edition current() { return setting::current(); }

 private:
  using setting = thread_setting<edition_scope, edition::second>;

  setting chosen_;
};

inline bool has_second_edition() { return edition_scope::current() >= edition::second; }

/// The current edition, as a plan or schedule stores it.
inline std::uint32_t edition_number() { return static_cast<std::uint32_t>(edition_scope::current()); }

}  // namespace hive
