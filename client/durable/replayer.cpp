#include "client/durable/replayer.hpp"

#include <algorithm>
#include <stdexcept>

#include "client/durable/digests.hpp"

namespace hive::durable {
namespace {

journal_copy read_whole_journal(attempt_link& link) {
  journal_copy copy;
  copy.add(link.assignment().journal());
  v1::GetJournalRequest request;
  request.set_task_id(link.assignment().task_id());
  request.set_page_token(link.assignment().journal().next_page_token());
  while (!request.page_token().empty()) {
    const auto page = link.read(request);
    if (!page) throw std::runtime_error("cannot read the journal: " + to_string(page.failure()));
    copy.add(page->journal());
    request.set_page_token(page->journal().next_page_token());
  }
  return copy;
}

void add_taken(const std::map<std::string, std::uint32_t>& taken, v1::TaskReport& report) {
  for (const auto& one : taken)
    *report.mutable_journal()->add_taken_signals() =
        entry_key{v1::JournalKey::KIND_SIGNAL, one.first, one.second}.message();
}

}  // namespace

current_step& current_step::here() {
  thread_local current_step step;
  return step;
}

replayer::replayer(std::unique_ptr<attempt_link> link, bool replays_always)
    : link_(std::move(link)),
      replays_always_(replays_always),
      facts_(facts_of(link_->assignment())),
      copy_(read_whole_journal(*link_)),
      matcher_(copy_.entries(), facts_.has_digests),
      blocks_(copy_, link_->assignment().journal()) {
  for (const auto& [key, entry] : matcher_.unasked())
    recorded_position_ = std::max(recorded_position_, entry->position());
  start_number_ = copy_.known_number();
  first_new_number_ = link_->assignment().journal().first_new_number();
}

handle replayer::start(kind what, std::string_view name, v1::JournalRecord record, void (*check)(std::string_view)) {
  const bool has_arguments = facts_.has_digests && record.has_call();
  const std::string fingerprint = has_arguments ? fingerprint_of(record.call()) : std::string{};
  lock_type lock(mutex_);
  check_new_call(lock, what, name);
  const call_matcher::match found = has_arguments ? matcher_.by_arguments(what, std::string{name}, fingerprint)
                                                  : matcher_.by_count(what, std::string{name});
  check_argument_order(lock, found);
  const std::size_t place = waits_.size();
  waits_.push_back({.key = found.key,
                    .passed_number = facts_.has_final_cancel ? 0 : passed_number_,
                    .digest = found.digest,
                    .check = check,
                    .shield = shields_.empty() ? 0 : shields_.back(),
                    .is_detached = record.call().is_detached()});
  if (what == v1::JournalKey::KIND_APPROVAL) check_prompt(lock, found.key, record.wait().prompt());
  if (record.has_call()) record.mutable_call()->set_is_persistent(!record.call().is_detached());
  record = begin_record(found, std::move(record));
  if (found.is_deferred) {
    deferred_.emplace_back(place, std::move(record));
  } else {
    queue_open(place, std::move(record));
  }
  tell_mismatches(lock);
  return {*this, place};
}

void replayer::restart(std::string payload) {
  lock_type lock(mutex_);
  check_call(lock, "restart");
  send_opens(lock);
  v1::TaskReport report;
  report.mutable_restarted()->set_payload(std::move(payload));
  end(lock, std::move(report));
}

bool replayer::is_replaying() const {
  lock_type lock(mutex_);
  return is_replaying(lock);
}

bool replayer::is_replaying(lock_type&) const {
  if (first_new_number_ != 0 || ending_) return true;
  return !has_begun_work_ && (matcher_.has_work_from(0) || matcher_.has_marker_from(position_));
}

void replayer::finish() {
  lock_type lock(mutex_);
  await_abandoned_tries(lock);
}

void replayer::amend(v1::TaskReport& report) const {
  const lock_type lock(mutex_);
  if (ending_) {
    v1::TaskReport decided = *ending_;
    decided.set_task_id(report.task_id());
    decided.set_attempt(report.attempt());
    report = std::move(decided);
  } else if (!link_->is_over() && is_lost_) {
    report.mutable_canceled();
  }
  add_taken(signals_taken_, report);
  // Even an empty note makes the node keep the form of the step keys, one of which an unrecorded step may have used.
  if (facts_.has_digests && has_run_step_) report.mutable_journal();
}

void replayer::check_new_call(lock_type& lock, kind what, std::string_view name) {
  check_name(name);
  check_call(lock, describe_entry(what, name));
  check_not_canceled(lock, describe_entry(what, name));
}

v1::JournalRecord replayer::begin_record(const call_matcher::match& call, v1::JournalRecord record) const {
  *record.mutable_key() = call.key.message();
  record.set_digest(call.digest);
  record.set_is_shielded(!shields_.empty());
  if (facts_.has_digests) record.set_position(position_);
  // An inserted entry has a high number, but does not carry the function past a cancel.
  const v1::JournalEntry* const cancel = copy_.first_canceled();
  const bool is_cancel_ahead = cancel != nullptr && passed_number_ < cancel->number();
  record.set_seen_number(is_cancel_ahead && cancel->number() <= seen_number_ ? passed_number_ : seen_number_);
  return record;
}

void replayer::queue_open(std::size_t place, v1::JournalRecord record) {
  const entry_key& key = waits_[place].key;
  if (copy_.contains(key) || record.body_case() == v1::JournalRecord::BODY_NOT_SET) return;
  record.mutable_key()->set_count(key.count);
  unopened_.emplace_back(place, std::move(record));
}

void replayer::check_call(lock_type& lock, const std::string& what) {
  check_not_over(lock);
  misfit_signal_.reset();
  if (const current_step& step = current_step::here(); step.owner == this)
    fail(lock, "the step '" + step.key->text() + "' calls " + what + ", but a step cannot use the journal");
}

void replayer::check_not_over(lock_type& lock) {
  if (const auto number = link_->cancel_pending_at()) copy_.note_cancel(*number);
  is_lost_ = is_lost_ || link_->is_over();
  if (!ending_ && !is_lost_) return;
  note_late_call(lock);
  throw suspended{};
}

void replayer::end(lock_type&, v1::TaskReport report) {
  if (!ending_ && !is_lost_) ending_ = std::move(report);
  throw suspended{};
}

void replayer::fail(lock_type& lock, const std::string& message) {
  v1::TaskReport report;
  report.mutable_parked()->set_message(message);
  end(lock, std::move(report));
}

void replayer::send_opens(lock_type& lock) {
  decide_deferred(lock);
  std::vector<v1::JournalRecord> records;
  for (auto& [place, record] : std::exchange(unopened_, {})) {
    if (waits_[place].entry != nullptr) continue;  // its signal was there
    if (!record.has_withdraw() && withdrawn_.contains(waits_[place].key)) continue;
    record.set_is_inserted(facts_.has_digests && lies_ahead(record.position()));
    records.push_back(std::move(record));
  }
  if (records.empty()) return;
  begin_work(lock, records);
  send(lock, std::move(records));
}

std::optional<std::string> replayer::send(lock_type& lock, std::vector<v1::JournalRecord> records, bool may_fail_step) {
  records.insert(records.begin(), unsent_memos_.begin(), unsent_memos_.end());
  unsent_memos_.clear();
  std::vector<v1::TaskReport> reports(records.size());
  std::vector<entry_key> keys;
  for (std::size_t i = 0; i < records.size(); ++i) {
    keys.push_back(entry_key::of(records[i].key()));
    records[i].set_is_quiet(i + 1 < records.size());
    records[i].set_known_number(copy_.known_number());
    *reports[i].mutable_record() = std::move(records[i]);
  }
  if (std::exchange(has_untold_signals_, false)) add_taken(signals_taken_, reports.back());
  lock.unlock();
  const auto items = link_->ask(std::move(reports));
  lock.lock();
  active_at_ = std::chrono::steady_clock::now();
  for (std::size_t i = 0; i < items.size(); ++i) {
    if (is_ok(items[i].status())) {
      copy_.add(items[i].journal(), i + 1 < items.size());
      if (!items[i].warning().empty()) warn(lock, items[i].warning());
      continue;
    }
    const v1::ReportAdvice& advice = items[i].advice();
    if (advice.action() == v1::ReportAdvice::ACTION_FAIL_STEP && may_fail_step) return advice.message();
    is_lost_ = is_lost_ || advice.action() == v1::ReportAdvice::ACTION_STOP_ATTEMPT;
    fail(lock, "the node refused " + describe_entry(keys[i].kind, keys[i].text()) + ": " + items[i].status().message());
  }
  return std::nullopt;
}

void replayer::receive(lock_type& lock, const v1::JournalEntry& entry) {
  if (replays_always_ && entry.number() > start_number_ && !has_abandoned_try()) suspend(lock, {}, false);
  seen_number_ = std::max(seen_number_, entry.number());
  active_at_ = std::chrono::steady_clock::now();
  const bool is_cancel = entry.outcome() == v1::JournalEntry::OUTCOME_CANCELED;
  const bool has_value = entry.outcome() == v1::JournalEntry::OUTCOME_COMPLETED && !entry.has_undo();
  has_received_cancel_ = has_received_cancel_ || is_cancel;
  last_resolved_ = entry.is_resolved() && has_value ? &entry : nullptr;
  if (is_cancel || !(entry.is_inserted() || entry.is_shielded()))
    passed_number_ = std::max(passed_number_, entry.number());
  if (entry.is_inserted()) return;
  position_ = std::max(position_, entry.number());
  if (entry.number() >= first_new_number_) first_new_number_ = 0;
}

}  // namespace hive::durable
