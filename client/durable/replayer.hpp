#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <exception>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <span>
#include <stdexcept>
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
#include "client/durable/old_runs.hpp"
#include "client/durable/undo_blocks.hpp"
#include "hive/v1/api.pb.h"

namespace hive::durable {

/// The level of the journal protocol that workers declare.
inline constexpr std::uint32_t journal_level = 23;

/// Thrown by a journal call that the run's cancel reaches. A workflow gets it as run_canceled.
struct canceled : std::runtime_error {
  canceled() : std::runtime_error("the task was canceled") {}
};

using step_end = v1::JournalRecord::Step;

step_end ended_as(v1::JournalEntry::Outcome outcome);
step_end failed_try(const std::string& message, bool is_retryable, const std::string& error_type = {});
v1::JournalRecord wait_record(std::chrono::milliseconds length);
v1::JournalRecord approval_record(const approval_options& options);
/// The class of the exception that is being handled, such as "std::out_of_range".
std::string current_exception_name();

/// A step, as the replayer sees it.
struct step_call {
  /// Runs one try, and does not throw. If the try is left running, it sets `abandoned` to something that its thread
  /// owns.
  using try_function = std::function<step_end(const std::stop_token& stop, std::weak_ptr<void>& abandoned)>;

  std::string_view name;
  std::string_view arguments{};  // JSON, of which only the digest is recorded; empty for none
  try_function run_try{};
  v1::RetryPolicy retry{};
  /// For an undo: the highest number that the function had received when its block began.
  std::optional<std::uint32_t> undo_after{};
  /// Instead of `run_try`, for a step without code: the body of its only record.
  v1::JournalRecord record{};
};

/// One attempt of a workflow: replays what is recorded, records what is new, and decides when to suspend.
/// Thread-safe. Its mutex is never held while the link blocks or a step runs.
class replayer {
 public:
  using kind = v1::JournalKey::Kind;

  /// Fetches the pages that did not come with the assignment, and throws if it cannot.
  replayer(std::unique_ptr<attempt_link> link, bool replays_always);

  // For a workflow; see client/workflow.hpp. Only the thread that has made the replayer makes calls, and they return
  // failed entries instead of throwing.
  /// Call it first. `is_backwards`: the program evaluates arguments from right to left.
  void set_argument_order(bool is_backwards);
  /// Parks the run and returns false if this is another thread, or an exception is unwinding.
  bool admits_caller();
  bool changed(std::string_view name);
  [[nodiscard]] std::string step_key() const;
  /// Starts a wait or a call. A wait for a signal has the kind TIMEOUT, and a record without a body if it has none.
  /// `check` gets the signal's value as soon as the wait takes it, and throws if that does not fit. That of a
  /// child is only for find_misfit().
  handle start(kind what, std::string_view name, v1::JournalRecord record, void (*check)(std::string_view) = nullptr);
  /// Returns the index of the one that has ended first. `handles` must not be empty.
  std::size_t wait_first(const std::vector<handle>& handles);
  [[noreturn]] void restart(std::string payload);
  [[nodiscard]] bool is_replaying() const;
  const v1::JournalEntry& run_step(const step_call& step);
  /// Records a step that the node performs on a child: it sends a signal, or gives the id if `signal` is empty.
  const v1::JournalEntry& send_to(const handle& child, std::string_view signal, const std::string& value);
  const v1::JournalEntry& entry_of(const handle& started);
  /// The name of the signal, if this is a wait for one and has not ended.
  std::optional<std::string> untaken_signal(const handle& started);
  /// Waits for all. Returns the earliest entry that is canceled, failed, withdrawn or a signal's timeout, or null.
  const v1::JournalEntry* first_failure(const std::vector<handle>& handles);
  void withdraw(const handle& started);
  /// Whether the function itself has withdrawn the entry. Otherwise the failure of a sibling has ended its tries.
  [[nodiscard]] bool has_withdrawn(const v1::JournalEntry& entry) const;
  void accept_changed_arguments();
  void enter_shield();
  void leave_shield();
  void enter_block(std::string_view undo, std::string_view arguments);
  void leave_block();

  struct progress {
    std::size_t call_count;  // without steps
    std::uint32_t seen_number;
    bool is_canceled;  // the function has received a final cancel
  };
  [[nodiscard]] progress where() const;

  enum class closing : std::uint8_t { block, function };
  /// Awaits or withdraws the unfinished calls, except the `first` ones. Returns first_failure() of the children that
  /// nobody has awaited.
  const v1::JournalEntry* close_calls(std::size_t first, closing what, bool has_failed);
  /// Ends the attempt unless the function may end here. `act` says how, as in "returns".
  void check_return(const std::string& act);
  /// Throws if the function may not restart here.
  void check_restart();
  void warn_of_dropped_signals();
  [[nodiscard]] bool has_met_cancel() const;
  [[noreturn]] void end_by_cancel();
  /// `number`: the entry that has failed, or 0.
  [[noreturn]] void end_by_failure(const std::string& message, const std::string& error_type, std::uint32_t number);
  /// Parks the run, even if it has recorded nothing, and unwinds the function.
  [[noreturn]] void park(const std::string& message);
  /// Parks the run, unless the attempt has an ending. If the last signal did not fit, the node rejects it.
  void note_bug(v1::JournalParking bug);
  /// Why this attempt parks the run, if it does.
  [[nodiscard]] std::optional<std::string> bug() const;
  void warn(const std::string& message);
  [[nodiscard]] const v1::TaskAssignment& assignment() const { return link_->assignment(); }

