// The calls of a workflow's context, except its undo blocks and shields.
#include <stdexcept>

#include "base/hex_text.hpp"
#include "base/json_scanner.hpp"
#include "base/random.hpp"
#include "base/utf8.hpp"
#include "client/app/task_spec.hpp"
#include "client/job.hpp"
#include "client/workflows/workflow_attempt.hpp"

namespace hive {
namespace {

durable::handle open_entry(detail::workflow_attempt& attempt, v1::JournalKey::Kind kind, const detail::call_name& name,
                           v1::JournalRecord record, void (*check)(std::string_view) = nullptr) {
  // A wait for a signal without a timeout has no entry that could be swapped.
  if (record.has_wait()) attempt.refuse_equal_wait(name, "starts " + durable::describe_entry(kind, name.text));
  // A refused call has parked the run, so nothing reads its handle.
  return attempt.call_or(durable::handle{attempt.journal, 0},
                         [&] { return attempt.journal.start(kind, name.text, std::move(record), check); });
}

/// Records a value as a completed step. It has no effect, and so needs no code and only one record.
const v1::JournalEntry* record_value(detail::workflow_attempt& attempt, std::string_view name, std::string value) {
  return attempt.checked(attempt.call_or<const v1::JournalEntry*>(nullptr, [&] {
    durable::check_name(name);
    const std::string whole_name = durable::derived_name("ctx.", name);
    durable::step_call step{.name = whole_name};
    *step.record.mutable_step() = durable::ended_as(v1::JournalEntry::OUTCOME_COMPLETED);
    step.record.mutable_step()->set_value(std::move(value));
    return &attempt.journal.run_step(step);
  }));
}

/// Reads the JSON object that the node stores for an answer.
approval_answer read_answer(const v1::JournalEntry& entry) {
  const std::string_view text = entry.value();
  approval_answer found;
  found.is_timed_out = entry.outcome() == v1::JournalEntry::OUTCOME_TIMED_OUT;
  for (std::size_t at = text.find('{'); at < text.size() && text[at] != '}'; at = skip_json_space(text, at)) {
    at = skip_json_space(text, at + 1);
    const auto key = take_json(text, at);
    if (!key) break;
    at = skip_json_space(text, skip_json_space(text, at) + 1);
    const auto value = take_json(text, at);
    if (!value) break;
    if (*key == R"("approved")") found.is_approved = *value == "true";
    if (*key == R"("data")" && *value != "null") found.data = *value;
    if (*key == R"("message")" && value->starts_with('"')) found.message = json_string_value(*value);
    if (*key == R"("by")" && value->starts_with('"')) found.by = json_string_value(*value);
  }
  return found;
}

/// Version 4 of RFC 9562.
std::string random_uuid() {
  const std::uint64_t high = system_random();
  const std::uint64_t low = system_random();
  return to_hex(high >> 32U, 8) + "-" + to_hex(high >> 16U, 4) + "-4" + to_hex(high, 3) + "-" +
         to_hex(0x8000U | (low >> 50U), 4) + "-" + to_hex(low, 12);
}

}  // namespace

std::string context::id() const { return to_string(task_id{attempt_.journal.assignment().task_id()}); }

void context::log(std::string_view line) const {
  if (attempt_.worker && !attempt_.journal.is_replaying()) job{attempt_.worker}.log(line);
}

const v1::JournalEntry* context::run_step(const detail::bound_step& step) { return attempt_.run_step(step); }

std::string context::uuid(std::string_view name) {
  return read<std::string>(record_value(attempt_, name, encode(random_uuid())));
}

std::chrono::sys_time<duration> context::now(std::string_view name) {
  const v1::JournalEntry* const entry = record_value(attempt_, name, {});
  return std::chrono::sys_time<duration>{duration{entry == nullptr ? 0 : entry->closed_unix_ms()}};
}

double context::random(std::string_view name) {
  return read<double>(record_value(attempt_, name, encode(static_cast<double>(system_random() >> 11U) * 0x1p-53)));
}

pending<void> context::start_sleep(const call_name& name, duration length) {
  return pending<void>{{*this, open_entry(attempt_, v1::JournalKey::KIND_SLEEP, name, durable::wait_record(length))}};
}

any_pending context::open_signal(const call_name& name, std::optional<duration> timeout,
                                 void (*check)(std::string_view)) {
  return {*this, open_entry(attempt_, v1::JournalKey::KIND_TIMEOUT, name,
                            timeout ? durable::wait_record(*timeout) : v1::JournalRecord{}, check)};
}

pending<approval_answer> context::start_approval(const call_name& name, const approval_options& options) {
  // The node reads 0 as no timeout, but a negative one is due at once.
  v1::JournalRecord record = durable::approval_record(options);
  if (options.timeout < duration{}) record.mutable_wait()->set_duration_ms(1);
  return pending<approval_answer>{
      {*this, open_entry(attempt_, v1::JournalKey::KIND_APPROVAL, name, std::move(record))}};
}

any_pending context::start_child(const detail::declared& called, std::string payload, const child_options& options,
                                 void (*check)(std::string_view)) {
  v1::JournalRecord record;
  v1::JournalRecord::Call& call = *record.mutable_call();
  *call.mutable_task() = detail::make_spec(called, std::move(payload), options.task).value();
  call.set_is_detached(options.detach);
  call.set_has_priority(options.task.priority || called.defaults.priority);
  const std::string name = options.name.empty() ? called.type : options.name;
  return {*this, attempt_.call_or(durable::handle{attempt_.journal, 0}, [&] {
            return attempt_.journal.start(v1::JournalKey::KIND_CALL, name, std::move(record), check);
          })};
}

/// Signals go to waits in the order in which their results are read.
void context::check_signal_order(const any_pending& call, const call_site& site) {
  if (!attempt_.admits_caller()) return;
  if (const auto name = attempt_.journal.untaken_signal(call.handle_))
    attempt_.refuse_equal_wait(site, "takes the signal '" + *name + "'");
}

const v1::JournalEntry* context::wait_for(const any_pending& call) {
  return attempt_.checked(
      attempt_.call_or<const v1::JournalEntry*>(nullptr, [&] { return &attempt_.journal.entry_of(call.handle_); }));
}

approval_answer context::answer_of(const any_pending& call) {
  const v1::JournalEntry* const entry = wait_for(call);
  return entry == nullptr ? approval_answer{} : read_answer(*entry);
}

const v1::JournalEntry* context::send_to(const any_pending& child, std::optional<std::string_view> signal,
                                         const std::string& value) {
  return attempt_.checked(attempt_.call_or<const v1::JournalEntry*>(nullptr, [&] {
    if (signal) durable::check_name(*signal);
    return &attempt_.journal.send_to(child.handle_, signal.value_or(""), value);
  }));
}

void any_pending::cancel() const {
  if (owner_->attempt_.admits_caller()) owner_->attempt_.journal.withdraw(handle_);
}

std::vector<durable::handle> context::handles_of(const std::vector<any_pending>& calls) {
  std::vector<durable::handle> handles;
  handles.reserve(calls.size());
  for (const any_pending& one : calls) handles.push_back(one.handle_);
  return handles;
}

void context::wait_all(const std::vector<any_pending>& calls) {
  if (attempt_.admits_caller()) attempt_.checked(attempt_.journal.first_failure(handles_of(calls)));
}

std::size_t context::wait_first(const std::vector<any_pending>& calls) {
  if (calls.empty()) throw std::invalid_argument{"first() needs at least one call"};
  return attempt_.call_or<std::size_t>(0, [&] { return attempt_.journal.wait_first(handles_of(calls)); });
}

bool context::changed(std::string_view name) {
  return attempt_.call_or(false, [&] { return attempt_.journal.changed(name); });
}

void context::accept_changed_arguments() { attempt_.journal.accept_changed_arguments(); }

void context::restart_with(const detail::declared& self, std::string payload) {
  if (const std::string& type = attempt_.journal.assignment().spec().type(); type != self.type)
    throw std::invalid_argument{"restart() got the declaration of " + std::string{self.type} + ", not of " + type};
  attempt_.call_or(false, [&]() -> bool {
    attempt_.journal.check_restart();
    attempt_.close("restarts");
    attempt_.journal.restart(std::move(payload));
  });
  throw durable::suspended{};
}

std::string_view context::value_of(const v1::JournalEntry& entry) { return entry.value(); }

void context::refuse_value(const v1::JournalEntry& entry, const bad_value& misfit) {
  if (entry.key().kind() == v1::JournalKey::KIND_SIGNAL) return;
  v1::JournalParking bug;
  bug.set_message(
      as_utf8("the recorded result of " + durable::describe_entry(entry) + " does not fit its type: " + misfit.what()));
  attempt_.journal.note_bug(std::move(bug));
  throw durable::suspended{};
}

}  // namespace hive
