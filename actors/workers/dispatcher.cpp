#include "actors/workers/dispatcher.hpp"

#include <algorithm>
#include <cstdint>
#include <utility>
#include <vector>

#include "actors/front/front_actor.hpp"
#include "actors/front/ledger_facade.hpp"
#include "actors/workers/child_calls.hpp"
#include "wire/messages/report_advice.hpp"

namespace hive {
namespace {

error session_over(const session_table& sessions, std::uint64_t worker, std::uint64_t session) {
  const auto current = sessions.find({worker});
  std::string message = "session " + std::to_string(session) + " of " + to_string(worker_id{worker}) + " has ended";
  if (current) message += ": session " + std::to_string(current->number.value) + " is open";
  return {errc::failed_precondition, message + "; register again", "session"};
}

/// Call before the reports are moved into commands.
void advise_on_refusals(const v1::ReportTasksRequest& request, change_batch& batch) {
  std::vector<report_outline> outlines;
  outlines.reserve(static_cast<std::size_t>(request.reports_size()));
  for (const v1::TaskReport& report : request.reports()) outlines.push_back(outline_of(report));
  batch.amend_with([outlines = std::move(outlines)](std::vector<v1::TaskResultItem>& items) {
    for (std::size_t i = 0; i < items.size(); ++i) add_advice(outlines[i], items[i]);
  });
}

/// A report may carry published values beside a result or reply of the largest size.
std::uint64_t published_allowance(const v1::ReportTasksRequest& request) {
  constexpr std::uint64_t bytes_max = 1U << 20U;
  std::uint64_t bytes = 0;
  for (const v1::TaskReport& report : request.reports()) {
    for (const v1::PublishedValue& published : report.journal().published()) bytes += published.value().size();
  }
  return std::min(bytes, bytes_max);
}

}  // namespace

caf::result<v1::ReportTasksResponse> dispatcher_state::serve(v1::ReportTasksRequest& request) {
  if (auto fits = check_batch_size(request.reports_size(), "reports"); !fits) {
    return refuse(*context, name, fits.failure());
  }
  // A worker that is registered by hand has no open session here: core compares worker and attempt in any case.
  const auto current = context->sessions->find({request.worker_id()});
  if (current && request.session() != 0 && current->number.value != request.session()) {
    return refuse(*context, name, session_over(*context->sessions, request.worker_id(), request.session()));
  }
  if (current) context->sessions->touch({request.worker_id()}, self->clock().now());
  const std::uint64_t bytes = request.ByteSizeLong();
  const std::uint64_t extra_bytes = published_allowance(request);
  change_batch batch(request.reports_size());
  advise_on_refusals(request, batch);
  for (int i = 0; i < request.reports_size(); ++i) {
    auto& report = *request.mutable_reports(i);
    if (report.task_id() == 0 || report.attempt() == 0) {
      batch.refuse_item(i, {errc::invalid_argument, "task_id and attempt must be set", "task_id"});
    } else if (report.body_case() == v1::TaskReport::BODY_NOT_SET) {
      batch.refuse_item(i, {errc::invalid_argument, "the report is empty", "body"});
    } else {
      auto& command = batch.add_command(i);
      command.set_reporting_worker_id(request.worker_id());
      if (request.has_caller()) *command.mutable_caller() = request.caller();
      if (report.has_record()) report.mutable_record()->clear_arguments();  // they can hold secrets
      command.mutable_report()->Swap(&report);
      const v1::JournalRecord& record = command.report().record();
      if (!record.has_call() && !record.has_deliver()) continue;
      command.set_by(askers(self, *context, request).of());
      if (record.has_call()) prepare_child(*context, command);
      if (record.deliver().has_start()) prepare_receiver(*context, command);
    }
  }
  if (current) {
    const std::uint32_t slots = std::min(current->slots, context->limits.slots_max);
    batch.request().prefetch = {
        {request.worker_id()}, current->number, std::min(request.prefetch(), context->limits.slots_max - slots)};
  }
  return batch.submit<v1::ReportTasksResponse>(self, *context, writer, bytes, true, extra_bytes);
}

dispatcher_actor::behavior_type dispatcher(dispatcher_actor::stateful_pointer<dispatcher_state> self,
                                           service_context_ptr context, ledger_actor writer) {
  auto& state = self->state;
  state.self = self;
  state.context = std::move(context);
  state.writer = std::move(writer);
  return serve_operations<dispatcher_actor>(state);
}

}  // namespace hive
