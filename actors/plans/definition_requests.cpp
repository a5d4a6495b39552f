// The plan_supervisor's handlers for plan files and definitions.
#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "actors/context/cluster_view.hpp"
#include "actors/front/front_actor.hpp"
#include "actors/front/ledger_facade.hpp"
#include "actors/plans/definition_preparation.hpp"
#include "actors/plans/plan_supervisor.hpp"
#include "actors/plans/prepare_then.hpp"
#include "core/queries/definition_queries.hpp"
#include "core/records/record_reader.hpp"

namespace hive {
namespace {

/// The response has the warnings about the file already.
void add_created_plan(plan_supervisor_state&, const v1::CreatePlanResponse& plan,
                      v1::SubmitPlanFileResponse& response) {
  for (const std::string& line : plan.warnings()) {
    if (std::ranges::count(response.warnings(), line) == 0) response.add_warnings(line);
  }
}

/// The plan of a repeated request may run an older version than the one that was read.
void add_created_plan(plan_supervisor_state& state, const v1::CreatePlanResponse& plan,
                      v1::RunDefinitionResponse& response) {
  *response.mutable_warnings() = plan.warnings();
  if (const auto spec = core::views::read_plan(*state.context->store->read(), plan.plan_id()))
    response.set_version(spec->definition_version());
}

template <class Response, class Request, class Prepare>
caf::result<Response> prepare_and_submit(plan_supervisor_state& state, Request& request, Prepare prepare) {
  const auto proceed = [&state](prepared_submission<Response>&& prepared, const askers& who,
                                caf::typed_response_promise<Response> promise) {
    if (!prepared.plan.has_document()) {
      promise.deliver(std::move(prepared.response));
      return;
    }
    state.start_intake(
        std::move(prepared.plan), who, std::move(prepared.origin),
        [&state, promise, response = std::move(prepared.response)](v1::CreatePlanResponse&& plan) mutable {
          response.set_plan_id(plan.plan_id());
          response.set_step_count(plan.step_count());
          response.set_is_replay(plan.is_replay());
          add_created_plan(state, plan, response);
          promise.deliver(std::move(response));
        },
        [promise](caf::error failure) mutable { promise.deliver(std::move(failure)); });
  };
  return prepare_then<Response>(state, request, prepare, proceed);
}

void store_definition(plan_supervisor_state& state, prepared_definition&& prepared, const askers& who,
                      caf::typed_response_promise<v1::DefinePlanResponse> promise) {
  auto change = change_asked_by(who);
  v1::Command& command = change->commands.front();
  *command.mutable_define_plan() = std::move(prepared.command);
  if (auto admitted = admit(*state.context, *change, command.define_plan().document().ByteSizeLong()); !admitted) {
    promise.deliver(refuse(*state.context, state.name, admitted.failure()));
    return;
  }
  when_answered(
      state.self, state.self->request(state.writer, caf::infinite, std::move(change)),
      [promise, response = std::move(prepared.response)](ledger_reply_ptr& reply) mutable {
        v1::Outcome& outcome = reply->outcomes.front();
        if (!is_ok(outcome.status())) {
          promise.deliver(make_error(to_error(outcome.status())));
          return;
        }
        response.mutable_definition()->Swap(outcome.mutable_definition());
        response.set_is_unchanged(outcome.is_replay());
        promise.deliver(std::move(response));
      },
      [promise](caf::error& failure) mutable { promise.deliver(std::move(failure)); });
}

}  // namespace

caf::result<v1::SubmitPlanFileResponse> plan_supervisor_state::serve(v1::SubmitPlanFileRequest& request) {
  return prepare_and_submit<v1::SubmitPlanFileResponse>(*this, request, &prepare_plan_file);
}

caf::result<v1::RunDefinitionResponse> plan_supervisor_state::serve(v1::RunDefinitionRequest& request) {
  return prepare_and_submit<v1::RunDefinitionResponse>(*this, request, &prepare_run);
}

caf::result<v1::DefinePlanResponse> plan_supervisor_state::serve(v1::DefinePlanRequest& request) {
  const auto proceed = [this, is_dry_run = request.is_dry_run()](
                           prepared_definition&& prepared, const askers& who,
                           caf::typed_response_promise<v1::DefinePlanResponse> promise) {
    if (is_dry_run) {
      promise.deliver(std::move(prepared.response));
    } else {
      store_definition(*this, std::move(prepared), who, std::move(promise));
    }
  };
  return prepare_then<v1::DefinePlanResponse>(*this, request, &prepare_definition, proceed);
}

caf::result<v1::DeleteDefinitionResponse> plan_supervisor_state::serve(v1::DeleteDefinitionRequest& request) {
  auto change = change_asked_by({self, *context, request});
  change->commands.front().mutable_delete_definition()->set_name(request.name());
  if (auto admitted = admit(*context, *change, request.ByteSizeLong(), true); !admitted)
    return refuse(*context, name, admitted.failure());
  change->respond = [](std::vector<v1::Outcome>&& outcomes) {
    v1::Outcome& outcome = outcomes.front();
    if (!is_ok(outcome.status())) return caf::make_message(make_error(to_error(outcome.status())));
    v1::DeleteDefinitionResponse response;
    response.mutable_definition()->Swap(outcome.mutable_definition());
    return caf::make_message(std::move(response));
  };
  return delegate_to<v1::DeleteDefinitionResponse>(self, writer, std::move(change));
}

caf::result<v1::GetDefinitionResponse> plan_supervisor_state::serve(v1::GetDefinitionRequest& request) {
  return reads.answer(*this, request, core::get_definition);
}

caf::result<v1::ListDefinitionsResponse> plan_supervisor_state::serve(v1::ListDefinitionsRequest& request) {
  return reads.answer(*this, request, core::list_definitions);
}

caf::result<v1::ListDefinitionRunsResponse> plan_supervisor_state::serve(v1::ListDefinitionRunsRequest& request) {
  const bool is_search = request.with_steps() || request.version() != 0 || !request.schedule().empty();
  return (is_search ? searches : reads).answer(*this, request, core::list_definition_runs);
}

}  // namespace hive
