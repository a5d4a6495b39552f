#include "core/listing/error_groups.hpp"

#include <algorithm>
#include <array>

#include "base/hex_text.hpp"
#include "base/text.hpp"
#include "core/listing/error_origin.hpp"
#include "core/listing/list_filter.hpp"
#include "core/records/journal_reader.hpp"
#include "core/records/record_reader.hpp"
#include "core/records/stored_text.hpp"
#include "core/tables/content_hash.hpp"

namespace hive::core::views {
namespace {

constexpr std::size_t id_digits = 16;
constexpr int first_failures_max = 8;
constexpr std::array<std::string_view, 7> telling_words = {"code", "status", "signal", "errno",
                                                           "exit", "http",   "error"};

bool is_digit(char character) { return character >= '0' && character <= '9'; }

/// Bytes above ASCII are parts of letters.
bool is_of_word(char character) {
  return is_digit(character) || (character >= 'a' && character <= 'z') || (character >= 'A' && character <= 'Z') ||
         character == '_' || static_cast<unsigned char>(character) >= 0x80;
}

bool is_telling(std::string_view word) {
  return std::any_of(telling_words.begin(), telling_words.end(),
                     [word](std::string_view one) { return word.size() == one.size() && contains_text(word, one); });
}

/// Replaces each UUID by the nil UUID. Otherwise a part without a digit, such as "badb", would count as a word.
std::string mask_uuids(std::string message) {
  constexpr std::string_view nil = "00000000-0000-0000-0000-000000000000";
  const auto fits = [](char character, char form) {
    if (form == '-') return character == '-';
    return is_digit(character) || (character >= 'a' && character <= 'f') || (character >= 'A' && character <= 'F');
  };
  auto at = message.begin();
  while ((at = std::search(at, message.end(), nil.begin(), nil.end(), fits)) != message.end())
    at = std::copy(nil.begin(), nil.end(), at);
  return message;
}

/// A message on its way to its pattern.
class pattern_writer {
 public:
  explicit pattern_writer(std::string_view message) : message_(message) {}

  std::string write() {
    while (at_ < message_.size()) {
      if (skip_quoted() || skip_path()) continue;
      if (is_of_word(message_[at_])) {
        take_word();
      } else {
        pattern_ += message_[at_++];
      }
    }
    return std::move(pattern_);
  }

 private:
  /// Not an apostrophe within a word.
  bool skip_quoted() {
    const char quote = message_[at_];
    const bool is_after_word = at_ > 0 && is_of_word(message_[at_ - 1]);
    if (quote != '"' && (quote != '\'' || is_after_word)) return false;
    const std::size_t end = message_.find(quote, at_ + 1);
    if (end == std::string_view::npos) return false;
    pattern_ += "\"\"";
    at_ = end + 1;
    return true;
  }
  /// More than one slash without a blank between them: a file, or a URL.
  bool skip_path() {
    const bool is_inside = at_ > 0 && (is_of_word(message_[at_ - 1]) || message_[at_ - 1] == '/');
    if (is_inside || at_ < no_path_before_) return false;
    const std::size_t end = std::min(message_.find_first_of(" \t\r\n,;()[]\"'", at_), message_.size());
    no_path_before_ = end;  // no later part of it has more slashes
    const std::string_view word = message_.substr(at_, end - at_);
    if (std::count(word.begin(), word.end(), '/') < 2) return false;
    pattern_ += "/";
    at_ = end;
    return true;
  }
  void take_word() {
    const auto* const end = std::find_if_not(message_.begin() + at_, message_.end(), is_of_word);
    const std::string_view word = message_.substr(at_, static_cast<std::size_t>(end - message_.begin()) - at_);
    const bool is_number = std::all_of(word.begin(), word.end(), is_digit);
    if (std::none_of(word.begin(), word.end(), is_digit) || (is_number && is_telling(before_))) {
      pattern_ += word;
    } else if (pattern_.ends_with("#-") || pattern_.ends_with("#:") || pattern_.ends_with("#.")) {
      pattern_.pop_back();  // "12:03:05", "10.0.0.7" and "a81f-33" are one each, however many parts they have
    } else {
      pattern_ += '#';
    }
    before_ = word;
    at_ += word.size();
  }

