#pragma once

#include <algorithm>
#include <cstdint>
#include <string>

#include "base/schema_fields.hpp"
#include "hive/v1/worker.pb.h"

namespace hive {

/// Whether the report belongs to a workflow.
inline bool uses_journal(const v1::TaskReport& report) {
  return report.has_record() || report.has_suspended() || report.has_restarted() || report.has_parked() ||
         report.has_emit() || report.has_journal();
}

/// Like find_field_of_level(), but leaves out the fields of a child and of files. Released rules call this, so its
/// result for their levels must not change.
inline std::string find_report_field(const v1::TaskReport& report, std::uint32_t level) {
  if (!find_field_of_level(report, level).empty()) {  // most reports have none, and are not copied
    v1::TaskReport own = report;
    if (own.record().has_call()) own.mutable_record()->clear_call();
    if (own.has_completed()) own.mutable_completed()->clear_files();
    if (own.has_failed()) own.mutable_failed()->clear_files();
    if (std::string path = find_field_of_level(own, level); !path.empty()) return path;
  }
  constexpr std::uint32_t level_of_asks = 22;
  if (level != level_of_asks) return {};
  const auto is_ask = [](const v1::JournalKey& key) { return key.kind() == v1::JournalKey::KIND_ASK; };
  if (is_ask(report.record().key())) return "record.key.kind";
  return std::ranges::any_of(report.suspended().awaited(), is_ask) ? "suspended.awaited" : "";
}

/// The first result of find_report_field() for the levels above `level`.
inline std::string find_newer_report_field(const v1::TaskReport& report, std::uint32_t level) {
  std::string path;
  while (path.empty() && level < newest_field_level) path = find_report_field(report, ++level);
  return path;
}

}  // namespace hive
