#pragma once

#include <cstdint>
#include <functional>
#include <string_view>

#include "base/result.hpp"
#include "core/tables/table.hpp"
#include "core/validation/limits.hpp"
#include "persistence/store.hpp"

/// Converts the data of earlier releases to today's rules, before any core::machine loads it
/// (docs/internals/migration.md).
namespace hive::migration {

struct options {
  core::core_limits limits = {};  // apply to data that stores none
  /// Called before each transaction, with a description of its stage.
  std::function<void(std::string_view)> on_progress = {};
  /// A transaction takes no further row once it has read this much.
  std::uint64_t transaction_bytes = 4ULL << 20U;
};

/// Whether these tables need a conversion, or the rest of one. Throws core::table_error.
bool is_old(core::table_transaction& tables);

/// Whether a member at this rules level must be converted before it applies this entry of the log.
bool is_old_entry(std::uint64_t level, std::uint64_t index, std::string_view payload);

/// Does the next transaction's part of the conversion. Call it while is_old() is true. Throws core::table_error.
void convert_next(core::table_transaction& tables, const options& settings);

/// Converts the store if it is old, in many transactions. The next call continues after a crash or a failure.
/// failed_precondition: no release wrote this data. resource_exhausted: the storage is full.
result<void> convert_if_old(persistence::store& store, const options& settings = {});

}  // namespace hive::migration
