#pragma once

#include <cstdint>
#include <string_view>

#include "core/tables/keys.hpp"

/// The rows of table::counter that core/admission/signature_budget.hpp keeps.
namespace hive::core {

/// The number of owners that have a charge. It is also the prefix of their rows.
inline constexpr std::string_view charged_owners_counter = "o";

/// The number of signatures that are charged to a task or plan.
inline key signature_charge_counter(std::uint64_t owner) { return key{}.bytes(charged_owners_counter).u64(owner); }

}  // namespace hive::core
