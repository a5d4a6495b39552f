#include <algorithm>
#include <set>

#include "base/utf8.hpp"
#include "client/durable/replayer.hpp"
#include "client/worker.hpp"

namespace hive::durable {
namespace {

/// How long a handler may keep its slot while it only waits.
constexpr milliseconds linger{1'000};
constexpr milliseconds signal_linger{250};
/// Each poll looks at all that is awaited, so waiting in place for more calls would take quadratic time.
constexpr std::size_t linger_calls_max = 1'000;
/// After a poll has failed.
constexpr milliseconds poll_pause{20};

bool is_skipped_signal(const v1::JournalEntry* signal) {
  return signal != nullptr && (signal->outcome() == v1::JournalEntry::OUTCOME_CANCELED || signal->is_rejected());
}

/// Whether a wait that ends with this entry has no value to give.
bool is_failure(const v1::JournalEntry& entry) {
  const bool has_value =
      entry.outcome() == v1::JournalEntry::OUTCOME_COMPLETED || entry.outcome() == v1::JournalEntry::OUTCOME_TIMED_OUT;
  return !has_value || entry.key().kind() == v1::JournalKey::KIND_TIMEOUT;
}

}  // namespace

v1::JournalRecord wait_record(milliseconds length) {
  v1::JournalRecord record;
  record.mutable_wait()->set_duration_ms(std::max<std::int64_t>(length.count(), 0));
  return record;
}

v1::JournalRecord approval_record(const approval_options& options) {
  v1::JournalRecord record = wait_record(options.timeout);
  record.mutable_wait()->set_prompt(as_utf8(options.prompt));
  for (const std::string& approver : options.by) record.mutable_wait()->add_approvers(as_utf8(approver));
  return record;
}

const v1::JournalEntry& replayer::entry_of(const handle& started) {
  wait_first({started});
  lock_type lock(mutex_);
  return *wait_of(lock, started).entry;
}

std::optional<std::string> replayer::untaken_signal(const handle& started) {
  lock_type lock(mutex_);
  check_not_over(lock);
  const wait& one = wait_of(lock, started);
  if (one.key.kind != v1::JournalKey::KIND_TIMEOUT || one.entry != nullptr) return std::nullopt;
  return one.key.name;
}

const v1::JournalEntry* replayer::first_failure(const std::vector<handle>& handles) {
  lock_type lock(mutex_);
  check_call(lock, "all()");
  std::vector<wait*> left;
  left.reserve(handles.size());
  for (const auto& started : handles) left.push_back(&wait_of(lock, started));
  return await_all(lock, std::move(left));
}

const v1::JournalEntry* replayer::await_all(lock_type& lock, std::vector<wait*> left) {
  decide_deferred(lock);
  const v1::JournalEntry* failed = nullptr;
  while (true) {
    for (wait* one : left) {
      const auto* entry = find(*one);
      if (entry == nullptr) continue;
      take(lock, *one, *entry);
      if (is_failure(*entry) && (failed == nullptr || entry->number() < failed->number())) failed = entry;
    }
    std::erase_if(left, [](const wait* one) { return one->entry != nullptr; });
    if (left.empty()) return failed;
    if (failed != nullptr && unopened_.empty() && give_up_parked(lock, left)) continue;
    // A signal ends by either of two entries, which a suspension for all cannot say. So it waits for one at a time.
    const auto signal = std::ranges::find(left, v1::JournalKey::KIND_TIMEOUT, [](wait* one) { return one->key.kind; });
    std::vector<entry_key> keys;
    if (signal != left.end()) add_keys(**signal, keys);
    for (std::size_t i = 0; i < left.size() && signal == left.end(); ++i) add_keys(*left[i], keys);
    await_change(lock, keys, signal == left.end());
  }
}

/// An outage must not hold up the failure of a sibling.
bool replayer::give_up_parked(lock_type& lock, const std::vector<wait*>& left) {
  std::vector<v1::JournalRecord> records;
  for (const wait* one : left) {
    const v1::JournalEntry& entry = copy_.at(one->key);
    if (one->shield == 0 && entry.is_persistent() && entry.number() == 0 && !entry.is_withdrawing())
      records.push_back(withdrawal_of(*one));
  }
  if (records.empty()) return false;
  begin_work(lock);
  send(lock, std::move(records));
  return true;
}

void replayer::withdraw(const handle& started) {
  lock_type lock(mutex_);
  check_call(lock, "cancel()");
  wait_of(lock, started);  // refuses a handle of another attempt
  withdraw(lock, started.place_);
}

void replayer::withdraw(lock_type& lock, std::size_t place) {
  const wait& one = waits_[place];
  if (one.entry != nullptr || is_out_of_reach(one)) return;
  decide_deferred(lock);
  const v1::JournalEntry& entry = copy_.at(one.key);
  if (withdrawn_.insert(one.key).second && entry.number() == 0 && !entry.is_withdrawing())
    unopened_.emplace_back(place, withdrawal_of(one));
}

v1::JournalRecord replayer::withdrawal_of(const wait& one) const {
  v1::JournalRecord record = begin_record({one.key, one.digest});
  record.set_is_shielded(one.shield != 0);
  record.mutable_withdraw();
  return record;
}

bool replayer::has_withdrawn(const v1::JournalEntry& entry) const {
  const lock_type lock(mutex_);
  return withdrawn_.contains(entry_key::of(entry.key()));
}

std::size_t replayer::wait_first(const std::vector<handle>& handles) {
  lock_type lock(mutex_);
  check_call(lock, "a wait");
  decide_deferred(lock);
  while (true) {
    const v1::JournalEntry* lowest = nullptr;
    std::size_t winner = 0;
    std::vector<entry_key> keys;
    for (std::size_t i = 0; i < handles.size(); ++i) {
      wait& one = wait_of(lock, handles[i]);
      one.is_awaited = true;
      const auto* entry = find(one);
      if (entry == nullptr) add_keys(one, keys);
      if (entry == nullptr || (lowest != nullptr && lowest->number() <= entry->number())) continue;
      lowest = entry;
      winner = i;
    }
    if (lowest != nullptr) {
      take(lock, wait_of(lock, handles[winner]), *lowest);
      if (lowest->outcome() == v1::JournalEntry::OUTCOME_CANCELED) throw canceled{};
      return winner;
    }
    await_change(lock, keys, false);
  }
}

replayer::wait& replayer::wait_of(lock_type&, const handle& started) {
  if (started.owner_ != this || started.place_ >= waits_.size())
    throw task_error("handles: must come from this attempt of the task", false);
  return waits_[started.place_];
}

entry_key replayer::next_signal(const std::string& name) const {
  const auto taken = signals_taken_.find(name);
  entry_key key{v1::JournalKey::KIND_SIGNAL, name, taken == signals_taken_.end() ? 1 : taken->second + 1};
  while (is_skipped_signal(copy_.closed(key))) ++key.count;
  return key;
}

const v1::JournalEntry* replayer::find(const wait& one) const {
  if (one.entry != nullptr) return one.entry;
  const auto* own = copy_.closed(one.key);
  if (one.key.kind != v1::JournalKey::KIND_TIMEOUT || withdrawn_.contains(one.key)) return own;
  // The node does not know of a wait for a signal, so it cannot cancel it. The first cancel since its start ends it.
  const auto* cancel = copy_.first_canceled();
  if (cancel != nullptr && (cancel->number() <= one.passed_number || one.shield != 0)) cancel = nullptr;
  const auto* lowest = own;
  for (const auto* other : {copy_.closed(next_signal(one.key.name)), cancel}) {
    if (other != nullptr && (lowest == nullptr || other->number() < lowest->number())) lowest = other;
  }
  return lowest;
}

void replayer::take(lock_type& lock, wait& one, const v1::JournalEntry& entry) {
  if (one.entry != nullptr) return;
  if (entry.outcome() == v1::JournalEntry::OUTCOME_WITHDRAWN) check_withdrawal(lock, entry);
  receive(lock, entry);
  one.entry = &entry;
  if (entry.key().kind() != v1::JournalKey::KIND_SIGNAL || entry.outcome() == v1::JournalEntry::OUTCOME_CANCELED)
    return;
  signals_taken_[entry.key().name()] = entry.key().count();
  has_untold_signals_ = true;
  if (one.check == nullptr) return;
  // The node can reject the signal only until a report has marked it as taken, so it is checked before the next one.
  misfit_signal_ = entry_key::of(entry.key());
  lock.unlock();
  one.check(entry.value());
  lock.lock();
  misfit_signal_.reset();
}

std::optional<std::string> replayer::find_misfit() const {
  const lock_type lock(mutex_);
  for (const wait& one : waits_) {
    const v1::JournalEntry* const entry = find(one);
    const bool is_taken_signal = one.entry != nullptr && one.key.kind == v1::JournalKey::KIND_TIMEOUT;
    if (one.check == nullptr || entry == nullptr || is_failure(*entry) || is_taken_signal) continue;
    try {
      one.check(entry->value());
    } catch (const std::exception& misfit) {
      return "the stored value of " + describe_entry(*entry) + " does not fit its type: " + misfit.what();
    }
  }
  return std::nullopt;
}

void replayer::add_keys(const wait& one, std::vector<entry_key>& keys) {
  const bool is_signal = one.key.kind == v1::JournalKey::KIND_TIMEOUT && !withdrawn_.contains(one.key);
  if (is_signal) keys.push_back(next_signal(one.key.name));
  if (is_signal) is_signal_shielded_[one.key.name] = one.shield != 0;
  if (!is_signal || copy_.contains(one.key)) keys.push_back(one.key);
}

void replayer::await_change(lock_type& lock, const std::vector<entry_key>& keys, bool needs_all, time_point until) {
  if (!unopened_.empty()) return send_opens(lock);
  check_not_over(lock);
  if (copy_.is_behind()) {
    send(lock, {v1::JournalRecord{}});
    return;
  }
  const auto now = std::chrono::steady_clock::now();
  // Only this worker learns of the end of an abandoned try, so it must keep the run.
  const auto gives_up = has_abandoned_try() ? now + linger : active_at_ + patience(keys, needs_all);
  if (gives_up <= now) suspend(lock, keys, needs_all);
  poll(lock, std::min(until, gives_up));
  check_not_over(lock);
}

milliseconds replayer::patience(const std::vector<entry_key>& keys, bool needs_all) const {
  if (copy_.is_cancel_pending()) return {};
  if (needs_all && keys.size() > linger_calls_max) return {};
  if (replays_always_ || !link_->assignment().spec().limits().empty() || link_->is_full() || link_->is_draining())
    return {};
  milliseconds longest{0};
  milliseconds shortest = linger;
  for (const auto& key : keys) {
    const auto due = copy_.due(key);
    milliseconds one = key.kind == v1::JournalKey::KIND_SIGNAL ? signal_linger : milliseconds{0};
    if (key.kind == v1::JournalKey::KIND_CALL || (due && *due < active_at_ + linger)) one = linger;
    longest = std::max(longest, one);
    shortest = std::min(shortest, one);
  }
  return needs_all ? shortest : longest;
}

void replayer::poll(lock_type& lock, time_point until) {
  v1::GetJournalRequest request;
  request.set_task_id(link_->assignment().task_id());
  request.set_after(copy_.known_number());
  request.set_only_closed(!has_abandoned_try());  // an operator can make an open step due
  const auto left = std::chrono::ceil<milliseconds>(until - std::chrono::steady_clock::now());
  request.set_wait_ms(std::max<std::int64_t>(left.count(), 1));
  lock.unlock();
  const auto page = link_->read(request);
  if (!page) std::this_thread::sleep_for(poll_pause);  // the suspension finds out what is wrong
  lock.lock();
  if (page) copy_.add(page->journal());
}

void replayer::suspend(lock_type& lock, const std::vector<entry_key>& keys, bool needs_all) {
  if (!keys.empty()) queue_blocks(lock);
  if (!unsent_memos_.empty()) send(lock, {});
  end(lock, suspension_for(keys, needs_all));
}

v1::TaskReport replayer::suspension_for(const std::vector<entry_key>& keys, bool needs_all) {
  v1::TaskReport report;
  auto& suspension = *report.mutable_suspended();
  for (const auto& key : std::set<entry_key>{keys.begin(), keys.end()}) {
    *suspension.add_awaited() = key.message();
    if (key.kind == v1::JournalKey::KIND_SIGNAL && is_signal_shielded_[key.name])
      *suspension.add_shielded_signals() = key.message();
  }
  suspension.set_needs_all(needs_all);
  suspension.set_seen_number(seen_number_);
  if (facts_.has_digests) suspension.set_position(position_);
  return report;
}

}  // namespace hive::durable
