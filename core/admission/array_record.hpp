#pragma once

#include <cstdint>

#include "core/scope/array_rows.hpp"
#include "core/state/machine_state.hpp"

/// Internal to core: the record of an array, for the rules that change it.
namespace hive::core {

struct array_record {
  std::uint64_t id = 0;
  v1::Array row;
  std::uint32_t offered = 0;  // items that the ready index says may be taken
  std::size_t read_at = 0;    // undo_log::mark() when `row` was last read or stored
};

/// Throws broken_invariant if there is none.
array_record require_array(const context& on, std::uint64_t id);
/// Writes the record, and brings the ready index into line: an array has one row there while workers may take items.
/// Asserts that no other rule has changed the array since this record was read.
void store_array(context& on, array_record& array);

}  // namespace hive::core
