#pragma once

#include <cstdint>
#include <string_view>

#include "core/tables/keys.hpp"
#include "core/tables/table.hpp"

/// The random number that tells one cluster's data from another's. A standalone node has one too. It is a replicated
/// row, which the first raise of the rules level writes. A restore or recovery draws its lower half again, so a copy
/// differs from its source but can be recognized as related.
namespace hive::core {

inline constexpr std::string_view cluster_id_key = "cluster_id";

/// 0 if the tables have none.
inline std::uint64_t read_cluster_id(const table_reader& tables) {
  return read_u64(tables.get(table::meta, cluster_id_key).value_or(""), 0);
}

/// The half that restores keep.
constexpr std::uint64_t origin_of(std::uint64_t cluster_id) { return cluster_id & 0xFFFF'FFFF'0000'0000ULL; }

}  // namespace hive::core
