// Limits, queues, holds and bulk changes: each change is one command.
#include <algorithm>
#include <functional>
#include <string>

#include "actors/front/ledger_facade.hpp"
#include "actors/tasks/change_one.hpp"
#include "actors/tasks/task_manager.hpp"
#include "core/queries/dropped_settings.hpp"
#include "core/queries/queries.hpp"
#include "core/queries/usage_lists.hpp"
#include "core/records/limit_table.hpp"

namespace hive {
namespace {

template <class Request>
void fill_pause(v1::Command& command, const Request& request, bool is_paused) {
  v1::PauseQueue& pause = *command.mutable_pause_queue();
  pause.set_name(request.name());
  pause.set_is_paused(is_paused);
  pause.set_message(request.message());
}

template <class Response, class Request>
caf::result<Response> hold_tasks(task_manager_state& state, const Request& request, bool is_held) {
  return change_one<Response>(
      state, request, true,
      [&](v1::Command& command) {
        v1::HoldTasks& hold = *command.mutable_hold_tasks();
        hold.set_name(request.name());
        hold.set_is_held(is_held);
        hold.set_message(request.message());
      },
      [](v1::Outcome& outcome, Response& response) { response.mutable_hold()->Swap(outcome.mutable_hold()); });
}

constexpr auto take_change = [](v1::Outcome& outcome, auto& response) {
  response.mutable_change()->Swap(outcome.mutable_bulk_change());
};
constexpr auto take_limit = [](v1::Outcome& outcome, auto& response) {
  response.mutable_limit()->Swap(outcome.mutable_limit());
  if constexpr (requires { response.warning(); }) {
    const std::string partial = core::warn_of_partial_keys(response.limit());
    response.set_warning(outcome.warning() + (outcome.warning().empty() || partial.empty() ? "" : "; ") + partial);
  }
};
constexpr auto take_queue = [](v1::Outcome& outcome, auto& response) {
  response.mutable_queue()->Swap(outcome.mutable_queue());
  if constexpr (requires { response.warning(); }) response.set_warning(outcome.warning());
};

}  // namespace

caf::result<v1::SetLimitResponse> task_manager_state::serve(v1::SetLimitRequest& request) {
  auto& keys = *request.mutable_limit()->mutable_keys();
  std::sort(keys.pointer_begin(), keys.pointer_end(),
            [](const v1::KeyLimit* left, const v1::KeyLimit* right) { return left->key() < right->key(); });
  return change_one<v1::SetLimitResponse>(
      *this, request, false,
      [&](v1::Command& command) { *command.mutable_set_limit()->mutable_limit() = request.limit(); }, take_limit);
}

caf::result<v1::DeleteLimitResponse> task_manager_state::serve(v1::DeleteLimitRequest& request) {
  return change_one<v1::DeleteLimitResponse>(
      *this, request, true, [&](v1::Command& command) { command.mutable_delete_limit()->set_name(request.name()); },
      take_limit);
}

caf::result<v1::HoldLimitResponse> task_manager_state::serve(v1::HoldLimitRequest& request) {
  return change_one<v1::HoldLimitResponse>(
      *this, request, true,
      [&](v1::Command& command) {
        v1::HoldLimit& hold = *command.mutable_hold_limit();
        hold.set_name(request.name());
        hold.set_key(request.key());
        hold.set_duration_ms(request.duration_ms());
        hold.set_message(request.message());
      },
      [](const v1::Outcome& outcome, v1::HoldLimitResponse& response) {
        response.set_held_until_unix_ms(outcome.held_until_unix_ms());
      });
}

caf::result<v1::SetQueueResponse> task_manager_state::serve(v1::SetQueueRequest& request) {
  if (request.queue().retry().fallback_attempts() != 0) {
    return refuse(
        *context, name,
        {errc::invalid_argument, "applies only to tasks; set max_attempts instead", "queue.retry.fallback_attempts"});
  }
  return change_one<v1::SetQueueResponse>(
      *this, request, false,
      [&](v1::Command& command) { *command.mutable_set_queue()->mutable_queue() = request.queue(); }, take_queue);
}

caf::result<v1::PauseQueueResponse> task_manager_state::serve(v1::PauseQueueRequest& request) {
  return change_one<v1::PauseQueueResponse>(
      *this, request, true, [&](v1::Command& command) { fill_pause(command, request, true); }, take_queue);
}

caf::result<v1::ResumeQueueResponse> task_manager_state::serve(v1::ResumeQueueRequest& request) {
  return change_one<v1::ResumeQueueResponse>(
      *this, request, true, [&](v1::Command& command) { fill_pause(command, request, false); }, take_queue);
}

caf::result<v1::DeleteQueueResponse> task_manager_state::serve(v1::DeleteQueueRequest& request) {
  return change_one<v1::DeleteQueueResponse>(
      *this, request, true, [&](v1::Command& command) { command.mutable_delete_queue()->set_name(request.name()); },
      take_queue);
}

caf::result<v1::CreateHoldResponse> task_manager_state::serve(v1::CreateHoldRequest& request) {
  if (request.name() == core::restore_hold)
    return refuse(*context, name, {errc::invalid_argument, "only hivectl restore --paused creates this hold", "name"});
  return hold_tasks<v1::CreateHoldResponse>(*this, request, true);
}

caf::result<v1::ReleaseHoldResponse> task_manager_state::serve(v1::ReleaseHoldRequest& request) {
  return hold_tasks<v1::ReleaseHoldResponse>(*this, request, false);
}

caf::result<v1::StartBulkChangeResponse> task_manager_state::serve(v1::StartBulkChangeRequest& request) {
  if (!request.change().filter().label_contains().empty()) {
    return make_error(error{errc::invalid_argument, "applies only to lists; select the tasks by whole labels",
                            "change.filter.label_contains"});
  }
  return change_one<v1::StartBulkChangeResponse>(
      *this, request, true,
      [&](v1::Command& command) { *command.mutable_start_bulk_change()->mutable_change() = request.change(); },
      take_change);
}

caf::result<v1::StopBulkChangeResponse> task_manager_state::serve(v1::StopBulkChangeRequest& request) {
  return change_one<v1::StopBulkChangeResponse>(
      *this, request, true, [&](v1::Command& command) { command.mutable_stop_bulk_change()->set_id(request.id()); },
      take_change);
}

caf::result<v1::ListLimitsResponse> task_manager_state::serve(v1::ListLimitsRequest& request) {
  return searches.answer(*this, request, [board = context->usage](const auto& tables, const auto& asked) {
    return core::list_limits(tables, asked, std::bind_front(&usage_board::limits_after, board));
  });
}

caf::result<v1::GetLimitResponse> task_manager_state::serve(v1::GetLimitRequest& request) {
  return searches.answer(*this, request, core::get_limit);
}

caf::result<v1::ListQueuesResponse> task_manager_state::serve(v1::ListQueuesRequest& request) {
  return searches.answer(*this, request, [board = context->usage](const auto& tables, const auto& asked) {
    return core::list_queues(tables, asked, std::bind_front(&usage_board::queues_after, board));
  });
}

caf::result<v1::ListHoldsResponse> task_manager_state::serve(v1::ListHoldsRequest& request) {
  return searches.answer(*this, request, core::list_holds);
}

caf::result<v1::GetBulkChangeResponse> task_manager_state::serve(v1::GetBulkChangeRequest& request) {
  return reads.answer(*this, request, core::get_bulk_change);
}

caf::result<v1::ListBulkChangesResponse> task_manager_state::serve(v1::ListBulkChangesRequest& request) {
  return searches.answer(*this, request, core::list_bulk_changes);
}

}  // namespace hive
