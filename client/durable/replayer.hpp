#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "client/durable.hpp"
#include "client/durable/attempt_link.hpp"
#include "client/durable/call_matcher.hpp"
#include "client/durable/journal_copy.hpp"
#include "hive/v1/api.pb.h"

namespace hive::durable {

/// The level of the journal protocol that workers declare.
inline constexpr std::uint32_t declared_journal_level = 21;

/// One attempt of a durable function: replays what is recorded, records what is new, and decides when to suspend.
/// Thread-safe. Its mutex is never held while the link blocks or a step runs.
class replayer {
 public:
  using kind = v1::JournalKey::Kind;

  /// Fetches the pages that did not come with the assignment, and throws if it cannot.
  replayer(std::unique_ptr<attempt_link> link, bool replays_always);

  // For task_context and handle; see there.
  std::string step(std::string_view name, const std::function<std::string()>& body, const v1::RetryPolicy& retry);
  bool changed(std::string_view name);
  [[nodiscard]] std::string step_key() const;
  /// Starts a wait or a call. A wait for a signal has the kind TIMEOUT, and a record without a body if it has none.
  handle start(kind what, std::string_view name, v1::JournalRecord record);
  /// Waits for the entry. Throws if it was canceled or has failed.
  const v1::JournalEntry& outcome(const handle& started);
  void wait_all(const std::vector<handle>& handles);
  std::size_t wait_first(const std::vector<handle>& handles);
  void fail_on_change();
  [[noreturn]] void restart(std::string payload);
  [[nodiscard]] bool is_replaying() const;
  /// While steps run: the token that a cancel, or the end of the attempt, stops.
  [[nodiscard]] std::optional<std::stop_token> step_token() const;

  // For the session.
  /// Parks the run and throws `suspended` if another SDK has used calls or options in it that this one lacks.
  void check_supported();
  /// The node has said that a cancel is pending. Runs the stop callbacks of steps.
  void note_cancel(std::uint32_t last_number);
  /// Creates the children that the handler has started just before its end.
  void finish();
  /// The handler has let this failure pass.
  void note_uncaught(const entry_failed& failure);
  /// Replaces the last report if the journal has decided otherwise, and adds the signals that were taken.
  void amend(v1::TaskReport& report, bool has_stopped) const;

 private:
  using lock_type = std::unique_lock<std::mutex>;
  using time_point = journal_copy::time_point;

  struct wait {
    entry_key key;
    std::uint32_t passed_number = 0;          // when it began
    const v1::JournalEntry* entry = nullptr;  // once the handler has received it
  };
  /// The records of calls that have been started, with their places in waits_.
  using record_list = std::vector<std::pair<std::size_t, v1::JournalRecord>>;

  // replayer.cpp: calls and records
  void claim_name(lock_type& lock, kind what, std::string_view name);
  /// Adds the call's key and digest to `record`, and how far the function has come.
  [[nodiscard]] v1::JournalRecord begin_record(const call_matcher::match& call, v1::JournalRecord record = {}) const;
  void queue_open(std::size_t place, v1::JournalRecord record);
  void check_call(lock_type& lock, const std::string& what);
  void check_not_over(lock_type& lock);
  [[noreturn]] void end(lock_type& lock, v1::TaskReport report);
  [[noreturn]] void fail(lock_type& lock, const std::string& message);
  void send_opens(lock_type& lock);
  /// With `may_fail_step`, returns the message that the step is to fail with if the node advises that.
  std::optional<std::string> send(lock_type& lock, std::vector<v1::JournalRecord> records, bool may_fail_step = false);
  void receive(lock_type& lock, const v1::JournalEntry& entry);
  const v1::JournalEntry& checked(lock_type& lock, const v1::JournalEntry& entry);

  // changes.cpp
  /// Chooses the entries of deferred calls. Call it before the function receives a result or starts work.
  void decide_deferred(lock_type& lock);
  void tell_mismatches(lock_type& lock);
  void warn(lock_type& lock, const std::string& message);
  /// Whether an unasked entry or an earlier suspension lies ahead of a call that was made at this position.
  [[nodiscard]] bool lies_ahead(std::uint32_t position, bool is_for_marker = false) const;
  /// If so, a step of the marker's new branch may have been running.
  [[nodiscard]] bool ends_lost_attempt(const v1::JournalEntry& marker) const;
  void begin_work(lock_type& lock);

  // steps.cpp
  v1::JournalRecord::Step run_body(lock_type& lock, const entry_key& key, const std::function<std::string()>& body);
  /// `call` comes from begin_record().
  void record_step(lock_type& lock, const v1::JournalRecord& call, v1::JournalRecord::Step ended);

  // waiting.cpp
  wait& wait_of(lock_type& lock, const handle& started);
  [[nodiscard]] entry_key next_signal(const std::string& name) const;
  [[nodiscard]] const v1::JournalEntry* find(const wait& one) const;
  void take(lock_type& lock, wait& one, const v1::JournalEntry& entry);
  void add_keys(const wait& one, std::vector<entry_key>& keys) const;
  /// Returns when something may have changed, or at `until`. Suspends if waiting in place is not worth a slot.
  void await_change(lock_type& lock, const std::vector<entry_key>& keys, bool needs_all,
                    time_point until = time_point::max());
  [[nodiscard]] std::chrono::milliseconds patience(const std::vector<entry_key>& keys, bool needs_all) const;
  void poll(lock_type& lock, time_point until);
  [[noreturn]] void suspend(lock_type& lock, const std::vector<entry_key>& keys, bool needs_all);

  const std::unique_ptr<attempt_link> link_;
  const bool replays_always_;
  const bool has_digests_;  // false for a journal of release 1.1.0's kind, which has no positions or markers either

  mutable std::mutex mutex_;
  journal_copy copy_;
  call_matcher matcher_;
  std::map<std::pair<kind, std::string>, std::thread::id> threads_by_name_;
  std::deque<wait> waits_;  // by handle
  record_list deferred_;    // their keys are not final
  record_list unopened_;
  std::map<std::string, std::uint32_t> signals_taken_;
  std::map<std::string, std::uint32_t> failed_numbers_;  // of the failures that were thrown, by entry_failed::entry()
  std::map<std::thread::id, std::vector<entry_key>> awaited_by_thread_;
  std::optional<v1::TaskReport> ending_;  // whatever the handler does from now on
  std::stop_source step_stop_;
  const std::thread::id home_thread_ = std::this_thread::get_id();
  time_point active_at_ = std::chrono::steady_clock::now();
  std::uint32_t start_number_ = 0;
  std::uint32_t first_new_number_ = 0;   // 0 once the replay has passed the last suspension
  std::uint32_t seen_number_ = 0;        // the highest number that the function has received
  std::uint32_t position_ = 0;           // the same, ignoring inserted entries
  std::uint32_t passed_number_ = 0;      // a cancel with a higher number is still to reach the function
  std::uint32_t recorded_position_ = 0;  // the highest position of an entry from earlier attempts
  std::uint32_t failed_number_ = 0;
  std::size_t running_steps_ = 0;
  std::size_t warnings_ = 0;
  bool has_untold_signals_ = false;
  bool has_run_step_ = false;
  bool has_begun_work_ = false;
  bool is_threaded_ = false;
  bool is_lost_ = false;  // the node has refused this attempt
  bool fails_on_change_ = false;
};

/// The step whose body runs on this thread.
struct current_step {
  const replayer* owner = nullptr;
  const entry_key* key = nullptr;

  static current_step& here();
};

}  // namespace hive::durable
