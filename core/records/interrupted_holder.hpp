#pragma once

#include <optional>
#include <string_view>

#include "base/json_scanner.hpp"
#include "core/records/journal_reader.hpp"
#include "core/records/key_holder_rows.hpp"
#include "core/records/record_reader.hpp"
#include "core/records/stream_rows.hpp"

namespace hive::core {

/// An entity publishes the state that exists only in its run as "state", which is an object or an array. Any other
/// value of that name, such as "packing", is an ordinary function's progress.
inline bool has_entity_state(const table_reader& tables, task_id id) {
  const std::string_view value = tables.get(table::published, published_row(id.value, "state")).value_or("");
  const std::size_t start = skip_json_space(value, 0);
  return start < value.size() && (value[start] == '{' || value[start] == '[');
}

inline bool is_guarded_entity(const table_reader& tables, task_id id, const v1::TaskStatus& status) {
  return status.run().is_guarded() && status.has_published() && has_entity_state(tables, id);
}

/// Whether the task may be an entity that has no state yet: signals with a start have reached it, it has taken none,
/// and it is guarded or a sender has set `keeps_signals`. A key that lasts always needs no such protection.
inline bool keeps_first_signals(const table_reader& tables, task_id id, const v1::TaskStatus& status) {
  if (!status.has_keyed() || status.keyed().has_taken_signal() || status.journal().untaken_signals() == 0) return false;
  if (status.unique_while() != v1::Unique::ACTIVE) return false;
  if (tables.get(table::replaced, key{}.u64(id.value))) return false;
  const auto asks = [](const std::optional<v1::TaskSpec>& spec) { return spec && spec->unique().keeps_signals(); };
  return status.run().is_guarded() || asks(views::read_spec_without_payload(tables, id.value)) ||
         asks(views::read_record<v1::TaskSpec>(tables, table::signal_start, key{}.u64(id.value)));
}

/// Whether such a task was canceled, or has failed without an exception of its own code.
inline bool is_interrupted_before_signals(const table_reader& tables, task_id id, const v1::TaskStatus& status) {
  const bool has_raised = status.reason() == v1::REASON_HANDLER_ERROR && status.has_error();
  const bool is_interrupted =
      status.state() == v1::TASK_STATE_CANCELED || (status.state() == v1::TASK_STATE_FAILED && !has_raised);
  return is_interrupted && keeps_first_signals(tables, id, status);
}

/// The two ways out for an interrupted holder.
inline std::string continue_or_reset(task_id id) {
  return "continue it with hivectl task retry " + to_string(id) + ", or reset it with hivectl task purge " +
         to_string(id);
}

/// Whether the task has published values, and has failed for a reason that its code did not choose. An entity chooses
/// no failure but its total timeout. A guarded entity is also interrupted by that, and by a cancel. The first signals
/// that a task keeps count as its state.
inline bool is_interrupted_with_state(const table_reader& tables, task_id id, const v1::TaskStatus& status) {
  if (is_interrupted_before_signals(tables, id, status)) return true;
  if (is_guarded_entity(tables, id, status))
    return status.state() == v1::TASK_STATE_FAILED || status.state() == v1::TASK_STATE_CANCELED;
  if (status.state() != v1::TASK_STATE_FAILED || status.published().names() == 0) return false;
  const v1::Reason reason = status.reason();
  if (has_entity_state(tables, id)) return reason != v1::REASON_TOTAL_TIMEOUT;
  // A worker reports no exception if the function's process has died, or if it fails the task itself.
  if (reason == v1::REASON_HANDLER_ERROR) return !status.has_error();
  return reason == v1::REASON_POISON || reason == v1::REASON_RETURNED_TOO_OFTEN || reason == v1::REASON_RUN_TIMEOUT ||
         reason == v1::REASON_QUEUE_TIMEOUT || reason == v1::REASON_INTERNAL_ERROR;
}

/// Whether the task is a guarded entity, or may become one, and waits for an operator to continue or reset it.
inline bool is_interrupted_entity(const table_reader& tables, task_id id, const v1::TaskStatus& status) {
  return is_guarded_entity(tables, id, status) ? is_interrupted_with_state(tables, id, status)
                                               : is_interrupted_before_signals(tables, id, status);
}

/// The key's last holder, if it is such a task. A signal must not start another one, which would lose that state.
inline task_id find_interrupted_holder(const table_reader& tables, std::string_view unique_key) {
  const auto last = last_key_term(tables, unique_key);
  const auto status = last ? views::read_status(tables, last->task) : std::nullopt;
  return status && is_interrupted_with_state(tables, task_id{last->task}, *status) ? task_id{last->task} : task_id{};
}

/// Whether signals may have changed the function's state. A restart erases them, and a rerun inherits its payload.
inline bool may_have_had_signals(const table_reader& tables, task_id id, const v1::TaskStatus& status) {
  bool has_any = status.has_keyed() || status.journal().generation() != 0 || status.journal().rerun_of_task_id() != 0;
  scan_index(tables, journal_of(id.value, status), journal_part::sent, {}, [&](std::string_view, std::string_view) {
    has_any = true;
    return false;
  });
  return has_any;
}

/// Whether only a client may purge the task: it is its key's interrupted holder, and has state from signals, which
/// the next signal with a start would silently replace.
inline bool is_kept_for_key(const table_reader& tables, task_id id, const v1::TaskStatus& status) {
  if (!is_interrupted_with_state(tables, id, status) || !may_have_had_signals(tables, id, status)) return false;
  const auto spec = views::read_spec_without_payload(tables, id.value);
  return spec && spec->has_unique() && find_interrupted_holder(tables, spec->unique().key()) == id;
}

}  // namespace hive::core