  const std::string_view message_;
  std::size_t at_ = 0;
  std::size_t no_path_before_ = 0;
  std::string pattern_;
  std::string_view before_;  // the word before this one
};

bool has_attempt_failed(const v1::PastAttempt& past) {
  const v1::Reason reason = past.reason();
  if (reason == v1::REASON_WORKER_LOST) return past.started_unix_ms() != 0;
  return reason == v1::REASON_HANDLER_ERROR || reason == v1::REASON_RUN_TIMEOUT || reason == v1::REASON_PARKED ||
         reason == v1::REASON_POISON || reason == v1::REASON_SUB_PLAN_FAILED;
}

std::optional<listed_failure> retried_failure_of(const v1::TaskStatus& status) {
  if (is_final_state(status.state()) && status.state() != v1::TASK_STATE_COMPLETED) return std::nullopt;
  const auto& attempts = status.past_attempts();
  const auto found = std::find_if(attempts.rbegin(), attempts.rend(), has_attempt_failed);
  const bool is_attempt_last = found != attempts.rend() && found->attempt() >= status.failed_try().attempt();
  const v1::PastAttempt& last = is_attempt_last ? *found : status.failed_try();
  if (last.attempt() == 0) return std::nullopt;
  return listed_failure{last.reason(), core::text_of(last), last.ended_unix_ms(), &last};
}

/// Empty unless the latest attempt has raised an exception.
std::string latest_traceback(const v1::TaskStatus& status) {
  return status.error().attempt() == status.attempt() ? status.error().traceback() : std::string{};
}

/// Past attempts and the failed try are overwritten, so they cannot tell when an error began.
void note_first_failure(v1::TaskStatus& status, const v1::PastAttempt& failed) {
  auto& firsts = *status.mutable_first_failures();
  const auto is_same = [&](const v1::FirstFailure& one) { return one.error_group() == failed.error_group(); };
  if (std::any_of(firsts.begin(), firsts.end(), is_same)) return;
  if (firsts.size() == first_failures_max) firsts.DeleteSubrange(0, 1);
  v1::FirstFailure& first = *firsts.Add();
  first.set_error_group(failed.error_group());
  first.set_unix_ms(failed.ended_unix_ms());
}

}  // namespace

std::string error_pattern(std::string_view message) { return pattern_writer{message}.write(); }

std::optional<listed_failure> listed_failure_of(const v1::TaskStatus& status, bool with_retried) {
  const v1::LostWork& lost = status.lost_work();
  // A failed undo matters more than the error that it was to make up for.
  const bool has_failed_undo = lost.reason() == v1::REASON_CLEANUP_FAILED && status.journal().undo_entries() != 0;
  if (status.state() == v1::TASK_STATE_FAILED && !has_failed_undo)
    return listed_failure{status.reason(), reason_text_of(status), status.finished_unix_ms()};
  if (!status.has_lost_work()) return with_retried ? retried_failure_of(status) : std::nullopt;
  return listed_failure{lost.reason(), message_of(lost), lost.time_unix_ms()};
}

bool has_error_text(const v1::TaskStatus& status, std::string_view part) {
  const auto has_part = [wanted = to_lower(part)](const stored_text& text) {
    return to_lower(text.user_part()).find(wanted) != std::string::npos;
  };
  if (status.state() == v1::TASK_STATE_FAILED && has_part(reason_text_of(status))) return true;
  if (contains_text(status.error().type(), part) || has_part(failure_text_of(status))) return true;
  if (has_part(message_of(status.lost_work())) || has_part(message_of(status.journal().parking()))) return true;
  if (has_part(core::text_of(status.failed_try()))) return true;
  return std::ranges::any_of(status.past_attempts(), [&](const v1::PastAttempt& past) {
    return has_attempt_failed(past) && has_part(core::text_of(past));
  });
}

const std::string& error_grouping::type_of(const v1::TaskStatus& status) {
  const auto known = types_.find(status.signature_id());
  if (known != types_.end()) return known->second;
  const auto signature = read_signature(tables_, status.signature_id());
  return types_[status.signature_id()] = signature ? signature->type() : std::string{};
}

std::string error_grouping::group_of(const v1::TaskStatus& status, bool with_retried) {
  const auto failure = listed_failure_of(status, with_retried);
  if (!failure) return {};
  if (failure->retried != nullptr && !failure->retried->error_group().empty()) {
    if (!needs_operator(status)) return failure->retried->error_group();
    // Such runs form a group of their own, because nothing is retrying them.
    content_hash stalled;
    stalled.add(failure->retried->error_group());
    return to_hex(stalled.value(), id_digits);
  }
  const bool is_raised = failure->reason == status.reason();
  return hash_failure(status, failure->reason, failure->text, is_raised ? latest_traceback(status) : std::string{});
}

void error_grouping::mark_past_attempt(v1::TaskStatus& status) {
  if (status.past_attempts().empty()) return;
  v1::PastAttempt& past = *status.mutable_past_attempts()->rbegin();
  // As for a step's try, the message of a child that keeps trying does not count.
  const bool is_outage = is_persistent_child(status) && status.error().attempt() == status.attempt();
  const stored_text text = is_outage ? user_text(status.error().type()) : reason_text_of(status);
  past.set_error_group(hash_failure(status, past.reason(), text, latest_traceback(status)));
  note_first_failure(status, past);
}

void error_grouping::mark_failed_try(v1::TaskStatus& status, const stored_text& message, const std::string& traceback) {
  v1::PastAttempt& failed = *status.mutable_failed_try();
  failed.set_error_group(hash_failure(status, failed.reason(), message, traceback));
  note_first_failure(status, failed);
}

std::string error_grouping::hash_failure(const v1::TaskStatus& status, v1::Reason reason, const stored_text& text,
                                         const std::string& traceback) {
  content_hash hash;
  hash.add(type_of(status));
  hash.add(std::to_string(reason));
  const std::string message{text.user_part()};
  hash.add(error_pattern(mask_uuids(message)));
  if (text.code()) hash.add(error_pattern(*text.code()));
  if (!traceback.empty()) {
    if (const std::string origin = error_origin(traceback); !origin.empty()) hash.add(origin);
  }
  return to_hex(hash.value(), id_digits);
}

bool is_error_group(std::string_view id) { return id.size() == id_digits && is_lower_hex(id); }

}  // namespace hive::core::views
