#pragma once

#include <cstdint>
#include <functional>
#include <optional>

#include "core/records/journal_reader.hpp"

/// Which entries of a journal a retry removes. docs/internals/journals.md describes the cases.
namespace hive::core {

/// What is left of a workflow's cancel or total timeout from its end until its next attempt.
struct ended_stop {
  v1::TaskState state = v1::TASK_STATE_CANCELED;
  v1::Reason reason = v1::REASON_UNSPECIFIED;
  std::uint32_t first_number = 0;  // of the first canceled entry; 0: the cancel was still pending
  bool has_cleanup_left = false;

  [[nodiscard]] key row() const;
};
std::optional<ended_stop> read_ended_stop(const table_reader& tables, journal_id journal);

/// The position of a retry that a plan or array has begun, but that must not run. It holds the run's earlier end.
struct refused_retry {
  v1::TaskState state = v1::TASK_STATE_FAILED;
  v1::Reason reason = v1::REASON_HANDLER_ERROR;

  [[nodiscard]] key row() const;
};
std::optional<refused_retry> read_refused_retry(const table_reader& tables, journal_id journal);

/// The value of journal_part::replaced, or 0.
std::uint64_t read_replacement(const table_reader& tables, std::uint64_t task, const v1::TaskStatus& status);

/// Valid as long as `tables`.
struct retry_scope {
  const table_reader& tables;
  journal_id journal;
  std::uint32_t worked_after_number = 0;
  bool is_structured = false;
  std::optional<ended_stop> stop;
  std::uint32_t attempt = 0;  // the task's latest
  /// The lowest number of a failed undo that is repeated although work has followed it; 0 if there is none.
  std::uint32_t first_undo_number = 0;

  /// The scope of the retry that is under way, or of the next one.
  static retry_scope of(const table_reader& tables, std::uint64_t task, const v1::TaskStatus& status);
  /// The same with a stop that is not stored yet.
  static retry_scope of(const table_reader& tables, std::uint64_t task, const v1::TaskStatus& status,
                        const std::optional<ended_stop>& stop);

  /// The closed entries up to this number stay.
  [[nodiscard]] std::uint32_t kept_number() const {
    return first_undo_number != 0 ? first_undo_number - 1 : worked_after_number;
  }
  /// Whether a closed entry that has ended badly is late enough to be removed, or is an undo that is repeated.
  [[nodiscard]] bool reaches(const v1::JournalEntry& entry) const;
  /// Whether an operator has resolved this step since the latest attempt. Even as a failure, it is not removed.
  [[nodiscard]] bool is_newly_resolved(const v1::JournalEntry& entry) const {
    return entry.is_resolved() && !entry.is_copied() && entry.attempt() == attempt;
  }
  [[nodiscard]] bool removes(const v1::JournalEntry& entry) const;
  /// Whether the next attempt repeats a failed undo, or finds one resolved.
  [[nodiscard]] bool changes_undo() const;
  /// The first entry that is removed and `is_wanted`.
  [[nodiscard]] std::optional<v1::JournalEntry> find_removed(
      const std::function<bool(const v1::JournalEntry&)>& is_wanted) const;
};

}  // namespace hive::core
