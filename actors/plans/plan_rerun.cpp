#include "actors/plans/plan_rerun.hpp"

#include <memory>
#include <string>
#include <utility>

#include "actors/context/new_trace.hpp"
#include "actors/plans/cache_forecast.hpp"
#include "actors/plans/link_check.hpp"
#include "actors/plans/plan_intake.hpp"
#include "actors/plans/prepare_then.hpp"
#include "base/argument_limits.hpp"
#include "base/schema_fields.hpp"
#include "base/task_scope.hpp"
#include "core/plan_validation/expression_names.hpp"
#include "core/queries/request_warnings.hpp"
#include "core/records/record_reader.hpp"
#include "core/rerun/repeated_workflows.hpp"
#include "core/rerun/reuse_choice.hpp"
#include "core/tables/content_hash.hpp"

namespace hive {
namespace {

/// The new plan from the request's document, under a parent task like the earlier one.
result<plan_commands> prepare_new_version(const service_context& context, const core::table_reader& tables,
                                          const core::stored_plan& earlier, const v1::RerunPlanRequest& request) {
  v1::CreatePlanRequest create;
  v1::PlanDocument& document = *create.mutable_document() = request.document();
  if (auto carried = core::carry_arguments(earlier, request, document, context.limits); !carried)
    return carried.failure();
  *create.mutable_parent_spec() = earlier.draft.begin.parent_spec();
  create.mutable_parent_spec()->clear_labels();  // they would win over those of the document
  return prepare_plan(std::move(create), context.limits, &tables, context.fallback_attempts);
}

result<plan_commands> prepare_same_version(const service_context& context, const core::stored_plan& earlier,
                                           const v1::RerunPlanRequest& request) {
  auto draft = core::draft_again(earlier, request, context.limits);
  if (!draft) return draft.failure();
  return plan_commands{std::move(draft->begin), std::move(draft->steps), {}};
}

std::uint64_t hash_of_rerun(v1::RerunPlanRequest request) {
  request.clear_on_behalf_of();
  request.clear_caller();
  request.clear_call_identity();
  clear_hints(request);
  core::content_hash hash;
  hash.add(request.SerializeAsString());
  return hash.value();
}

}  // namespace

result<prepared_rerun> prepare_rerun(const service_context& context, const v1::RerunPlanRequest& request,
                                     std::string_view caller) {
  if (auto checked = core::check_rerun_request(request); !checked) return checked.failure();
  const auto tables = context.store->read();
  const auto earlier = core::read_stored_plan(*tables, plan_id{request.plan_id()});
  if (!earlier) return earlier.failure();
  auto commands = request.has_document() ? prepare_new_version(context, *tables, *earlier, request)
                                         : prepare_same_version(context, *earlier, request);
  if (!commands) return commands.failure();
  core::plan_draft draft{std::move(commands->begin), std::move(commands->steps)};
  auto response = core::choose_reuse(*tables, *earlier, request, draft, context.limits, caller);
  if (!response) return response.failure();
  prepared_rerun prepared{{}, *std::move(response)};
  prepared.response.mutable_warnings()->MergeFrom(commands->warnings);
  if (auto checked = check_links(*tables, request.caller(), draft.begin, draft.steps); !checked)
    return checked.failure();
  core::add_request_warnings(*tables, draft.begin, draft.steps, context.limits, *prepared.response.mutable_warnings());
  if (request.dry_run()) {
    const auto stored = core::views::read_plan(*tables, request.plan_id());
    if (auto allowed = check_dry_run_scope(stored ? scope_in(*stored) : nullptr, draft.begin, draft.steps); !allowed)
      return allowed.failure();
    add_rerun_forecast(context, draft, earlier->revision, request, prepared.response);
    return prepared;
  }
  prepared.origin.replaces_earlier_plan = core::repeats_workflow(*tables, *earlier, draft);
  draft.begin.set_idempotency_key(request.idempotency_key());
  if (!request.idempotency_key().empty()) draft.begin.set_content_hash(hash_of_rerun(request));
  begin_trace(context, *draft.begin.mutable_parent_spec());
  if (const std::string& trace = draft.begin.parent_spec().trace_parent(); !trace.empty()) {
    for (v1::PlannedStep& step : draft.steps) step.mutable_task()->set_trace_parent(trace);
  }
  prepared.origin.rerun =
      std::make_shared<plan_commands>(plan_commands{std::move(draft.begin), std::move(draft.steps), {}});
  prepared.origin.rerun_revision = earlier->revision;
  return prepared;
}

/// Compares the plan with its earlier run in the background, and submits the new plan unless it is a dry run.
caf::result<v1::RerunPlanResponse> plan_supervisor_state::serve(v1::RerunPlanRequest& request) {
  const auto proceed = [this](prepared_rerun&& prepared, const askers& who,
                              caf::typed_response_promise<v1::RerunPlanResponse> promise) {
    if (!prepared.origin.rerun) {
      promise.deliver(std::move(prepared.response));
      return;
    }
    start_intake(
        {}, who, std::move(prepared.origin),
        [promise, response = std::move(prepared.response)](v1::CreatePlanResponse&& plan) mutable {
          response.set_plan_id(plan.plan_id());
          response.set_is_replay(plan.is_replay());
          promise.deliver(std::move(response));
        },
        [promise](caf::error failure) mutable { promise.deliver(std::move(failure)); });
  };
  const std::string caller = askers{self, *context, request}.of();
  const auto prepare = [caller](const service_context& node, const v1::RerunPlanRequest& asked) {
    return prepare_rerun(node, asked, caller);
  };
  return prepare_then<v1::RerunPlanResponse>(*this, request, prepare, proceed);
}

}  // namespace hive
