#pragma once

#include <cstdint>

#include "core/journal/journal_rows.hpp"

/// Internal to core: what the retry of a structured run does with a call, so that no child's work is done twice.
namespace hive::core {

enum class call_fate : std::uint8_t {
  new_child,
  same_child,  // it has completed, or is detached and live
  // The others prevent the retry.
  child_is_live,
  child_has_begun,
  child_is_lost,  // it was purged or rerun, or its result did not fit into the journal
};
inline bool prevents_retry(call_fate fate) { return fate != call_fate::new_child && fate != call_fate::same_child; }

/// For an entry that retry_scope removes. An entry without a child has the fate `new_child`.
call_fate fate_of_call(const context& on, const v1::JournalEntry& call);

/// For the fate `same_child`: the call gets its child's result under a new number, or waits for it again.
void reattach_call(const open_journal& journal, const v1::JournalEntry& call);

/// [stores] Notes that `by` has taken over the work of the finished task `id`, which can then no longer be retried.
void mark_replaced(context& on, task_id id, task_id by);

}  // namespace hive::core
