#pragma once

#include <string>
#include <string_view>

#include "base/errc.hpp"
#include "hive/v1/common.pb.h"

/// The only place in C++ that decides by the words of hive's own messages. Releases up to 1.1.0 send these words
/// without a code, so each function here falls back to them when the code is missing. Their programs also match the
/// words, so nodes must keep sending them.
namespace hive {

inline constexpr std::string_view unknown_request_words = "this node takes no ";
inline constexpr std::string_view unheld_request_words = "no known worker offers ";
inline constexpr std::string_view broken_schedule_words = " cannot start this version";

/// Whether the node refused a request because it does not know its type.
inline bool is_unknown_request(const error& failure) {
  if (failure.code != errc::failed_precondition) return false;
  return failure.field.empty() ? failure.message.starts_with(unknown_request_words)
                               : failure.field == request_type_field;
}

/// Why the node takes tasks back from a worker, given these two fields of v1::CancelAssignments.
inline v1::Reason cancel_reason(v1::Reason reason, const std::string& message) {
  if (reason == v1::REASON_UNSPECIFIED) v1::Reason_Parse(message, &reason);
  return reason;
}

/// The code of the response's warning with this index and text.
template <class Response>
v1::WarningCode warning_code_of(const Response& response, int index, std::string_view text) {
  if (index < response.warning_codes_size()) return response.warning_codes(index);
  constexpr std::string_view schedule_words = "schedule ";
  v1::WarningCode code;
  if (const std::size_t end = text.find(broken_schedule_words); end != text.npos && text.starts_with(schedule_words)) {
    code.set_kind(v1::WarningCode::KIND_SCHEDULE_BROKEN);
    code.set_schedule(std::string{text.substr(schedule_words.size(), end - schedule_words.size())});
  } else if (text.find(unheld_request_words) != text.npos) {
    code.set_kind(v1::WarningCode::KIND_RESOURCES);
  } else if (text.starts_with("step ")) {
    code.set_kind(v1::WarningCode::KIND_DOCUMENT);
  }
  return code;
}

}  // namespace hive
