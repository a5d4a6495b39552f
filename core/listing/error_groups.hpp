#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "core/records/stored_text.hpp"
#include "core/tables/table.hpp"
#include "hive/v1/api.pb.h"

namespace hive::core::views {

/// The message without what differs from one failure to the next of the same kind: quoted texts, paths, and words with
/// digits in them, but for a number that says what went wrong ("code 137", "signal 9", "HTTP 502").
std::string error_pattern(std::string_view message);

/// What a task is listed with among the failures.
struct listed_failure {
  v1::Reason reason = v1::REASON_UNSPECIFIED;
  stored_text text;
  std::int64_t unix_ms = 0;
  const v1::PastAttempt* retried = nullptr;  // in the status; set if only this attempt has failed
};

/// The task's own failure or its lost work. If it has neither and is not canceled, `with_retried` gives its last failed
/// attempt or try of a step.
std::optional<listed_failure> listed_failure_of(const v1::TaskStatus& status, bool with_retried);

/// Whether the exception's type, or a message of the task's recent failures, contains `part`, ignoring ASCII case.
/// Bulk changes use this, so it leaves out hive's wording, which differs between versions.
bool has_error_text(const v1::TaskStatus& status, std::string_view part);

/// Which tasks failed alike: by type, reason, pattern of the message and origin of the exception. Where
/// hive worded the message, its code counts instead of its wording. Bulk changes select by group, so a group depends
/// only on the task's row and the rules level, and is the same on every node.
class error_grouping {
 public:
  explicit error_grouping(const table_reader& tables) : tables_(tables) {}

  /// 16 hexadecimal digits; empty for a task without a listed failure.
  std::string group_of(const v1::TaskStatus& status, bool with_retried = false);
  /// Call when a failed attempt has just become the task's last past attempt. That has no traceback and only the start
  /// of the message, so it records its group.
  void mark_past_attempt(v1::TaskStatus& status);
  /// Call when a try with this whole message has just become the task's `failed_try`. Records its group.
  void mark_failed_try(v1::TaskStatus& status, const stored_text& message, const std::string& traceback);
  const std::string& type_of(const v1::TaskStatus& status);

 private:
  std::string hash_failure(const v1::TaskStatus& status, v1::Reason reason, const stored_text& text,
                           const std::string& traceback);

  const table_reader& tables_;
  std::map<std::uint32_t, std::string> types_;  // by signature
};

/// Whether it looks like the id of a group.
bool is_error_group(std::string_view id);

}  // namespace hive::core::views