  // For a rehearsal.
  /// The first recorded entries that the code has not asked for, without markers.
  [[nodiscard]] std::vector<std::string> passed_by() const;
  /// Whether the code has accepted other arguments, or another order of evaluation.
  [[nodiscard]] bool has_accepted_change() const;
  /// Describes a child's result or an untaken signal that does not fit the call that has been started for it.
  [[nodiscard]] std::optional<std::string> find_misfit() const;

  // For the session.
  /// The node has said that a cancel is pending. Runs the stop callbacks of steps.
  void note_cancel(std::uint32_t last_number);
  /// Ends the attempt if a step has ignored that cancel for too long, and no undo has to wait for it. Returns the
  /// step's name. The run then goes on in a new attempt, because the step occupies the function's thread. Does not
  /// block.
  std::optional<std::string> give_up_step();
  /// Waits for abandoned tries. Call it when the handler has ended.
  void finish();
  /// Replaces the last report if the journal has decided otherwise, and adds the signals that were taken.
  void amend(v1::TaskReport& report) const;

 private:
  using lock_type = std::unique_lock<std::mutex>;
  using time_point = journal_copy::time_point;

  struct wait {
    entry_key key;
    std::uint32_t passed_number = 0;          // when it began
    const v1::JournalEntry* entry = nullptr;  // once the handler has received it
    std::string digest{};
    void (*check)(std::string_view) = nullptr;
    std::uint32_t shield = 0;  // the innermost one around its start; 0 for none
    bool is_detached = false;
    bool is_awaited = false;
  };
  /// The records of calls that have been started, with their places in waits_.
  using record_list = std::vector<std::pair<std::size_t, v1::JournalRecord>>;

  // replayer.cpp: calls and records
  void check_new_call(lock_type& lock, kind what, std::string_view name);
  /// Adds the call's key and digest to `record`, and how far the function has come.
  [[nodiscard]] v1::JournalRecord begin_record(const call_matcher::match& call, v1::JournalRecord record = {}) const;
  void queue_open(std::size_t place, v1::JournalRecord record);
  void check_call(lock_type& lock, const std::string& what);
  void check_not_over(lock_type& lock);
  [[nodiscard]] bool is_replaying(lock_type& lock) const;
  [[nodiscard]] bool has_cancel() const { return copy_.is_cancel_pending() || copy_.has_met_cancel(); }
  [[noreturn]] void end(lock_type& lock, v1::TaskReport report);
  [[noreturn]] void fail(lock_type& lock, const std::string& message);
  void send_opens(lock_type& lock);
  /// With `may_fail_step`, returns the message that the step is to fail with if the node advises that.
  std::optional<std::string> send(lock_type& lock, std::vector<v1::JournalRecord> records, bool may_fail_step = false);
  void receive(lock_type& lock, const v1::JournalEntry& entry);

  // changes.cpp
  void check_argument_order(lock_type& lock, const call_matcher::match& call);
  /// Chooses the entries of deferred calls. Call it before the function receives a result or starts work.
  void decide_deferred(lock_type& lock);
  void tell_mismatches(lock_type& lock);
  void warn(lock_type& lock, const std::string& message);
  /// Whether an unasked entry or an earlier suspension lies ahead of a call that was made at this position.
  [[nodiscard]] bool lies_ahead(std::uint32_t position, bool is_for_marker = false) const;
  /// If so, a step of the marker's new branch may have been running.
  [[nodiscard]] bool ends_lost_attempt(const v1::JournalEntry& marker) const;
  void check_prompt(lock_type& lock, const entry_key& key, const std::string& prompt);
  void check_withdrawal(lock_type& lock, const v1::JournalEntry& entry);
  /// Whether the marker's new branch has left out one of these calls: the run was suspended past it without an entry.
  [[nodiscard]] bool leaves_out(const v1::JournalEntry& marker, std::span<const v1::JournalRecord> calls) const;
  /// Call it before new work is sent or run.
  void begin_work(lock_type& lock, std::span<const v1::JournalRecord> calls = {}, bool is_undo = false);
  void judge_code(lock_type& lock, std::span<const v1::JournalRecord> calls);
  [[nodiscard]] std::vector<std::string> passed_by(lock_type& lock) const;

