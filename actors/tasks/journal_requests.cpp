// The task_manager's handlers for durable functions.
#include <cstdint>
#include <string>
#include <utility>

#include "actors/context/new_trace.hpp"
#include "actors/tasks/change_one.hpp"
#include "actors/tasks/task_manager.hpp"
#include "core/queries/journal_queries.hpp"
#include "core/queries/queries.hpp"
#include "core/queries/request_defaults.hpp"
#include "core/queries/task_intake.hpp"
#include "core/records/journal_reader.hpp"
#include "core/validation/text_rules.hpp"
#include "wire/messages/request_key.hpp"

namespace hive {
namespace {

constexpr std::int64_t journal_wait_ms_max = 1'000;

/// The command is the request without its caller, whom the command names itself, and without its call.
template <class Request>
void copy_request(const Request& request, Request& command) {
  command = request;
  command.clear_on_behalf_of();
  command.clear_caller();
  command.clear_call_identity();
}

/// Gives a signal's start what a created task gets.
result<void> prepare_start(const service_context& context, v1::TaskSpec& spec, const std::string& unique_key) {
  begin_trace(context, spec);
  const auto snapshot = context.has_queue_defaults ? context.store->read() : nullptr;
  const auto prepared = core::prepare_task(spec, context.limits, snapshot.get(), "start.", context.fallback_attempts);
  if (!prepared) return prepared.failure();
  core::apply_start_defaults(spec, unique_key);
  return {};
}

}  // namespace

caf::result<v1::GetJournalResponse> task_manager_state::serve(v1::GetJournalRequest& request) {
  if (request.wait_ms() < 0 || request.wait_ms() > journal_wait_ms_max)
    return refuse(*context, name, core::out_of_range("wait_ms", request.wait_ms(), 0, journal_wait_ms_max));
  const auto query = [&node = *context](const core::table_reader& tables, const v1::GetJournalRequest& asked) {
    return core::get_journal(tables, asked, log_now_unix_ms(node));
  };
  if (request.wait_ms() == 0) return reads.answer(*this, request, query);
  auto look = [request, query](const core::table_reader& tables) {
    return finding_of(query(tables, request), core::has_journal_news(tables, request), request.task_id());
  };
  return answered_later<v1::GetJournalResponse>(
      waits.answer(*self, *context, {request.wait_ms(), {}, true, std::move(look)}));
}

caf::result<v1::SignalTaskResponse> task_manager_state::serve(v1::SignalTaskRequest& request) {
  if (request.has_start()) {
    if (auto prepared = prepare_start(*context, *request.mutable_start(), request.unique_key()); !prepared)
      return refuse(*context, name, prepared.failure());
  }
  if (request.is_request() && request.idempotency_key().empty())
    request.set_idempotency_key(new_request_key(request.call_identity()));
  const auto take = [key = request.is_request() ? request.idempotency_key() : std::string{}](
                        const v1::Outcome& outcome, v1::SignalTaskResponse& response) {
    response.set_task_id(outcome.id());
    response.set_count(outcome.count());
    response.set_is_replay(outcome.is_replay());
    response.set_warning(outcome.warning());
    response.set_has_started(outcome.has_started());
    response.set_idempotency_key(key);
  };
  // The value and the start's payload may each be as large as a payload.
  return change_one<v1::SignalTaskResponse>(
      *this, request, false, [&](v1::Command& command) { copy_request(request, *command.mutable_signal_task()); }, take,
      request.start().payload().size());
}

caf::result<v1::SignalTaskResponse> task_manager_state::serve(v1::SignalByKeyRequest& request) {
  if (request.unique_key().empty()) return refuse(*context, name, core::invalid("unique_key", "must not be empty"));
  v1::SignalTaskRequest signal;
  signal.set_unique_key(request.unique_key());
  signal.set_name(request.name());
  signal.set_allocated_value(request.release_value());
  signal.set_idempotency_key(request.idempotency_key());
  signal.set_is_request(request.is_request());
  signal.set_allocated_start(request.release_start());
  *signal.mutable_on_behalf_of() = request.on_behalf_of();
  signal.set_allocated_caller(request.release_caller());
  *signal.mutable_call_identity() = request.call_identity();
  return serve(signal);
}

caf::result<v1::ApproveTaskResponse> task_manager_state::serve(v1::ApproveTaskRequest& request) {
  return change_one<v1::ApproveTaskResponse>(
      *this, request, true, [&](v1::Command& command) { copy_request(request, *command.mutable_approve_task()); },
      [](const v1::Outcome& outcome, v1::ApproveTaskResponse& response) {
        *response.mutable_key() = outcome.journal().entry().key();
        response.set_state(outcome.state());
        response.set_warning(outcome.warning());
      });
}

caf::result<v1::ResolveStepResponse> task_manager_state::serve(v1::ResolveStepRequest& request) {
  return change_one<v1::ResolveStepResponse>(
      *this, request, true, [&](v1::Command& command) { copy_request(request, *command.mutable_resolve_step()); },
      [](const v1::Outcome& outcome, v1::ResolveStepResponse& response) {
        response.set_step(core::counted_name(outcome.journal().entry().key()));
        response.set_state(outcome.state());
        response.set_warning(outcome.warning());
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
