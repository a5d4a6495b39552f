#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "client/durable/journal_copy.hpp"

namespace hive::durable {

/// Finds the journal entry of each call in one attempt: by the digest of its arguments, and otherwise by its count.
/// Not thread-safe.
class call_matcher {
 public:
  using kind = v1::JournalKey::Kind;

  struct match {
    entry_key key;
    std::string digest{};
    /// No entry has the digest, but a call that follows may still claim the entry at this count. Pass the key to
    /// decide() once the code waits.
    bool is_deferred = false;
    /// An earlier call had the same kind, name and arguments.
    bool is_repeated = false;
  };

  /// A call that does not fit the journal.
  struct mismatch {
    enum class cause : std::uint8_t {
      other_arguments,  // the call has taken an entry with another digest
      ambiguous,        // the call has taken the lowest unasked entry, but may be new
      swapped,          // an earlier call has taken this call's entry
    };
    cause why;
    entry_key key;

    bool operator==(const mismatch&) const = default;
  };

  /// `recorded` must outlive the matcher. Without `has_digests`, all calls match by count.
  call_matcher(const std::vector<const v1::JournalEntry*>& recorded, bool has_digests);

  /// For sleeps, approvals and waits for signals.
  match by_count(kind what, const std::string& name);
  /// For steps and children.
  match by_arguments(kind what, const std::string& name, const std::string& fingerprint);
  /// The nth `changed` of a name takes the nth marker of that name.
  match marker(const std::string& name);
  /// The final key of a deferred call. Decide calls in the order in which they were made.
  entry_key decide(const entry_key& deferred);
  /// The mismatches since the last call. Each cause is reported once for a kind and name.
  std::vector<mismatch> take_mismatches() { return std::exchange(mismatches_, {}); }

  /// The entries that earlier attempts have asked for, and this one has not.
  [[nodiscard]] const std::map<entry_key, const v1::JournalEntry*>& unasked() const { return unasked_; }
  /// Whether an unasked entry other than a marker was recorded at this position or a later one.
  [[nodiscard]] bool has_work_from(std::uint32_t position) const;
  /// Whether an unasked marker was recorded at this position or a later one.
  [[nodiscard]] bool has_marker_from(std::uint32_t position) const;

 private:
  /// The calls and entries of one kind and name. The numbers in its containers are counts.
  struct namesakes {
    std::uint32_t calls = 0;
    std::uint32_t deferred = 0;
    std::uint32_t lowest_free = 1;
    std::set<std::uint32_t> used;        // by an entry or a call
    std::set<std::uint32_t> unasked;     // without markers
    std::set<std::uint32_t> mismatched;  // taken by a call with another digest
    std::deque<std::uint32_t> markers;
    std::multimap<std::string, std::uint32_t> by_digest;
    std::map<std::string, std::uint32_t> calls_by_fingerprint;
    std::set<mismatch::cause> reported;

    std::uint32_t count_for_new_work(std::uint32_t own);
  };

  std::optional<std::uint32_t> find_digest(namesakes& group, const match& call);
  entry_key give(namesakes& group, entry_key key, std::uint32_t count);
  void report(namesakes& group, mismatch::cause why, entry_key key, std::uint32_t count);

  const bool has_digests_;
  std::map<std::pair<kind, std::string>, namesakes> groups_;
  std::map<entry_key, const v1::JournalEntry*> unasked_;
  std::multiset<std::uint32_t> work_positions_;    // of unasked entries
  std::multiset<std::uint32_t> marker_positions_;  // of unasked markers
  std::vector<mismatch> mismatches_;
};

}  // namespace hive::durable
