#pragma once

#include <cstdint>

#include "core/tables/keys.hpp"
#include "core/tables/table.hpp"

namespace hive::core {

/// The changes to the rules since the last release. The value of each is the rules level from which it applies
/// (core/state/rules_level.hpp). The first commit after a release deletes them, and the branches that test them.
/// That commit also rewords the stored messages that speak of "a strict plan", which level 23 must still write.
enum class feature : std::uint32_t {
  strict_calls = 24,  // a worker that declares its workflows need not ask for the refusal of useless calls
  shell_groups = 24,  // a step fails if a value reaches a shell through a compound command
};

constexpr bool has_feature(std::uint64_t level, feature wanted) { return level >= static_cast<std::uint32_t>(wanted); }

/// The rules level of the tables, or 0 if it was never raised.
inline std::uint64_t stored_level(const table_reader& tables) {
  return read_u64(tables.get(table::meta, "rules_level").value_or(""), 0);
}

}  // namespace hive::core
