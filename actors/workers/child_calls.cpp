#include "actors/workers/child_calls.hpp"

#include <string>
#include <utility>

#include "actors/plans/plan_intake.hpp"
#include "base/argument_limits.hpp"
#include "core/plan_validation/expression_names.hpp"
#include "core/queries/request_defaults.hpp"
#include "core/queries/task_intake.hpp"

namespace hive {
namespace {

/// The plan is created by the command that records the call.
constexpr int called_steps_max = 1'000;

result<void> prepare_child_task(const service_context& context, v1::TaskSpec& spec, const char* path) {
  const auto snapshot = context.has_queue_defaults ? context.store->read() : nullptr;
  const auto prepared = core::prepare_task(spec, context.limits, snapshot.get(), path, context.fallback_attempts);
  return prepared ? result<void>{} : prepared.failure();
}

result<void> prepare_child_plan(const service_context& context, v1::JournalRecord::Call& call, v1::CreatePlan& create) {
  v1::CreatePlanRequest request;
  request.mutable_parent_spec()->Swap(call.mutable_task());
  request.mutable_document()->Swap(call.mutable_plan());
  if (request.document().steps_size() > called_steps_max) {
    return error{errc::invalid_argument,
                 "a called plan has at most " + std::to_string(called_steps_max) + " steps; use an array or sub-plans",
                 "call.plan.steps"};
  }
  auto prepared =
      prepare_plan(std::move(request), context.limits, context.store->read().get(), context.fallback_attempts);
  if (!prepared) return prepared.failure();
  *create.mutable_begin() = std::move(prepared->begin);
  for (v1::PlannedStep& step : prepared->steps) *create.add_steps() = std::move(step);
  return {};
}

}  // namespace

void prepare_child(const service_context& context, v1::Command& command) {
  v1::JournalRecord::Call& call = *command.mutable_report()->mutable_record()->mutable_call();
  if (!call.definition().empty()) {  // the rules read it, in the same command
    if (call.has_task()) core::apply_unique_defaults(*call.mutable_task());
    return;
  }
  const bool has_own_attempts = call.task().retry().max_attempts() != 0;
  const result<void> prepared = call.has_plan() ? prepare_child_plan(context, call, *command.mutable_child_plan())
                                                : prepare_child_task(context, *call.mutable_task(), "call.task.");
  // A queue's `max_attempts` clears both marks of a default.
  const v1::RetryPolicy& retry = call.task().retry();
  if (has_own_attempts || (!retry.has_default_attempts() && retry.fallback_attempts() == 0)) call.clear_is_persistent();
  if (prepared) return;
  command.clear_child_plan();
  call.clear_task();
  *command.mutable_child_refusal() = to_status(prepared.failure());
}

void prepare_receiver(const service_context& context, v1::Command& command) {
  v1::JournalRecord::Deliver& message = *command.mutable_report()->mutable_record()->mutable_deliver();
  const result<void> prepared = prepare_child_task(context, *message.mutable_start(), "start.");
  if (prepared) return core::apply_start_defaults(*message.mutable_start(), message.unique_key());
  message.clear_start();
  *command.mutable_child_refusal() = to_status(prepared.failure());
}

}  // namespace hive
