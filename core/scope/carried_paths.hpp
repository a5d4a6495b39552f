#pragma once

#include <cstdint>

#include "base/external_inputs.hpp"
#include "core/tables/table.hpp"

namespace hive::core {

/// Adds the local inputs that a step or item may have inherited to its direct `inputs`, marked `is_carried`. Its
/// lineage has only their digest, so this visits the tasks before it. If those are too many, it takes all inputs of the
/// outermost plan and its sub-plans, so it may add more than the key covers. Returns false, and adds nothing, if those
/// are too many as well.
[[nodiscard]] bool add_carried_paths(const table_reader& tables, std::uint64_t task, input_list& inputs);

}  // namespace hive::core
