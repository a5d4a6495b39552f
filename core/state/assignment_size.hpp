#pragma once

#include <cstdint>

#include "core/state/effects.hpp"

namespace hive::core {

// Every member builds the assignments of an entry that it applies, so these bounds are rules.
// The assignment that reaches one is the last; a single one is never too large.

/// An offer leases no further task once its assignments have this size.
inline constexpr std::uint64_t offer_bytes_max = 4ULL << 20;
/// An entry has no further offer once its assignments have this size.
inline constexpr std::uint64_t entry_assignment_bytes_max = 16ULL << 20;

/// Payload, item and inputs, and a fixed share for the rest. Not the size of the message, which differs between
/// versions.
[[nodiscard]] inline std::uint64_t size_of(const assignment& value) {
  constexpr std::uint64_t overhead_bytes = 256;
  constexpr std::uint64_t input_overhead_bytes = 64;
  std::uint64_t bytes = overhead_bytes + value.message.spec().payload().size() + value.message.item().size();
  for (const auto& input : value.message.inputs())
    bytes += input_overhead_bytes + input.step_name().size() + input.result().payload().size();
  for (const auto& entry : value.message.journal().entries())
    bytes += input_overhead_bytes + entry.key().name().size() + entry.value().size();
  return bytes;
}

}  // namespace hive::core
