// Who may make a journal call, and the shields and undo blocks around it.
#include <algorithm>
#include <exception>

#include "client/durable/replayer.hpp"

namespace hive::durable {
namespace {

/// How many calls a function may make after a final cancel, or after the end of its attempt.
constexpr std::size_t late_calls_max = 1'000;
/// Ending the run would lose an open undo, so a loop over many items may go on to its end. An endless one is parked.
constexpr std::size_t refused_calls_before_undo_max = 100'000;
/// A loop that swallows its suspension for each of many items still ends by itself, so it gets this much time too.
constexpr std::chrono::seconds late_calls_patience{1};

}  // namespace

void replayer::set_argument_order(bool is_backwards) {
  const lock_type lock(mutex_);
  is_backwards_ = is_backwards;
}

bool replayer::admits_caller() {
  const bool is_home = std::this_thread::get_id() == home_thread_;
  if (is_home && std::uncaught_exceptions() <= outer_exceptions_) return true;
  lock_type lock(mutex_);
  park_instead(lock, is_home ? "a destructor makes a journal call while an exception unwinds; use with_undo() instead"
                             : "a step or another thread makes a journal call; only the workflow's own thread may");
  note_late_call(lock);
  return false;
}

void replayer::park_instead(lock_type& lock, const std::string& message) {
  if (is_lost_ || link_->is_over() || (ending_ && ending_->has_parked())) return;
  ending_.emplace().mutable_parked()->set_message(message);
  use_journal(lock);  // this ending may replace the first suspension
}

void replayer::park(const std::string& message) {
  lock_type lock(mutex_);
  check_not_over(lock);
  park_instead(lock, message);
  throw suspended{};
}

void replayer::use_journal(lock_type& lock) {
  std::vector<v1::TaskReport> use(1);
  use[0].mutable_record()->set_is_quiet(true);
  lock.unlock();
  link_->ask(std::move(use));
  lock.lock();
}

void replayer::note_late_call(lock_type& lock) {
  if (std::this_thread::get_id() != home_thread_) return;
  const auto now = std::chrono::steady_clock::now();
  if (++late_calls_ == 1) first_late_call_at_ = now;
  if (late_calls_ < late_calls_max || now - first_late_call_at_ < late_calls_patience) return;
  if (ending_ && !ending_->has_canceled())
    park_instead(lock, "a loop keeps making journal calls after the attempt has ended; rethrow from catch (...)");
  lock.unlock();
  link_->retire_thread();
  lock.lock();
}

void replayer::check_not_canceled(lock_type& lock, const std::string& what) {
  if (!facts_.has_final_cancel || !has_received_cancel_ || !shields_.empty()) return;
  if (skipped_cleanup_.empty() && std::current_exception() != outer_exception_)
    skipped_cleanup_ = what + " has not run, because the run was canceled";
  if (++refused_calls_ >= late_calls_max && !blocks_.has_open()) end_by_cancel(lock);
  if (refused_calls_ >= refused_calls_before_undo_max)
    fail(lock, "a loop keeps swallowing the run's cancel, so its undo cannot run; let hive::run_canceled pass");
  if (refused_calls_ == 1 && !is_replaying(lock))
    warn(lock, "the run is canceled, so " + what + " does not start; put cleanup inside shield()");
  throw canceled{};
}

void replayer::enter_shield() {
  const lock_type lock(mutex_);
  shields_.push_back(++shield_count_);
}

void replayer::leave_shield() {
  const lock_type lock(mutex_);
  shields_.pop_back();
}

bool replayer::is_out_of_reach(const wait& one) const {
  return one.shield != 0 && std::ranges::find(shields_, one.shield) == shields_.end();
}

void replayer::enter_block(std::string_view undo, std::string_view arguments) {
  check_name(undo);
  lock_type lock(mutex_);
  check_call(lock, "undo.add");
  blocks_.enter(undo, arguments);
}

void replayer::leave_block() {
  const lock_type lock(mutex_);
  blocks_.leave(lies_ahead(position_));
}

void replayer::judge_blocks(lock_type& lock) {
  if (const auto lost = blocks_.judge()) fail(lock, *lost);
}

void replayer::queue_blocks(lock_type& lock) {
  judge_blocks(lock);
  if (facts_.has_digests && !lies_ahead(position_ + 1)) blocks_.take_records(unsent_memos_);
}

replayer::progress replayer::where() const {
  const lock_type lock(mutex_);
  return {waits_.size(), seen_number_, facts_.has_final_cancel && has_received_cancel_};
}

}  // namespace hive::durable
