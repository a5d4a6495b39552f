// The task_manager's handlers for durable functions.
#include <algorithm>
#include <chrono>
#include <utility>

#include <caf/actor_clock.hpp>
#include <caf/mailbox_element.hpp>

#include "actors/tasks/change_one.hpp"
#include "actors/tasks/task_manager.hpp"
#include "core/queries/journal_queries.hpp"
#include "core/validation/text_rules.hpp"

namespace hive {
namespace {

constexpr std::int64_t journal_wait_ms_max = 1'000;

/// Puts the request back into the actor's mailbox a little later, as if its sender had sent it then. The pauses grow
/// from 1 ms to 25 ms, so a short wait ends promptly and a long one costs little.
void ask_again_later(task_manager_state& state, v1::GetJournalRequest request) {
  constexpr std::int64_t pause_ms_max = 25;
  const std::int64_t waited_ms = journal_wait_ms_max - request.wait_ms();
  const std::int64_t pause_ms = std::min({1 + waited_ms / 8, pause_ms_max, request.wait_ms()});
  request.set_wait_ms(request.wait_ms() - pause_ms);
  auto& self = *state.self;
  self.clock().schedule_message(
      self.clock().now() + std::chrono::milliseconds{pause_ms}, self.ctrl(),
      caf::make_mailbox_element(self.current_sender(), self.take_current_message_id(), {}, std::move(request)));
}

/// The command is the request without its caller, whom the command names itself, and without its call.
template <class Request>
void copy_request(const Request& request, Request& command) {
  command = request;
  command.clear_on_behalf_of();
  command.clear_call_identity();
}

void take_signal_outcome(const v1::Outcome& outcome, v1::SignalTaskResponse& response) {
  response.set_task_id(outcome.id());
  response.set_count(outcome.count());
  response.set_is_replay(outcome.is_replay());
  response.set_warning(outcome.warning());
}

}  // namespace

caf::result<v1::GetJournalResponse> task_manager_state::serve(v1::GetJournalRequest& request) {
  if (request.wait_ms() < 0 || request.wait_ms() > journal_wait_ms_max)
    return refuse(*context, name, core::out_of_range("wait_ms", request.wait_ms(), 0, journal_wait_ms_max));
  if (request.wait_ms() > 0 && !context->is_stopping && !core::has_journal_news(*context->store->read(), request)) {
    ask_again_later(*this, request);
    return caf::delegated<v1::GetJournalResponse>{};
  }
  return reads.answer(*this, request, [&node = *context](const auto& tables, const auto& asked) {
    return core::get_journal(tables, asked, log_now_unix_ms(node));
  });
}

caf::result<v1::SignalTaskResponse> task_manager_state::serve(v1::SignalTaskRequest& request) {
  return change_one<v1::SignalTaskResponse>(
      *this, request, false, [&](v1::Command& command) { copy_request(request, *command.mutable_signal_task()); },
      &take_signal_outcome);
}

caf::result<v1::SignalTaskResponse> task_manager_state::serve(v1::SignalByKeyRequest& request) {
  if (request.unique_key().empty()) return refuse(*context, name, core::invalid("unique_key", "must not be empty"));
  v1::SignalTaskRequest signal;
  signal.set_unique_key(request.unique_key());
  signal.set_name(request.name());
  signal.set_allocated_value(request.release_value());
  signal.set_idempotency_key(request.idempotency_key());
  *signal.mutable_on_behalf_of() = request.on_behalf_of();
  *signal.mutable_call_identity() = request.call_identity();
  return serve(signal);
}

caf::result<v1::ApproveTaskResponse> task_manager_state::serve(v1::ApproveTaskRequest& request) {
  return change_one<v1::ApproveTaskResponse>(
      *this, request, true, [&](v1::Command& command) { copy_request(request, *command.mutable_approve_task()); },
      [](const v1::Outcome& outcome, v1::ApproveTaskResponse& response) {
        *response.mutable_key() = outcome.journal().entry().key();
        response.set_state(outcome.state());
      });
}

caf::result<v1::RerunTaskResponse> task_manager_state::serve(v1::RerunTaskRequest& request) {
  return change_one<v1::RerunTaskResponse>(
      *this, request, false, [&](v1::Command& command) { copy_request(request, *command.mutable_rerun_task()); },
      [](v1::Outcome& outcome, v1::RerunTaskResponse& response) {
        response.set_task_id(outcome.id());
        response.mutable_kept()->Swap(outcome.mutable_copied());
        response.set_kept_count(outcome.count());
        response.set_warning(outcome.warning());
        response.set_is_replay(outcome.is_replay());
      });
}

}  // namespace hive
