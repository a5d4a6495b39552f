// The part of task_model about signals with a start, requests, published state and streams.
#include <algorithm>
#include <utility>

#include "tests/core/model/model_answers.hpp"

namespace hive::test {
namespace {

bool is_being_stopped(const model_task& task) {
  const bool is_out_of_time = task.reason == v1::REASON_TIMED_OUT && task.timeout == v1::REASON_TOTAL_TIMEOUT;
  return task.is_cancel_requested || task.journal.stop || is_out_of_time;
}

bool has_stranded_signals(const model_task& task) {
  const model_messages& messages = task.messages;
  if (!messages.start || messages.has_taken_signal || messages.has_been_rerun) return false;
  if (!task.spec.unique().keeps_signals() && !messages.start->unique().keeps_signals()) return false;
  if (std::ranges::none_of(task.journal.entries, [](const auto& one) { return one.second.is_untaken; })) return false;
  const bool has_raised = task.reason == v1::REASON_HANDLER_ERROR && task.has_exception;
  return task.state == v1::TASK_STATE_CANCELED || (task.state == v1::TASK_STATE_FAILED && !has_raised);
}

/// Whether a new task would lose state, although the function has not chosen to end.
bool has_stranded_state(const model_task& task) {
  if (has_stranded_signals(task)) return true;
  const bool is_accident = task.reason == v1::REASON_POISON || task.reason == v1::REASON_RETURNED_TOO_OFTEN ||
                           task.reason == v1::REASON_RUN_TIMEOUT || task.reason == v1::REASON_QUEUE_TIMEOUT ||
                           (task.reason == v1::REASON_HANDLER_ERROR && !task.has_exception);
  if (task.state != v1::TASK_STATE_FAILED) return false;
  if (task.messages.has_entity_state()) return task.reason != v1::REASON_TOTAL_TIMEOUT;
  return is_accident && !task.messages.published.empty();
}

model_try::ending ending_of(const model_task& task, const model_try& one) {
  if (task.journal.generation != one.generation) return model_try::ending::discarded;
  const auto found = task.journal.entries.find(one.step);
  const model_entry entry = found == task.journal.entries.end() ? model_entry{} : found->second;
  if (entry.outcome == v1::JournalEntry::OUTCOME_COMPLETED) return model_try::ending::completed;
  const bool is_running = test::is_held(task.state) && task.attempt == one.attempt;
  return is_running && entry.is_open() && entry.tries < one.number ? model_try::ending::none
                                                                   : model_try::ending::discarded;
}

}  // namespace

// ---- senders --------------------------------------------------------------------------------

std::uint64_t task_model::holder_of(const std::string& unique_key) const {
  for (const auto& [id, task] : tasks_) {
    if (!unique_key.empty() && task.spec.unique().key() == unique_key && !is_final(task.state)) return id;
  }
  return 0;
}

std::uint64_t task_model::task_read_by(const std::string& unique_key) const {
  if (const std::uint64_t holder = holder_of(unique_key); holder != 0) return holder;
  const auto last = last_holders_.find(unique_key);
  return last != last_holders_.end() && tasks_.contains(last->second) ? last->second : 0;
}

std::uint64_t task_model::keeper_of(const std::string& unique_key) const {
  const std::uint64_t last = task_read_by(unique_key);
  return last != 0 && has_stranded_signals(tasks_.at(last)) ? last : 0;
}

bool task_model::is_kept_for_key(std::uint64_t id) const {
  const model_task& task = tasks_.at(id);
  const auto last = last_holders_.find(task.spec.unique().key());
  if (!task.spec.has_unique() || last == last_holders_.end() || last->second != id) return false;
  const std::uint64_t holder = holder_of(task.spec.unique().key());
  if (holder != 0 && tasks_.at(holder).messages.has_readers()) return false;  // it has a later term already
  const bool has_signal = std::ranges::any_of(task.journal.entries, [](const auto& one) {
    return message_of(one.first).kind() == v1::JournalKey::KIND_SIGNAL &&
           one.second.outcome == v1::JournalEntry::OUTCOME_COMPLETED;
  });
  return has_stranded_state(task) &&
         (task.messages.start || task.journal.generation != 0 || task.messages.is_rerun || has_signal);
}

v1::RequestReply task_model::reply_to(const model_sender& sender) const {
  const auto task = tasks_.find(sender.task);
  const bool may_answer =
      task != tasks_.end() && !is_final(task->second.state) && task->second.journal.generation == sender.generation;
  v1::RequestReply reply = sender.reply;
  if (reply.outcome() == v1::RequestReply::OUTCOME_UNSPECIFIED && !may_answer)
    reply.set_outcome(v1::RequestReply::OUTCOME_UNANSWERED);
  return reply;
}

std::uint64_t task_model::start_by_signal(const v1::TaskSpec& start) {
  const std::uint64_t id = add_task(start);
  make_ready(id, v1::REASON_WAITS_FOR_WORKER);
  tasks_.at(id).messages.is_started_by_signal = true;
  return id;
}

expectation task_model::send_message(const v1::SignalTaskRequest& command) {
  v1::TaskSpec start = command.start();
  start.mutable_unique()->set_key(command.unique_key());
  if (command.name().empty()) return refuse(errc::invalid_argument);

  model_origin origin{{}, command.is_request(), command.has_start()};
  if (!command.idempotency_key().empty())
    origin.sender = {command.task_id(), command.unique_key(), command.idempotency_key()};
  if (const auto known = origin.sender ? senders_.find(*origin.sender) : senders_.end(); known != senders_.end()) {
    const bool is_same_request = known->second.is_request && known->second.value == command.value();
    const bool is_same = known->second.name == command.name() && (is_same_request || !command.is_request());
    return is_same ? accept(known->second.task, true) : refuse(errc::already_exists);
  }
  const bool is_bad_start = start.type().empty() || start.plan_id() != 0 || !start.idempotency_key().empty() ||
                            !limits_and_queues_.can_ever_fit(start);
  if (command.has_start() && is_bad_start) return refuse(errc::invalid_argument);

  std::uint64_t id = command.task_id() != 0 ? command.task_id() : holder_of(command.unique_key());
  origin.is_initial = id == 0 && command.has_start();
  const model_task* const last = visible_task(task_read_by(command.unique_key()));
  if (origin.is_initial && last != nullptr && has_stranded_state(*last)) return refuse(errc::failed_precondition);
  if (origin.is_initial) id = start_by_signal(start);
  model_task* const task = visible_task(id);
  if (keeper_of(command.unique_key()) != 0) return refuse(errc::failed_precondition);
  if (task == nullptr) return refuse(errc::not_found);
  if (is_final(task->state)) return refuse(errc::failed_precondition);
  if (command.has_start() && task->spec.type() != start.type()) return refuse(errc::failed_precondition);
  const bool is_canceled_plan = task->is_parent && plans_.at(id).state == v1::PLAN_STATE_CANCELING;
  if (command.has_start() && (is_being_stopped(*task) || is_canceled_plan)) return refuse(errc::unavailable);

  if (command.has_start()) task->messages.start = start;
  if (origin.sender) senders_[*origin.sender] = {command.name(), command.value(), command.is_request(), id, 0, {}};
  deliver(id, command.name(), command.value(), origin);
  return accept(id);
}

void task_model::answer_sender(const model_entry& signal, v1::RequestReply::Outcome outcome, const std::string& value) {
  if (!signal.origin.sender || !signal.origin.is_request) return;
  v1::RequestReply& reply = senders_.at(*signal.origin.sender).reply;
  if (reply.outcome() != v1::RequestReply::OUTCOME_UNSPECIFIED) return;
  reply.set_outcome(outcome);
  reply.set_value(value);
}

void task_model::record_reply(std::uint64_t id, const v1::JournalRecord& record) {
  model_task& task = tasks_.at(id);
  const v1::JournalRecord::Reply& reply = record.reply();
  take_signals(task, reply.request(), nullptr);
  answer_sender(task.journal.entries.at(model_key_of(reply.request())),
                reply.is_rejected() ? v1::RequestReply::OUTCOME_REJECTED : v1::RequestReply::OUTCOME_REPLIED,
                reply.is_rejected() ? "" : reply.value());
  ++task.journal.entries.at(model_key_of(record.key())).tries;
  close(id, model_key_of(record.key()), v1::JournalEntry::OUTCOME_COMPLETED);
}

void task_model::pass_signals_on(std::uint64_t id) {
  model_task& task = tasks_.at(id);
  model_messages& messages = task.messages;
  if (messages.has_readers()) last_holders_[task.spec.unique().key()] = id;
  if (task.state != v1::TASK_STATE_COMPLETED) return;

  std::map<std::string, std::uint32_t> dropped;
  for (const auto& [key, signal] : closed_in_order(task.journal)) {
    if (!signal.is_untaken) continue;
    if (!signal.origin.has_start || (signal.origin.is_initial && !messages.has_taken_signal)) {
      ++dropped[std::get<1>(key)];
      continue;
    }
    if (messages.successor == 0) {
      messages.successor = start_by_signal(messages.start.value());
      tasks_.at(messages.successor).messages.start = messages.start;
    }
    model_origin origin = signal.origin;
    origin.is_initial = true;
    deliver(messages.successor, std::get<1>(key), signal.value, origin);
    task.journal.entries.at(key).is_untaken = false;
  }
  for (const auto& [name, count] : dropped)
    dropped_[id] += (dropped_[id].empty() ? "" : ", ") + name + ": " + std::to_string(count);
}

// ---- published state and streams ------------------------------------------------------------

void task_model::publish(model_task& task, const v1::JournalNote& note) {
  if (note.published().empty()) return;
  task.journal.exists = true;
  if (note.published_position() < task.journal.published_position) return;
  task.journal.published_position = note.published_position();
  task.messages.has_published = true;
  const auto before = task.messages.published;
  for (const v1::PublishedValue& one : note.published()) {
    task.messages.published[one.name()] = one.value();
    if (one.value() == "null") task.messages.published.erase(one.name());
  }
  if (task.messages.published != before) ++task.messages.published_changes;
}

expectation task_model::emit(std::uint64_t worker, const v1::TaskReport& report) {
  const std::uint64_t id = report.task_id();
  model_task* const task = visible_task(id);
  if (worker == 0) return refuse(errc::invalid_argument);
  if (task == nullptr) return refuse(errc::not_found);
  const bool is_cut_off =
      task->reason == v1::REASON_TIMED_OUT || (task->is_cancel_requested && task->journal.is_active);
  if (!is_held(task->state) || task->worker != worker || task->attempt != report.attempt() || is_cut_off)
    return refuse(errc::failed_precondition);

  const v1::StreamEmit& sent = report.emit();
  const model_try begun{model_key_of(sent.step()), task->attempt, sent.try_number(), task->journal.generation};
  if (ending_of(*task, begun) != model_try::ending::none) return refuse(errc::failed_precondition);
  std::vector<model_try>& tries = task->messages.tries;
  const auto is_it = [&](const model_try& one) { return one.step == begun.step && one.end == model_try::ending::none; };
  const auto at = static_cast<std::size_t>(std::ranges::find_if(tries, is_it) - tries.begin());
  const std::uint32_t known = at == tries.size() ? 0 : tries[at].values;
  if (sent.first_index() > known) return refuse(errc::invalid_argument);
  if (sent.first_index() + static_cast<std::uint32_t>(sent.values_size()) <= known) return accept(id, true);

  start_attempt(id);
  task->journal.exists = true;
  if (at == tries.size()) tries.push_back(begun);
  std::uint32_t index = sent.first_index();
  for (const std::string& value : sent.values()) {
    if (index++ == tries[at].values) task->messages.emitted.push_back({at, tries[at].values++, value});
  }
  return accept(id);
}

void task_model::end_tries() {
  for (auto& [id, task] : tasks_) {
    for (model_try& one : task.messages.tries) {
      if (one.end == model_try::ending::none) one.end = ending_of(task, one);
    }
  }
}

}  // namespace hive::test
