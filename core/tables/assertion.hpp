#pragma once

#include <cstdint>

/// Throws broken_invariant, with the file, line and condition, unless the condition holds. `on` is the rule's context.
///
/// A node raises only from feature::assertions, because a follower must apply whatever an older leader applied. Tests
/// raise at every level. A failed assertion fails a user's task, so it must hold for all input and all stored data.
#define HIVE_ASSERT(on, condition) HIVE_ASSERT_AT((on).level(), condition)

/// HIVE_ASSERT for code that has a rules level but no context.
#define HIVE_ASSERT_AT(level, condition) \
  ((condition) ? void() : ::hive::core::fail_assertion((level), #condition, __FILE__, __LINE__))

namespace hive::core {

/// Set by the main() of the test programs, before any thread starts.
inline bool asserts_at_every_level = false;

[[gnu::cold]] void fail_assertion(std::uint64_t level, const char* condition, const char* file, int line);

}  // namespace hive::core
