#pragma once

#include <algorithm>
#include <string_view>

#include "hive/v1/worker.pb.h"

namespace hive {

/// The path of the first field in a durable function's report that came with rules level 21. Empty if there is
/// none. A node of release 1.1.0 would ignore such a field.
inline std::string_view find_level_21_journal_field(const v1::TaskReport& report) {
  if (report.has_parked()) return "parked";
  if (report.has_emit()) return "emit";
  const v1::JournalRecord& record = report.record();
  if (record.has_open()) return "record.open";
  if (record.has_withdraw()) return "record.withdraw";
  if (record.has_send()) return "record.send";
  if (record.has_reply()) return "record.reply";
  if (!record.step().error_fields().empty()) return "record.step.error_fields";
  if (!record.digest().empty()) return "record.digest";
  if (record.position() != 0) return "record.position";
  if (record.is_marker()) return "record.is_marker";
  if (record.is_inserted()) return "record.is_inserted";
  if (record.is_shielded()) return "record.is_shielded";
  if (report.suspended().position() != 0) return "suspended.position";
  if (!report.suspended().shielded_signals().empty()) return "suspended.shielded_signals";
  if (report.suspended().cached_number() != 0) return "suspended.cached_number";
  if (!report.journal().published().empty()) return "journal.published";
  if (report.journal().published_position() != 0) return "journal.published_position";
  return report.journal().has_rejected_signal() ? "journal.rejected_signal" : "";
}

/// The same for rules level 22 and release 1.2.0.
inline std::string_view find_level_22_journal_field(const v1::TaskReport& report) {
  const v1::JournalRecord& record = report.record();
  if (record.has_deliver()) return "record.deliver";
  if (record.is_memo()) return "record.is_memo";
  if (record.has_undo()) return "record.undo";
  if (record.step().is_persistent()) return "record.step.is_persistent";
  if (!record.step().dropped_message().empty()) return "record.step.dropped_message";
  if (record.key().kind() == v1::JournalKey::KIND_ASK) return "record.key.kind";
  const auto is_ask = [](const v1::JournalKey& one) { return one.kind() == v1::JournalKey::KIND_ASK; };
  return std::ranges::any_of(report.suspended().awaited(), is_ask) ? "suspended.awaited" : "";
}

/// The field of the refusal that a worker with guarded workflows gets below rules level 22.
inline constexpr const char* guarded_workflows_field = "spec.workflows.is_guarded";

inline bool has_guarded_workflows(const v1::WorkerSpec& worker) {
  return std::ranges::any_of(worker.workflows(), &v1::WorkflowType::is_guarded);
}

}  // namespace hive
