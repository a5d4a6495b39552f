#include "client/durable/replayer.hpp"

#include <algorithm>
#include <stdexcept>

#include "base/utf8.hpp"
#include "client/worker.hpp"

namespace hive::durable {
namespace {

constexpr std::size_t name_bytes_max = 128;
constexpr std::size_t names_told_max = 20;

void check_name(std::string_view name) {
  const auto is_forbidden = [](char one) { return one == '#' || one == '\x7f' || (one >= '\0' && one < ' '); };
  const std::string text = as_utf8(std::string{name.substr(0, 2 * name_bytes_max)});
  if (!name.empty() && name.size() <= name_bytes_max && text == name && std::ranges::none_of(name, is_forbidden))
    return;
  throw task_error("name: must have 1 to 128 bytes of UTF-8 without '#' or control characters, got '" + text + "'",
                   false);
}

std::string describe(replayer::kind what, std::string_view name) {
  const char* word = "signal";
  if (what == v1::JournalKey::KIND_STEP) word = "step";
  if (what == v1::JournalKey::KIND_SLEEP) word = "sleep";
  if (what == v1::JournalKey::KIND_APPROVAL) word = "approval";
  if (what == v1::JournalKey::KIND_CALL) word = "call";
  return std::string{"the "} + word + " '" + std::string{name} + "'";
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
    : link_(std::move(link)), replays_always_(replays_always) {
  copy_.add(link_->assignment().journal());
  v1::GetJournalRequest request;
  request.set_task_id(link_->assignment().task_id());
  request.set_page_token(link_->assignment().journal().next_page_token());
  while (!request.page_token().empty()) {
    const auto page = link_->read(request);
    if (!page) throw std::runtime_error("cannot read the journal: " + to_string(page.failure()));
    copy_.add(page->journal());
    request.set_page_token(page->journal().next_page_token());
  }
  unasked_ = copy_.recorded();
  start_number_ = copy_.known_number();
  first_new_number_ = link_->assignment().journal().first_new_number();
}

handle replayer::start(kind what, std::string_view name, v1::JournalRecord record) {
  lock_type lock(mutex_);
  const entry_key key = next_key(lock, what, name);
  const std::size_t place = waits_.size();
  waits_.push_back({key, seen_number_, nullptr});
  if (!copy_.contains(key) && record.body_case() != v1::JournalRecord::BODY_NOT_SET) {
    *record.mutable_key() = key.message();
    record.set_seen_number(seen_number_);
    unopened_.emplace_back(place, std::move(record));
  }
  return {*this, place};
}

void replayer::fail_on_change() {
  const lock_type lock(mutex_);
  fails_on_change_ = true;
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
  const lock_type lock(mutex_);
  return first_new_number_ != 0 || (!unasked_.empty() && !has_begun_work_);
}

void replayer::finish() {
  lock_type lock(mutex_);
  try {
    check_not_over(lock);
    send_opens(lock);
  } catch (const suspended&) {
    return;  // amend() knows why
  }
}

void replayer::note_uncaught(const entry_failed& failure) {
  const lock_type lock(mutex_);
  failed_number_ = failed_numbers_[failure.entry()];
}

void replayer::amend(v1::TaskReport& report, bool has_stopped) const {
  const lock_type lock(mutex_);
  if (ending_) {
    v1::TaskReport decided = *ending_;
    decided.set_task_id(report.task_id());
    decided.set_attempt(report.attempt());
    report = std::move(decided);
  } else if (!link_->is_over() && (is_lost_ || (has_stopped && copy_.has_met_cancel()))) {
    report.mutable_canceled();
  } else if (report.has_failed() && failed_number_ != 0) {
    report.mutable_journal()->set_failed_number(failed_number_);
  }
  add_taken(signals_taken_, report);
}

entry_key replayer::next_key(lock_type& lock, kind what, std::string_view name) {
  check_name(name);
  check_call(lock, describe(what, name));
  const auto thread = std::this_thread::get_id();
  is_threaded_ = is_threaded_ || thread != home_thread_;
  name_use& use = names_.try_emplace({what, std::string{name}}, name_use{0, thread}).first->second;
  if (use.thread != thread)
    fail(lock, "two threads use " + describe(what, name) + ", so a replay could swap their results");
  entry_key key{what, std::string{name}, ++use.count};
  unasked_.erase(key);
  return key;
}

void replayer::check_call(lock_type& lock, const std::string& what) {
  check_not_over(lock);
  if (const current_step& step = current_step::here(); step.owner == this)
    fail(lock, "the step '" + step.key->text() + "' calls " + what + ", but a step cannot use the journal");
}

void replayer::check_not_over(lock_type&) {
  if (const auto number = link_->cancel_pending_at()) copy_.note_cancel(*number);
  is_lost_ = is_lost_ || link_->is_over();
  if (ending_ || is_lost_) throw suspended{};
}

void replayer::end(lock_type&, v1::TaskReport report) {
  if (!ending_ && !is_lost_) ending_ = std::move(report);
  throw suspended{};
}

void replayer::fail(lock_type& lock, const std::string& message) {
  v1::TaskReport report;
  report.mutable_failed()->set_message(message);
  end(lock, std::move(report));
}

void replayer::begin_work(lock_type& lock) {
  first_new_number_ = 0;
  if (std::exchange(has_begun_work_, true) || unasked_.empty() || is_threaded_) return;
  v1::JournalRecord record;
  std::string message = "the code has changed: it starts new work, but has not asked for ";
  for (const auto& key : unasked_) {
    if (static_cast<std::size_t>(record.passed_by_size()) == names_told_max) break;
    message += (record.passed_by().empty() ? "" : ", ") + key.text();
    record.add_passed_by(key.text());
  }
  lock.unlock();
  link_->log("hive: " + message + "\n");
  lock.lock();
  send(lock, {std::move(record)});
  if (fails_on_change_) fail(lock, message);
}

void replayer::send_opens(lock_type& lock) {
  std::vector<v1::JournalRecord> records;
  for (auto& one : std::exchange(unopened_, {})) {
    if (waits_[one.first].entry == nullptr) records.push_back(std::move(one.second));  // or its signal was there
  }
  if (records.empty()) return;
  begin_work(lock);
  send(lock, std::move(records));
}

std::optional<std::string> replayer::send(lock_type& lock, std::vector<v1::JournalRecord> records, bool may_fail_step) {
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
      continue;
    }
    const v1::ReportAdvice& advice = items[i].advice();
    if (advice.action() == v1::ReportAdvice::ACTION_FAIL_STEP && may_fail_step) return advice.message();
    is_lost_ = is_lost_ || advice.action() == v1::ReportAdvice::ACTION_STOP_ATTEMPT;
    fail(lock, "the node refused " + describe(keys[i].kind, keys[i].text()) + ": " + items[i].status().message());
  }
  return std::nullopt;
}

void replayer::receive(lock_type& lock, const v1::JournalEntry& entry) {
  if (replays_always_ && entry.number() > start_number_) suspend(lock, {}, false);
  seen_number_ = std::max(seen_number_, entry.number());
  if (entry.number() >= first_new_number_) first_new_number_ = 0;
  active_at_ = std::chrono::steady_clock::now();
}

const v1::JournalEntry& replayer::checked(lock_type&, const v1::JournalEntry& entry) {
  if (entry.outcome() == v1::JournalEntry::OUTCOME_CANCELED) throw canceled{};
  if (entry.outcome() != v1::JournalEntry::OUTCOME_FAILED) return entry;
  const entry_key key = entry_key::of(entry.key());
  failed_numbers_[key.text()] = entry.number();
  const std::string message = describe(key.kind, key.text()) + " failed: " + entry.message();
  if (key.kind == v1::JournalKey::KIND_STEP) throw step_failed{message, key.text(), entry.error().type()};
  throw call_failed{message, key.text(), entry.error().type()};
}

}  // namespace hive::durable
