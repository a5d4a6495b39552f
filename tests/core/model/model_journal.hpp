#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "hive/v1/journal.pb.h"

/// What task_model knows of a durable function.
namespace hive::test {

using model_entry_key = std::tuple<v1::JournalKey::Kind, std::string, std::uint32_t>;

inline model_entry_key model_key_of(const v1::JournalKey& key) { return {key.kind(), key.name(), key.count()}; }
inline v1::JournalKey::Kind kind_of(const model_entry_key& key) { return std::get<0>(key); }
inline v1::JournalKey message_of(const model_entry_key& key) {
  v1::JournalKey message;
  message.set_kind(kind_of(key));
  message.set_name(std::get<1>(key));
  message.set_count(std::get<2>(key));
  return message;
}

/// An idempotency key with its owner: a task, or else a unique key.
using model_sender_key = std::tuple<std::uint64_t, std::string, std::string>;

/// How a signal was sent.
struct model_origin {
  std::optional<model_sender_key> sender;
  bool is_request = false;
  bool has_start = false;
  bool is_initial = false;  // its task was created with it
};

struct model_entry {
  v1::JournalEntry::Outcome outcome = v1::JournalEntry::OUTCOME_UNSPECIFIED;
  std::uint32_t number = 0;        // 0: open
  std::uint32_t opened_after = 0;  // the journal's last number at that time
  std::string value;               // of a step or a signal
  std::uint32_t tries = 0;
  std::int64_t due = 0;  // 0: none
  std::uint64_t child = 0;
  bool is_detached = false;
  bool has_live_child = false;
  bool is_untaken = false;  // a signal that the function has not received
  bool is_rejected = false;
  bool is_shielded = false;
  bool is_withdrawing = false;
  bool is_persistent = false;  // it has failed, and is tried without a limit
  std::uint32_t parked_in_attempt = 0;
  std::string digest;
  std::uint32_t position = 0;
  std::optional<model_entry_key> about_call;
  std::string error_fields;
  model_origin origin;

  [[nodiscard]] bool is_open() const { return number == 0; }
};

/// A cancel or timeout that the function has time to react to.
struct model_stop {
  v1::TaskState state = v1::TASK_STATE_CANCELED;
  v1::Reason reason = v1::REASON_UNSPECIFIED;
  std::int64_t due = 0;
  std::uint32_t first_number = 0;  // of the first canceled entry; 0: the function has not been told
};

struct model_journal {
  bool exists = false;
  std::uint32_t generation = 0;
  std::map<model_entry_key, model_entry> entries;
  std::uint32_t last_number = 0;
  bool is_active = false;  // the function has used the journal, and the task has not ended since
  bool is_waking = false;  // until a worker has started the attempt that follows a suspension
  std::optional<model_stop> stop;
  std::set<model_entry_key> missing;  // while suspended: the awaited entries that are not ready
  bool needs_all = false;
  std::uint32_t seen_number = 0;    // at the latest suspension
  std::uint32_t bugs = 0;           // in a row
  std::uint32_t parked_tries = 0;   // of the persistent entry that has parked the task; 0 while it has bugs
  std::uint32_t worked_after = 0;   // the highest number that the function had seen when it did new work
  std::uint32_t failed_number = 0;  // of the entry that ended the task
  std::optional<std::uint32_t> suspended_position;
  std::uint32_t published_position = 0;
  std::map<std::string, std::string> signal_keys;  // the name of the signal that was first sent with each

  [[nodiscard]] bool is_parked() const { return bugs != 0 || parked_tries != 0; }
  [[nodiscard]] bool has_failing_entry() const {
    return std::ranges::any_of(entries,
                               [](const auto& one) { return one.second.is_open() && one.second.is_persistent; });
  }
  [[nodiscard]] bool is_cancel_pending() const { return stop && stop->first_number == 0; }
  /// Whether the cancel closes this entry, which the function asked for when it had seen this number.
  [[nodiscard]] bool cancels(const model_entry& entry, std::uint32_t seen) const {
    return stop && !entry.is_shielded && (is_cancel_pending() || seen < stop->first_number);
  }
  [[nodiscard]] bool may_have_undone() const { return failed_number != 0 && worked_after >= failed_number; }
  /// Whether the entry of this number is a step about a child.
  [[nodiscard]] bool is_send(std::uint32_t number) const {
    return number != 0 && std::ranges::any_of(entries, [number](const auto& one) {
             return one.second.number == number && one.second.about_call;
           });
  }
  /// Whether a cancel of the function leaves this child alone.
  [[nodiscard]] bool spares(std::uint64_t child) const {
    return stop && std::ranges::any_of(entries, [child](const auto& one) {
             return one.second.child == child && one.second.is_shielded;
           });
  }
  /// Removes the steps about calls that are gone.
  void drop_stray_sends() {
    std::erase_if(entries, [this](const auto& one) {
      return one.second.about_call && !entries.contains(*one.second.about_call);
    });
  }
  /// Adds an open entry, unless there is one with that key.
  model_entry& open(const model_entry_key& key) {
    const auto [at, is_new] = entries.try_emplace(key);
    if (is_new) at->second.opened_after = last_number;
    return at->second;
  }
};

using named_entry = std::pair<model_entry_key, model_entry>;

inline std::vector<named_entry> closed_in_order(const model_journal& journal) {
  std::vector<named_entry> closed;
  for (const auto& [key, entry] : journal.entries) {
    if (!entry.is_open()) closed.emplace_back(key, entry);
  }
  std::sort(closed.begin(), closed.end(),
            [](const named_entry& left, const named_entry& right) { return left.second.number < right.second.number; });
  return closed;
}

/// The first signal of that name that has not been closed.
inline model_entry_key next_signal(const model_journal& journal, const std::string& name) {
  for (std::uint32_t count = 1;; ++count) {
    model_entry_key key{v1::JournalKey::KIND_SIGNAL, name, count};
    const auto found = journal.entries.find(key);
    if (found == journal.entries.end() || found->second.is_open()) return key;
  }
}

/// Ties a child to the call that started it.
struct model_parent {
  std::uint64_t task = 0;  // 0: it has none, or has ended since
  model_entry_key call;
  bool is_detached = false;
  bool is_shielded = false;
  bool is_persistent = false;
  std::uint32_t cut_off_attempts = 0;  // that have failed without an error
};

}  // namespace hive::test
