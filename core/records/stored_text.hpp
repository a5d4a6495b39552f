#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "hive/v1/array.pb.h"
#include "hive/v1/bulk.pb.h"
#include "hive/v1/event.pb.h"
#include "hive/v1/schedule.pb.h"
#include "hive/v1/webhook.pb.h"

namespace hive::core {

/// A message in a record, together with its authors: hive's wording, if any, and then a user's text, if any.
///
/// Members of a cluster may run versions that word a message differently. Rules therefore pass messages around as this
/// type, and no decision, length or comparison depends on the wording. Make one with user_text() or hive_text().
class stored_text {
 public:
  stored_text() = default;
  /// A text as it is stored. `mark` is null for a user's text, and for every text stored before release 1.1.0.
  stored_text(std::string_view text, const v1::Wording* mark);

  /// This text of hive's, then `separator` and `detail`. An empty detail adds no separator.
  [[nodiscard]] stored_text followed_by(std::string_view separator, const stored_text& detail) const;
  /// At most `bytes_max` bytes, cut between UTF-8 characters. How much of the user's text is left does not depend on
  /// the length of the wording before it.
  [[nodiscard]] stored_text cut(std::size_t bytes_max) const;

  [[nodiscard]] bool empty() const { return wording_.empty() && user_.empty(); }
  [[nodiscard]] std::string whole() const { return wording_ + user_; }
  [[nodiscard]] const std::string& user_part() const { return user_; }
  /// See v1::Wording. Not set if hive worded no part of the text.
  [[nodiscard]] const std::optional<std::string>& code() const { return code_; }
  [[nodiscard]] v1::Wording mark() const;

  /// Whether both say the same, in whatever wording.
  friend bool operator==(const stored_text& left, const stored_text& right) {
    return left.code_ == right.code_ && left.user_ == right.user_;
  }

 private:
  std::string wording_;
  std::string user_;
  std::optional<std::string> code_;
};

/// A text that came in a command, so that every member has the same bytes.
inline stored_text user_text(std::string_view text) { return {text, nullptr}; }

/// Defines NAME_of(record) and set_NAME(record, text) for a field that has a v1::Wording beside it.
// NOLINTBEGIN(bugprone-macro-parentheses): the arguments are a type and part of a name
#define HIVE_STORED_TEXT(Record, name)                                                          \
  inline stored_text name##_of(const Record& record) {                                          \
    return {record.name(), record.has_##name##_wording() ? &record.name##_wording() : nullptr}; \
  }                                                                                             \
  inline void set_##name(Record& record, const stored_text& text) {                             \
    record.clear_##name();                                                                      \
    record.clear_##name##_wording();                                                            \
    if (!text.empty()) record.set_##name(text.whole());                                         \
    if (text.code()) *record.mutable_##name##_wording() = text.mark();                          \
  }
// NOLINTEND(bugprone-macro-parentheses)

HIVE_STORED_TEXT(v1::TaskStatus, reason_text)
HIVE_STORED_TEXT(v1::TaskStatus, failure_text)
HIVE_STORED_TEXT(v1::PastAttempt, text)
HIVE_STORED_TEXT(v1::JournalStatus::Parking, message)
HIVE_STORED_TEXT(v1::LostWork, message)
HIVE_STORED_TEXT(v1::CacheWarning, message)
HIVE_STORED_TEXT(v1::PlanStatus, reason_text)
HIVE_STORED_TEXT(v1::StepAnswer, text)
HIVE_STORED_TEXT(v1::Array::Ending, text)
HIVE_STORED_TEXT(v1::BulkChange, warning)
HIVE_STORED_TEXT(v1::BulkChange::Refusal, message)
HIVE_STORED_TEXT(v1::ScheduleFiring, message)
HIVE_STORED_TEXT(v1::Webhook, pause_text)
HIVE_STORED_TEXT(v1::TaskEvent, message)
HIVE_STORED_TEXT(v1::WorkflowEvent, message)
HIVE_STORED_TEXT(v1::ScheduleEvent, message)
HIVE_STORED_TEXT(v1::WebhookEvent, message)

#undef HIVE_STORED_TEXT

}  // namespace hive::core
