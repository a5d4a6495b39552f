#pragma once

#include <cstdint>
#include <optional>

#include "actors/entries/entry_result.hpp"
#include "core/tables/table.hpp"

/// How the leader carries out only one try of a call. It looks the call up before it executes the request's commands,
/// and stores their outcomes with one more command in the same entry.
namespace hive {

/// Sets the outcomes or the refusal of a write that must not be executed: another try has been answered, its id was
/// used for something else, its work has been purged, or it is so old that an answer may have been forgotten. False for
/// any other write.
bool answer_from_memory(const core::table_reader& tables, pending_write& write);

/// The command that remembers an executed write. Nothing if it has no call, or if idempotency keys cover it.
/// `answer_bytes`: the size of the answers that the entry has so far; increased by this one.
std::optional<v1::Command> remember_answer(const pending_write& write, std::uint64_t& answer_bytes);

}  // namespace hive
