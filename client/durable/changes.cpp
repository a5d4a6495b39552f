// Compares the code with its journal: which entry a call takes, what lies ahead of it, and whether the two diverge.
#include <algorithm>

#include "base/utf8.hpp"
#include "client/durable/replayer.hpp"

namespace hive::durable {
namespace {

using mismatch = call_matcher::mismatch;

constexpr std::size_t names_told_max = 20;
constexpr std::size_t warnings_max = 20;
constexpr std::size_t prompt_bytes_told = 400;

std::string mismatch_text(const mismatch& found) {
  const std::string entry = describe_entry(found.key.kind, found.key.text());
  const std::string advice = "; add the new call after the recorded ones, or guard it with changed()";
  if (found.why == mismatch::cause::other_arguments)
    return entry + " was recorded with other arguments; if the code has not changed, move clocks and random numbers " +
           "into steps";
  if (found.why == mismatch::cause::ambiguous)
    return "the code has changed: a call may be new, or may be " + entry + " with other arguments" + advice;
  return "the code has changed: an earlier call has received the result of " + entry +
         ", which belongs to a later one" + advice;
}

}  // namespace

/// Equal calls take their entries in order, and within one expression, the compiler chooses that order. Helper
/// functions hide which calls share an expression, so a run keeps to its program's order from its first repeated call
/// on.
void replayer::check_argument_order(lock_type& lock, const call_matcher::match& call) {
  if (!call.is_repeated || !facts_.has_digests || !is_backwards_) return;
  const entry_key memo{v1::JournalKey::KIND_STEP, "ctx.compiler:order", 1};
  const std::string order = *is_backwards_ ? R"({"backwards":true})" : R"({"backwards":false})";
  is_backwards_.reset();
  if (!copy_.contains(memo)) return unsent_memos_.push_back(memo_record(memo, order));
  if (copy_.at(memo).value() == order) return;
  const std::string text =
      "the compiler has changed: this program evaluates arguments in another order, and the run repeats " +
      describe_entry(call.key.kind, call.key.name) + ", so two such calls in one expression would swap their results";
  if (!accepts_changed_arguments_)
    fail(lock, text + "; go back to the old compiler, or call accept_changed_arguments() if no expression has two");
  ++warnings_;
  warn(lock, text);
}

void replayer::decide_deferred(lock_type& lock) {
  for (auto& [place, record] : std::exchange(deferred_, {})) {
    waits_[place].key = matcher_.decide(waits_[place].key);
    queue_open(place, std::move(record));
  }
  tell_mismatches(lock);
}

void replayer::tell_mismatches(lock_type& lock) {
  for (const mismatch& found : matcher_.take_mismatches()) {
    const std::string text = mismatch_text(found);
    if (found.why != mismatch::cause::other_arguments) fail(lock, text);
    if (!accepts_changed_arguments_)
      fail(lock, text + "; otherwise restore the code, or call accept_changed_arguments() if the change is harmless");
    if (++warnings_ <= warnings_max) warn(lock, text + " (the call gets the recorded result)");
  }
}

void replayer::accept_changed_arguments() {
  const lock_type lock(mutex_);
  accepts_changed_arguments_ = true;
}

bool replayer::has_accepted_change() const {
  const lock_type lock(mutex_);
  return warnings_ > 0;
}

/// After a cancel, the difference must not keep the cleanup from running.
void replayer::check_prompt(lock_type& lock, const entry_key& key, const std::string& prompt) {
  const v1::JournalEntry& entry = copy_.at(key);
  const bool is_answerable = entry.number() == 0 || entry.outcome() == v1::JournalEntry::OUTCOME_COMPLETED;
  if (!entry.has_key() || !is_answerable || entry.prompt() == prompt || has_cancel()) return;
  const auto quoted = [](std::string_view text) { return "'" + std::string{cut_utf8(text, prompt_bytes_told)} + "'"; };
  fail(lock, describe_entry(entry) + " was asked as " + quoted(entry.prompt()) + ", but the code now asks " +
                 quoted(prompt) + "; restore the prompt, or ask again under another name behind changed()");
}

/// An error that is gone now may have withdrawn the call on its way out. That is no bug if the run has gone on since.
void replayer::check_withdrawal(lock_type& lock, const v1::JournalEntry& entry) {
  const v1::JournalPage& page = link_->assignment().journal();
  if (entry.is_persistent() || withdrawn_.contains(entry_key::of(entry.key())) || has_cancel()) return;
  if (entry.number() <= std::max(page.suspended_position(), page.lost_after_number())) return;
  fail(lock, "an earlier attempt has canceled " + describe_entry(entry) +
                 ", but this one waits for it; restore the code, or cancel this run and rerun it");
}

void replayer::warn(const std::string& message) { link_->log("hive: " + message + "\n"); }

void replayer::warn(lock_type& lock, const std::string& message) {
  lock.unlock();
  warn(message);
  lock.lock();
}

bool replayer::lies_ahead(std::uint32_t position, bool is_for_marker) const {
  if (!facts_.has_digests) return !matcher_.unasked().empty();
  const v1::JournalPage& page = link_->assignment().journal();
  if (page.has_suspended_position() && page.suspended_position() >= position) return true;
  // Unasked markers count only for markers. The position ignores inserted entries, so a deleted guard would otherwise
  // stop it for ever.
  return matcher_.has_work_from(position) || (is_for_marker && matcher_.has_marker_from(position));
}

bool replayer::ends_lost_attempt(const v1::JournalEntry& marker) const {
  if (marker.number() > link_->assignment().journal().lost_after_number()) return false;
  return marker.number() > recorded_position_;
}

bool replayer::leaves_out(const v1::JournalEntry& marker, std::span<const v1::JournalRecord> calls) const {
  const v1::JournalPage& page = link_->assignment().journal();
  // A cancel must get through. An inserted result does not move the position, so later calls would look left out.
  if (!page.has_suspended_position() || copy_.first_canceled() != nullptr || copy_.is_cancel_pending()) return false;
  const auto is_inserted_result = [](const v1::JournalEntry* entry) {
    return entry->is_inserted() && !entry->is_marker() && entry->number() != 0;
  };
  if (std::ranges::any_of(copy_.entries(), is_inserted_result)) return false;
  return std::ranges::any_of(calls, [&](const v1::JournalRecord& call) {
    return marker.position() <= call.position() && call.position() <= page.suspended_position() &&
           !copy_.contains(entry_key::of(call.key()));
  });
}

void replayer::begin_work(lock_type& lock, std::span<const v1::JournalRecord> calls, bool is_undo) {
  first_new_number_ = 0;
  has_begun_work_ = true;
  // A retry has removed this undo from the middle of the journal, so the later entries are still to be asked for.
  const bool is_repeated = is_undo && link_->assignment().journal().repeated_undo_number() != 0;
  if (!is_repeated && !std::exchange(is_code_judged_, true)) judge_code(lock, calls);
  queue_blocks(lock);
}

std::vector<std::string> replayer::passed_by() const {
  lock_type lock(mutex_);
  return passed_by(lock);
}

std::vector<std::string> replayer::passed_by(lock_type&) const {
  std::vector<std::string> names;
  for (const auto& [key, entry] : matcher_.unasked()) {
    // A rerun does some of the entries before its copies again, so copies are no sign of a change.
    const bool is_passed_by = !entry->is_marker() && !(facts_.has_digests && entry->is_copied());
    if (is_passed_by && names.size() < names_told_max) names.push_back(key.text());
  }
  return names;
}

void replayer::judge_code(lock_type& lock, std::span<const v1::JournalRecord> calls) {
  v1::JournalRecord record;
  std::vector<const v1::JournalEntry*> skipped;  // true markers
  for (const auto& [key, entry] : matcher_.unasked()) {
    if (entry->is_marker() && entry->value() == "true" && entry->position() <= position_) skipped.push_back(entry);
  }
  for (std::string& name : passed_by(lock)) record.add_passed_by(std::move(name));
  if (record.passed_by().empty()) {
    std::erase_if(skipped,
                  [&](const auto* marker) { return !ends_lost_attempt(*marker) && !leaves_out(*marker, calls); });
    if (skipped.empty()) return;
    record.add_passed_by(entry_key::of(skipped.front()->key()).text());
  }
  std::string message = "the code has changed: it starts new work, but has not asked for ";
  for (int i = 0; i < record.passed_by_size(); ++i) message += (i == 0 ? "" : ", ") + record.passed_by(i);
  if (!skipped.empty())
    message += "; this run took the new branch of changed(\"" + skipped.front()->key().name() +
               "\"), which this code lacks, so restore that guard";
  if (skipped.empty()) message += "; restore the code, or guard the change with changed()";
  unsent_memos_.clear();  // code that does not fit must not bind the code that corrects it
  send(lock, {std::move(record)});
  fail(lock, message);
}

bool replayer::changed(std::string_view name) {
  lock_type lock(mutex_);
  check_new_call(lock, v1::JournalKey::KIND_STEP, name);
  const call_matcher::match found = matcher_.marker(std::string{name});
  v1::JournalRecord record = begin_record(found);
  if (copy_.closed(found.key) == nullptr) {
    const bool is_old_run = lies_ahead(record.position(), /*is_for_marker=*/true);
    record.set_is_marker(facts_.has_digests);
    record.set_is_inserted(facts_.has_digests && is_old_run);
    const auto earlier = guards_.find(name);
    step_end answer = ended_as(v1::JournalEntry::OUTCOME_COMPLETED);
    answer.set_value((earlier == guards_.end() ? !is_old_run : earlier->second) ? "true" : "false");
    record_step(lock, record, std::move(answer));
  }
  while (copy_.closed(found.key) == nullptr) send(lock, {v1::JournalRecord{}});
  const v1::JournalEntry& entry = *copy_.closed(found.key);
  // The earlier code had no pause here, so the old branch may still claim the entries of deferred calls.
  if (!entry.is_inserted()) decide_deferred(lock);
  receive(lock, entry);
  if (entry.outcome() == v1::JournalEntry::OUTCOME_CANCELED) throw canceled{};
  if (entry.outcome() == v1::JournalEntry::OUTCOME_FAILED)
    fail(lock, describe_entry(entry) + " failed: " + entry.message());
  const bool is_new = entry.value() == "true";
  guards_[std::string{name}] = is_new;  // so that a loop keeps to one branch
  return is_new;
}

}  // namespace hive::durable
