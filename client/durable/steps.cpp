#include <cxxabi.h>

#include <algorithm>
#include <cstdlib>
#include <exception>
#include <typeinfo>

#include "base/json_scanner.hpp"
#include "base/utf8.hpp"
#include "client/durable/replayer.hpp"
#include "client/worker.hpp"

namespace hive::durable {
namespace {

using step_end = v1::JournalRecord::Step;

constexpr std::size_t step_message_bytes_max = 4'000;

std::string class_name(const std::exception& failure) {
  const char* mangled = typeid(failure).name();
  const std::unique_ptr<char, void (*)(void*)> name{abi::__cxa_demangle(mangled, nullptr, nullptr, nullptr), std::free};
  return name ? name.get() : mangled;
}

step_end ended_as(v1::JournalEntry::Outcome outcome) {
  step_end ended;
  ended.set_outcome(outcome);
  return ended;
}

step_end failed_try(const std::string& message, bool is_retryable) {
  auto ended = ended_as(v1::JournalEntry::OUTCOME_FAILED);
  ended.set_message(as_utf8(message.substr(0, step_message_bytes_max)));
  ended.set_is_retryable(is_retryable);
  return ended;
}

step_end try_once(const std::function<std::string()>& body) {
  try {
    std::string value = body();
    if (const auto valid = check_json(value); !value.empty() && !valid)
      return failed_try("the result is not JSON: " + valid.failure().message, false);
    auto ended = ended_as(v1::JournalEntry::OUTCOME_COMPLETED);
    ended.set_value(std::move(value));
    return ended;
  } catch (const std::exception& failure) {
    const auto* own = dynamic_cast<const task_error*>(&failure);
    auto ended = failed_try(failure.what(), own == nullptr || own->is_retryable());
    ended.mutable_error()->set_type(class_name(failure));
    if (own != nullptr) ended.set_retry_after_ms(std::max<std::int64_t>(own->retry_after().count(), 0));
    return ended;
  } catch (...) {
    return failed_try("the step threw a value that is not a std::exception", true);
  }
}

}  // namespace

std::string replayer::step(std::string_view name, const std::function<std::string()>& body,
                           const v1::RetryPolicy& retry) {
  lock_type lock(mutex_);
  claim_name(lock, v1::JournalKey::KIND_STEP, name);
  call_matcher::match found = matcher_.by_arguments(v1::JournalKey::KIND_STEP, std::string{name}, {});
  if (found.is_deferred) found.key = matcher_.decide(found.key);  // a step blocks, so no call can follow it
  const entry_key& key = found.key;
  v1::JournalRecord call = begin_record(found);
  decide_deferred(lock);
  call.set_is_inserted(has_digests_ && lies_ahead(call.position()));
  while (copy_.closed(key) == nullptr) {
    send_opens(lock);
    check_not_over(lock);
    const auto due = copy_.due(key);
    const v1::JournalEntry* const cancel = copy_.first_canceled();
    if (copy_.is_behind()) {
      send(lock, {v1::JournalRecord{}});
    } else if (copy_.is_cancel_pending() || (cancel != nullptr && call.seen_number() < cancel->number())) {
      record_step(lock, call, ended_as(v1::JournalEntry::OUTCOME_CANCELED));
    } else if (due && *due > std::chrono::steady_clock::now()) {
      await_change(lock, {key}, false, *due);
    } else if (link_->is_draining()) {
      suspend(lock, {}, false);
    } else {
      begin_work(lock);
      auto ended = run_body(lock, key, body);
      if (ended.outcome() != v1::JournalEntry::OUTCOME_COMPLETED) check_not_over(lock);
      if (ended.outcome() == v1::JournalEntry::OUTCOME_FAILED) *ended.mutable_retry() = retry;
      record_step(lock, call, std::move(ended));
    }
  }
  check_not_over(lock);
  const v1::JournalEntry& entry = *copy_.closed(key);
  receive(lock, entry);
  return checked(lock, entry).value();
}

std::string replayer::step_key() const {
  const current_step& step = current_step::here();
  if (step.owner != this) return {};
  const auto& assignment = link_->assignment();
  const std::string prefix =
      has_digests_ ? assignment.step_key_prefix()
                   : to_string(task_id{assignment.task_id()}) + "/" + std::to_string(assignment.journal().generation());
  return prefix + "/" + step.key->name + "#" + std::to_string(step.key->count);
}

std::optional<std::stop_token> replayer::step_token() const {
  const lock_type lock(mutex_);
  return running_steps_ == 0 ? std::nullopt : std::optional{step_stop_.get_token()};
}

void replayer::note_cancel(std::uint32_t last_number) {
  lock_type lock(mutex_);
  copy_.note_cancel(last_number);
  if (!copy_.is_cancel_pending() || running_steps_ == 0) return;
  std::stop_source stop = step_stop_;
  lock.unlock();
  stop.request_stop();
}

step_end replayer::run_body(lock_type& lock, const entry_key& key, const std::function<std::string()>& body) {
  if (step_stop_.stop_requested()) step_stop_ = {};  // so that the steps that undo things can run
  std::stop_source stop = step_stop_;
  ++running_steps_;
  has_run_step_ = true;
  lock.unlock();
  const auto began = std::chrono::steady_clock::now();
  step_end ended;
  {
    const std::stop_callback with_task{link_->stop_token(), [&stop] { stop.request_stop(); }};
    const current_step outer = std::exchange(current_step::here(), {this, &key});
    ended = try_once(body);
    current_step::here() = outer;
  }
  // As for a handler, an empty result after a request to stop does not complete work that was cut short.
  const bool has_value = !ended.value().empty() && ended.value() != "null";
  const bool is_cut_short =
      ended.outcome() == v1::JournalEntry::OUTCOME_FAILED || (!has_value && link_->may_know_stop());
  if (stop.stop_requested() && is_cut_short) ended = ended_as(v1::JournalEntry::OUTCOME_CANCELED);
  ended.set_ran_ms((std::chrono::steady_clock::now() - began) / std::chrono::milliseconds{1});
  lock.lock();
  --running_steps_;
  active_at_ = std::chrono::steady_clock::now();
  return ended;
}

void replayer::record_step(lock_type& lock, const v1::JournalRecord& call, step_end ended) {
  const auto records_of = [&](step_end end_of_try) {
    std::vector<v1::JournalRecord> records{call};
    end_of_try.set_try_number(copy_.tries(entry_key::of(call.key())) + 1);
    *records[0].mutable_step() = std::move(end_of_try);
    return records;
  };
  if (const auto refusal = send(lock, records_of(std::move(ended)), true))
    send(lock, records_of(failed_try(*refusal, false)));
}

}  // namespace hive::durable
