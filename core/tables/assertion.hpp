#pragma once

/// Throws broken_invariant, with the file, line and condition, unless the condition holds.
///
/// A failed assertion fails a user's task, so it must hold for all input and all stored data. A follower must apply
/// whatever the previous release's leader has applied, so a new assertion must also hold there.
#define HIVE_ASSERT(condition) ((condition) ? void() : ::hive::core::fail_assertion(#condition, __FILE__, __LINE__))

namespace hive::core {

[[noreturn, gnu::cold]] void fail_assertion(const char* condition, const char* file, int line);

}  // namespace hive::core
