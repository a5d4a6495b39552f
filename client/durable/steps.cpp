#include <cxxabi.h>

#include <algorithm>
#include <bit>
#include <cstdlib>
#include <exception>
#include <typeinfo>

#include "base/utf8.hpp"
#include "client/durable/digests.hpp"
#include "client/durable/replayer.hpp"
#include "client/types.hpp"

namespace hive::durable {
namespace {

constexpr std::size_t step_message_bytes_max = 4'000;
/// After so many tries, a step without a limit parks its run and keeps trying.
constexpr std::uint32_t default_tries = 10;
/// How long after a cancel a try can still end.
constexpr milliseconds cancel_allowance{5'000};
/// Between two looks at an abandoned try, which has hung for a minute already.
constexpr milliseconds abandoned_try_pause{50};
constexpr const char* unknown_outcome =
    "OutcomeUnknown: an earlier attempt began this step, which has only one try, and did not record its end; if it had "
    "its effect, record that with hivectl task resolve --result, and retry the task only if it had none";

}  // namespace

std::string current_exception_name() {
  const std::type_info* const type = abi::__cxa_current_exception_type();
  if (type == nullptr) return "unknown";
  const std::unique_ptr<char, void (*)(void*)> name{abi::__cxa_demangle(type->name(), nullptr, nullptr, nullptr),
                                                    std::free};
  return name ? name.get() : type->name();
}

step_end ended_as(v1::JournalEntry::Outcome outcome) {
  step_end ended;
  ended.set_outcome(outcome);
  return ended;
}

step_end failed_try(const std::string& message, bool is_retryable, const std::string& error_type) {
  auto ended = ended_as(v1::JournalEntry::OUTCOME_FAILED);
  ended.set_message(as_utf8(message.substr(0, step_message_bytes_max)));
  ended.set_is_retryable(is_retryable);
  if (!error_type.empty()) ended.mutable_error()->set_type(as_utf8(error_type));
  return ended;
}

const v1::JournalEntry& replayer::run_step(const step_call& step) {
  lock_type lock(mutex_);
  const v1::JournalRecord call = begin_step(lock, step);
  const entry_key key = entry_key::of(call.key());
  for (bool is_opened = false; copy_.closed(key) == nullptr;) advance_step(lock, step, call, is_opened);
  check_not_over(lock);
  const v1::JournalEntry& entry = *copy_.closed(key);
  receive(lock, entry);
  return entry;
}

const v1::JournalEntry& replayer::send_to(const handle& child, std::string_view signal, const std::string& value) {
  lock_type lock(mutex_);
  check_call(lock, "a child's handle");
  decide_deferred(lock);
  const wait& called = wait_of(lock, child);
  lock.unlock();
  const std::string name = derived_name(called.key.name, signal.empty() ? ".id" : ".signal:" + std::string{signal});
  const std::string arguments = "[" + std::to_string(called.key.count) + "," + (value.empty() ? "null" : value) + "]";
  step_call step{.name = name, .arguments = arguments};
  *step.record.mutable_send()->mutable_call() = called.key.message();
  step.record.mutable_send()->set_signal(std::string{signal});
  step.record.mutable_send()->set_value(value);
  return run_step(step);
}

v1::JournalRecord replayer::begin_step(lock_type& lock, const step_call& step) {
  check_new_call(lock, v1::JournalKey::KIND_STEP, step.name);
  call_matcher::match found =
      matcher_.by_arguments(v1::JournalKey::KIND_STEP, std::string{step.name}, fingerprint_of(step.arguments));
  check_argument_order(lock, found);
  if (found.is_deferred) found.key = matcher_.decide(found.key);  // a step blocks, so no call can follow it
  v1::JournalRecord call = begin_record(found);
  if (step.undo_after) call.mutable_undo()->set_after_number(*step.undo_after);
  decide_deferred(lock);
  call.set_is_inserted(facts_.has_digests && lies_ahead(call.position()));
  return call;
}

void replayer::advance_step(lock_type& lock, const step_call& step, const v1::JournalRecord& call, bool& is_opened) {
  if (step.undo_after) await_abandoned_tries(lock);
  send_opens(lock);
  check_not_over(lock);
  const entry_key key = entry_key::of(call.key());
  if (copy_.closed(key) != nullptr) return;
  if (copy_.is_behind()) {
    send(lock, {v1::JournalRecord{}});
    return;
  }
  const v1::JournalEntry* const cancel = copy_.first_canceled();
  const bool is_before_cancel = cancel != nullptr && (facts_.has_final_cancel || call.seen_number() < cancel->number());
  if (!call.is_shielded() && (copy_.is_cancel_pending() || is_before_cancel)) {
    begin_work(lock);
    return record_step(lock, call, ended_as(v1::JournalEntry::OUTCOME_CANCELED));
  }
  if (const auto due = copy_.due(key); due && *due > std::chrono::steady_clock::now())
    return await_change(lock, {key}, false, *due);
  // The code is judged even if the step is left to another worker, so that a rehearsal finds a change too.
  const bool is_left = link_->is_draining() && !is_opened && !has_abandoned_try();
  begin_work(lock, {&call, 1}, step.undo_after.has_value());
  if (is_left) suspend(lock, {}, false);
  if (!step.run_try || !copy_.contains(key)) {
    v1::JournalRecord record = call;
    record.MergeFrom(step.record);
    if (step.run_try) record.mutable_open();
    send(lock, {std::move(record)});
    is_opened = true;
    return;
  }
  if (!std::exchange(is_opened, false) && chosen_tries(step) == 1)
    return record_step(lock, call, failed_try(unknown_outcome, false, "OutcomeUnknown"));
  step_end ended = run_try(lock, key, step);
  if (ended.outcome() != v1::JournalEntry::OUTCOME_COMPLETED) check_not_over(lock);
  if (ended.outcome() == v1::JournalEntry::OUTCOME_FAILED) add_retry(lock, key, step, ended);
  record_step(lock, call, std::move(ended));
}

std::uint32_t replayer::chosen_tries(const step_call& step) const {
  if (step.retry.max_attempts() != 0 || step.undo_after) return step.retry.max_attempts();
  const v1::RetryPolicy& sent = link_->assignment().spec().retry();
  return sent.has_default_attempts() || sent.max_attempts() == sent.fallback_attempts() ? 0 : sent.max_attempts();
}

void replayer::add_retry(lock_type& lock, const entry_key& key, const step_call& step, step_end& failed) {
  *failed.mutable_retry() = step.retry;
  const std::uint32_t chosen = chosen_tries(step);
  const std::uint32_t number = copy_.at(key).tries() + 1;
  failed.set_is_persistent(step.undo_after || (chosen == 0 && number >= default_tries));
  failed.mutable_retry()->set_max_attempts(chosen != 0 || failed.is_persistent() ? chosen : default_tries);
  // The entry always has the latest error, so a long outage need not fill the log.
  if (number <= default_tries || std::has_single_bit(number))
    warn(lock, "try " + std::to_string(number) + " of the step '" + key.text() + "' failed: " + failed.message());
}

/// Once a later try has completed, an abandoned one can only repeat that effect.
bool replayer::has_abandoned_try() const {
  return std::ranges::any_of(abandoned_tries_, [this](const auto& abandoned) {
    return !abandoned.second.expired() && copy_.at(abandoned.first).outcome() != v1::JournalEntry::OUTCOME_COMPLETED;
  });
}

void replayer::await_abandoned_tries(lock_type& lock) {
  while (has_abandoned_try() && !link_->is_over()) {
    lock.unlock();
    std::this_thread::sleep_for(abandoned_try_pause);
    lock.lock();
  }
}

std::string replayer::step_key() const {
  const current_step& step = current_step::here();
  if (step.owner != this) return {};
  return step_key_prefix_of(link_->assignment()) + "/" + step.key->name + "#" + std::to_string(step.key->count);
}

void replayer::note_cancel(std::uint32_t last_number) {
  lock_type lock(mutex_);
  copy_.note_cancel(last_number);
  if (!copy_.is_cancel_pending() || !running_step_ || !shields_.empty()) return;
  if (!step_canceled_at_) step_canceled_at_ = std::chrono::steady_clock::now();
  std::stop_source stop = step_stop_;
  lock.unlock();
  stop.request_stop();
}

std::optional<std::string> replayer::give_up_step() {
  const lock_type lock(mutex_);
  if (!step_canceled_at_ || ending_ || is_lost_ || blocks_.has_open()) return std::nullopt;
  if (std::chrono::steady_clock::now() - *step_canceled_at_ < cancel_allowance) return std::nullopt;
  ending_ = suspension_for({}, false);
  return running_step_;
}

step_end replayer::run_try(lock_type& lock, const entry_key& key, const step_call& step) {
  if (step_stop_.stop_requested()) step_stop_ = {};  // so that the steps that undo things can run
  std::stop_source stop = step_stop_;
  running_step_ = key.name;
  has_run_step_ = true;
  lock.unlock();
  const auto began = std::chrono::steady_clock::now();
  step_end ended;
  std::weak_ptr<void> abandoned;
  {
    const std::stop_callback with_task{link_->stop_token(), [&stop] { stop.request_stop(); }};
    const current_step outer = std::exchange(current_step::here(), {this, &key});
    ended = step.run_try(stop.get_token(), abandoned);
    current_step::here() = outer;
  }
  ended.set_ran_ms((std::chrono::steady_clock::now() - began) / std::chrono::milliseconds{1});
  lock.lock();
  running_step_.reset();
  step_canceled_at_.reset();
  active_at_ = std::chrono::steady_clock::now();
  if (!abandoned.expired() && blocks_.has_open() && !step.undo_after)
    abandoned_tries_.emplace_back(key, std::move(abandoned));
  return ended;
}

void replayer::record_step(lock_type& lock, const v1::JournalRecord& call, step_end ended) {
  const auto records_of = [&](step_end end_of_try) {
    std::vector<v1::JournalRecord> records{call};
    end_of_try.set_try_number(copy_.at(entry_key::of(call.key())).tries() + 1);
    *records[0].mutable_step() = std::move(end_of_try);
    return records;
  };
  if (const auto refusal = send(lock, records_of(std::move(ended)), true))
    send(lock, records_of(failed_try(*refusal, false)));
}

}  // namespace hive::durable
