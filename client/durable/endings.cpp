// How the blocks and the function of a workflow end: what they wait for, and what they report.
#include <algorithm>

#include "base/utf8.hpp"
#include "client/durable/replayer.hpp"

namespace hive::durable {

const v1::JournalEntry* replayer::close_calls(std::size_t first, closing what, bool has_failed) {
  lock_type lock(mutex_);
  check_call(lock, "with_undo");
  const v1::TaskSpec& spec = link_->assignment().spec();
  // The node cancels the children of a run that has ended, but they would outlast its limits or its key.
  const bool withdraws = what == closing::block
                             ? has_failed
                             : facts_.has_final_cancel && (!spec.limits().empty() || spec.unique().is_serial());
  std::vector<wait*> unawaited;
  std::vector<wait*> others;
  for (std::size_t place = first; place < waits_.size(); ++place) {
    wait& one = waits_[place];
    if (one.entry != nullptr || one.is_detached) continue;
    if (one.key.kind != v1::JournalKey::KIND_CALL) {
      if (withdraws && what == closing::block && one.key.kind != v1::JournalKey::KIND_TIMEOUT) withdraw(lock, place);
    } else if (!has_failed && !one.is_awaited && !withdrawn_.contains(one.key)) {
      unawaited.push_back(&one);
    } else if (withdraws || is_out_of_reach(one)) {
      withdraw(lock, place);
      others.push_back(&one);
    }
  }
  // Without such calls, this is no wait, so a later call may still claim the entry of a deferred one.
  if (unawaited.empty() && others.empty()) return nullptr;
  const v1::JournalEntry* const failed = await_all(lock, unawaited);
  await_all(lock, others);
  return failed;
}

void replayer::check_end(const std::string& act) {
  lock_type lock(mutex_);
  check_not_over(lock);
  decide_deferred(lock);
  const std::uint32_t repeated = link_->assignment().journal().repeated_undo_number();
  for (const auto& [key, entry] : matcher_.unasked()) {
    // What has followed the failure of an undo need not follow its success.
    const bool is_excused = act.empty() || (repeated != 0 && entry->position() >= repeated);
    if (entry->is_marker() || entry->is_copied() || (is_excused && !entry->has_undo())) continue;
    fail(lock, "the code has changed: it " + (act.empty() ? "ends" : act) + ", but has not asked for " + key.text() +
                   "; restore the code, or guard the change with changed()");
  }
  judge_blocks(lock);
  send_opens(lock);
}

void replayer::check_return(const std::string& act) {
  check_end(act);
  lock_type lock(mutex_);
  if (facts_.has_final_cancel && copy_.has_met_cancel()) end_by_cancel(lock);
}

void replayer::check_restart() {
  lock_type lock(mutex_);
  check_call(lock, "restart");
  check_not_canceled(lock, "the restart");
  if (blocks_.has_open())
    fail(lock, "restart() is inside with_undo(), whose undo could then never run; restart after the block");
}

bool replayer::has_met_cancel() const {
  const lock_type lock(mutex_);
  return copy_.has_met_cancel();
}

void replayer::end_by_cancel() {
  check_end({});
  lock_type lock(mutex_);
  end_by_cancel(lock);
}

/// With a failure, the node still ends the run as canceled, but lists it among the failed cleanups.
void replayer::end_by_cancel(lock_type& lock) {
  v1::TaskReport report;
  report.mutable_canceled();
  if (const std::string lost = skipped_cleanup_.empty() ? cut_cleanup() : skipped_cleanup_; !lost.empty()) {
    report.mutable_failed()->set_message(lost + "; cleanup needs with_undo() or shield()");
    // "CutCleanup" tells the node that no retry can repeat the work as cleanup.
    report.mutable_failed()->mutable_error()->set_type(skipped_cleanup_.empty() ? "CutCleanup" : "SkippedCleanup");
  }
  end(lock, std::move(report));
}

/// Names work that the cancel has ended, and that may have been cleanup: it came right after a failure, or came later
/// and was being retried. Work in an undo block that began after the failure does not count.
std::string replayer::cut_cleanup() const {
  std::vector<const v1::JournalEntry*> failures = copy_.entries();
  std::vector<const v1::JournalEntry*> cuts;
  std::uint32_t undone = 0;
  for (const v1::JournalEntry* entry : failures) {
    undone = std::max(undone, entry->undo().after_number());
    const bool is_work =
        entry->key().kind() == v1::JournalKey::KIND_STEP || entry->key().kind() == v1::JournalKey::KIND_CALL;
    if (is_work && entry->outcome() == v1::JournalEntry::OUTCOME_CANCELED) cuts.push_back(entry);
  }
  std::erase_if(failures, [&](const v1::JournalEntry* entry) {
    return entry->outcome() != v1::JournalEntry::OUTCOME_FAILED || entry->number() <= undone;
  });
  for (const v1::JournalEntry* cut : cuts) {
    for (const v1::JournalEntry* failed : failures) {
      if (failed->number() != cut->position() && (failed->number() > cut->position() || cut->tries() == 0)) continue;
      return "the cancel has ended " + describe_entry(*cut) + ", which began after " + describe_entry(*failed) +
             " had failed";
    }
  }
  return {};
}

void replayer::warn_of_dropped_signals() {
  lock_type lock(mutex_);
  const bool has_taken = !signals_taken_.empty() || link_->assignment().journal().generation() > 0;
  std::map<std::string, std::size_t> dropped;
  for (const v1::JournalEntry* entry : copy_.entries()) {
    const v1::JournalKey& key = entry->key();
    if (key.kind() != v1::JournalKey::KIND_SIGNAL || entry->outcome() != v1::JournalEntry::OUTCOME_COMPLETED) continue;
    const bool moves_to_successor = entry->origin().has_start() && (has_taken || !entry->origin().is_initial());
    if (!entry->is_rejected() && !moves_to_successor && key.count() >= next_signal(key.name()).count)
      ++dropped[key.name()];
  }
  std::string names;
  for (const auto& [name, count] : dropped)
    names += (names.empty() ? "" : ", ") + name + " (" + std::to_string(count) + ")";
  constexpr std::size_t names_bytes_max = 1'000;
  if (names.empty()) return;
  warn(lock, "the workflow has returned, so its untaken signals are dropped: " +
                 std::string{cut_utf8(names, names_bytes_max)});
}

void replayer::end_by_failure(const std::string& message, const std::string& error_type, std::uint32_t number) {
  check_end("fails");
  v1::TaskReport report;
  report.mutable_failed()->set_message(as_utf8(message));
  // The node takes a failure without an error for a crashed process, and parks the run.
  report.mutable_failed()->mutable_error()->set_type(as_utf8(error_type));
  report.mutable_journal()->set_failed_number(number);
  lock_type lock(mutex_);
  end(lock, std::move(report));
}

std::optional<std::string> replayer::bug() const {
  const lock_type lock(mutex_);
  return ending_ && ending_->has_parked() ? std::optional{ending_->parked().message()} : std::nullopt;
}

void replayer::note_bug(v1::JournalParking bug) {
  lock_type lock(mutex_);
  if (ending_ || is_lost_ || link_->is_over()) return;
  if (last_resolved_ != nullptr)
    *bug.mutable_message() +=
        "; to correct the result of " + describe_entry(*last_resolved_) + ", run hivectl task resolve --result again";
  *ending_.emplace().mutable_parked() = std::move(bug);
  if (misfit_signal_) *ending_->mutable_journal()->mutable_rejected_signal() = misfit_signal_->message();
  if (ending_->parked().is_retryable() && seen_number_ == 0 && chosen_tries({}) == 0) use_journal(lock);
}

}  // namespace hive::durable