  // steps.cpp
  /// Finds the step's entry, and returns the fields that all its records have.
  v1::JournalRecord begin_step(lock_type& lock, const step_call& step);
  /// Makes the step's next record, or waits until that is due. `is_opened`: this attempt has opened its entry.
  void advance_step(lock_type& lock, const step_call& step, const v1::JournalRecord& call, bool& is_opened);
  step_end run_try(lock_type& lock, const entry_key& key, const step_call& step);
  /// The limit of tries that somebody has chosen for the step; 0 if there is none.
  [[nodiscard]] std::uint32_t chosen_tries(const step_call& step) const;
  void add_retry(lock_type& lock, const entry_key& key, const step_call& step, step_end& failed);
  /// Whether an abandoned try could still have its effect after an undo.
  [[nodiscard]] bool has_abandoned_try() const;
  void await_abandoned_tries(lock_type& lock);
  /// `call` comes from begin_record().
  void record_step(lock_type& lock, const v1::JournalRecord& call, step_end ended);

  // waiting.cpp
  wait& wait_of(lock_type& lock, const handle& started);
  [[nodiscard]] entry_key next_signal(const std::string& name) const;
  [[nodiscard]] const v1::JournalEntry* find(const wait& one) const;
  void take(lock_type& lock, wait& one, const v1::JournalEntry& entry);
  void add_keys(const wait& one, std::vector<entry_key>& keys);
  const v1::JournalEntry* await_all(lock_type& lock, std::vector<wait*> left);
  void withdraw(lock_type& lock, std::size_t place);
  [[nodiscard]] v1::JournalRecord withdrawal_of(const wait& one) const;
  /// Withdraws the children that only keep trying. Returns whether there were any.
  bool give_up_parked(lock_type& lock, const std::vector<wait*>& left);
  /// Returns when something may have changed, or at `until`. Suspends if waiting in place is not worth a slot.
  void await_change(lock_type& lock, const std::vector<entry_key>& keys, bool needs_all,
                    time_point until = time_point::max());
  [[nodiscard]] std::chrono::milliseconds patience(const std::vector<entry_key>& keys, bool needs_all) const;
  void poll(lock_type& lock, time_point until);
  v1::TaskReport suspension_for(const std::vector<entry_key>& keys, bool needs_all);
  [[noreturn]] void suspend(lock_type& lock, const std::vector<entry_key>& keys, bool needs_all);

  // scopes.cpp
  /// Parks the run even if the attempt has another ending.
  void park_instead(lock_type& lock, const std::string& message);
  /// The node fails a run that has never used its journal, instead of parking it.
  void use_journal(lock_type& lock);
  /// Counts a call after the attempt's end, and retires the thread of a function that never lets that end pass.
  void note_late_call(lock_type& lock);
  void check_not_canceled(lock_type& lock, const std::string& what);
  /// Whether the call was started in a shield that the function has left.
  [[nodiscard]] bool is_out_of_reach(const wait& one) const;
  void judge_blocks(lock_type& lock);
  /// Judges the undo blocks, and makes the next send() record them.
  void queue_blocks(lock_type& lock);

  // endings.cpp
  /// `act` is empty after a cancel, which can leave entries unasked.
  void check_end(const std::string& act);
  [[noreturn]] void end_by_cancel(lock_type& lock);
  [[nodiscard]] std::string cut_cleanup() const;

  const std::unique_ptr<attempt_link> link_;
  const bool replays_always_;
  const run_facts facts_;

  mutable std::mutex mutex_;
  journal_copy copy_;
  call_matcher matcher_;
  std::deque<wait> waits_;  // by handle
  record_list deferred_;    // their keys are not final
  record_list unopened_;
  std::map<std::string, std::uint32_t> signals_taken_;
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
  std::size_t warnings_ = 0;
  bool has_untold_signals_ = false;
  bool has_run_step_ = false;
  bool has_begun_work_ = false;
  bool is_lost_ = false;  // the node has refused this attempt
  bool is_code_judged_ = false;
  std::size_t late_calls_ = 0;
  time_point first_late_call_at_;
  bool accepts_changed_arguments_ = false;
  std::optional<bool> is_backwards_;  // until check_argument_order() has used it
  bool has_received_cancel_ = false;
  std::optional<std::string> running_step_;
  std::optional<time_point> step_canceled_at_;  // while its try runs
  const int outer_exceptions_ = std::uncaught_exceptions();
  const std::exception_ptr outer_exception_ = std::current_exception();
  std::size_t refused_calls_ = 0;  // after the cancel
  std::string skipped_cleanup_;    // names the first of them that a `catch` block has made
  std::uint32_t shield_count_ = 0;
  std::vector<std::uint32_t> shields_;              // the open ones
  std::map<std::string, bool> is_signal_shielded_;  // by name, for the latest wait
  std::set<entry_key> withdrawn_;
  undo_blocks blocks_;
  std::vector<v1::JournalRecord> unsent_memos_;
  std::vector<std::pair<entry_key, std::weak_ptr<void>>> abandoned_tries_;  // only those in undo blocks
  std::map<std::string, bool, std::less<>> guards_;                         // the last answer of changed(), by name
  std::optional<entry_key> misfit_signal_;                                  // until the function's next call
  const v1::JournalEntry* last_resolved_ = nullptr;                         // if an operator has set the latest result
};

/// The step whose body runs on this thread.
struct current_step {
  const replayer* owner = nullptr;
  const entry_key* key = nullptr;

  static current_step& here();
};

}  // namespace hive::durable
