#include "actors/tasks/task_manager.hpp"

#include "actors/context/new_trace.hpp"
#include "actors/front/front_actor.hpp"
#include "actors/front/ledger_facade.hpp"
#include "actors/tasks/change_one.hpp"
#include "core/explain/explain.hpp"
#include "core/explain/hung_attempts.hpp"
#include "core/listing/list_filter.hpp"
#include "core/listing/task_filter.hpp"
#include "core/queries/demand.hpp"
#include "core/queries/queries.hpp"
#include "core/queries/scoped_reads.hpp"
#include "core/queries/task_intake.hpp"
#include "core/records/record_reader.hpp"
#include "core/validation/text_rules.hpp"
#include "core/views/step_columns.hpp"
#include "wire/messages/read_news.hpp"

namespace hive {
namespace {

/// States that a client may set by hand; UNSPECIFIED sets progress only. CAF does not check enums from the wire.
bool is_settable(v1::TaskState state) {
  switch (state) {
    case v1::TASK_STATE_UNSPECIFIED:
    case v1::TASK_STATE_QUEUED:
    case v1::TASK_STATE_RUNNING:
    case v1::TASK_STATE_COMPLETED:
    case v1::TASK_STATE_FAILED:
    case v1::TASK_STATE_CANCELED:
      return true;
    default:
      return false;
  }
}

/// Whether most of what it looks at may be left out, so that a short answer takes long.
bool is_search(const v1::ListTasksRequest& request, std::int64_t now_unix_ms) {
  if (core::views::selects_by_key(request)) return false;
  if (core::views::selects_by_attempts(request) || !request.reasons().empty() || request.slowest_first()) return true;
  return !request.type().empty() || !request.queue().empty() || request.labels_size() > 0 ||
         !request.title_contains().empty() || core::views::life_range(request, now_unix_ms).is_bounded() ||
         (request.with_counts() && request.worker_id() != 0) || request.with_error_groups() ||
         !request.error_group().empty() || !request.stage().empty() || !request.annotations().empty() ||
         request.has_journal() || request.is_parked() || !request.version().empty() || request.waits_for_approval() ||
         request.parent_task_id() != 0 || !request.label_contains().empty();
}

result<v1::GetTasksResponse> get_tasks(const core::table_reader& tables, const v1::GetTasksRequest& request,
                                       const core::core_limits& limits) {
  // Room for one task with payload and result of the largest size.
  const std::uint64_t bytes_max = message_bytes_max(limits) + limits.payload_bytes_max;
  std::uint64_t bytes = 0;
  v1::GetTasksResponse response;
  for (const std::uint64_t id : request.task_ids()) {
    auto& item = *response.add_items();
    if (bytes >= bytes_max) {
      *item.mutable_status() =
          to_status({errc::resource_exhausted, "the response is too large: request fewer tasks at a time", {}});
      continue;
    }
    const auto status = request.caller().has_scope() ? core::views::read_status(tables, id) : std::nullopt;
    if (const auto denied = status ? core::check_task_read(tables, request.caller(), id, *status) : std::nullopt) {
      *item.mutable_status() = to_status(*denied);
      continue;
    }
    auto task = core::get_task(tables, {id}, request.with_payload(), request.with_result());
    if (!task) {
      *item.mutable_status() = to_status(task.failure());
      continue;
    }
    if (request.with_item_states()) task->set_item_states(core::views::read_item_states(tables, task->status()));
    bytes += task->ByteSizeLong();
    item.mutable_task()->Swap(&*task);
  }
  return response;
}

/// The answer to a request that waits: only the tasks that have ended or cannot be read.
v1::GetTasksResponse get_ended_tasks(const core::table_reader& tables, const v1::GetTasksRequest& request,
                                     const core::core_limits& limits) {
  v1::GetTasksRequest ended = request;
  ended.clear_task_ids();
  for (const std::uint64_t id : request.task_ids()) {
    const auto status = core::views::read_status(tables, id);
    if (!status || core::views::is_final_state(status->state()) || !core::views::is_visible_task(tables, id, *status) ||
        (request.caller().has_scope() && core::check_task_read(tables, request.caller(), id, *status)))
      ended.add_task_ids(id);
    if (ended.task_ids_size() == ended_tasks_max) break;
  }
  v1::GetTasksResponse response = std::move(*get_tasks(tables, ended, limits));
  v1::GetTasksRequest state;
  if (request.has_caller()) *state.mutable_caller() = request.caller();
  state.add_task_ids(0);
  for (int i = 0; i < response.items_size(); ++i) {
    v1::GetTaskItem& item = *response.mutable_items(i);
    if (to_error(item.status()).code == errc::resource_exhausted) {
      state.set_task_ids(0, ended.task_ids(i));
      item = get_tasks(tables, state, limits)->items(0);
      response.set_partial_items(response.partial_items() + 1);
    }
    item.mutable_task()->set_id(ended.task_ids(i));
  }
  return response;
}

caf::result<v1::GetTasksResponse> await_ends(task_manager_state& state, v1::GetTasksRequest& request) {
  const std::int64_t wait_ms = request.await_end_ms();
  if (wait_ms < 0 || wait_ms > read_wait_ms_max)
    return refuse(*state.context, state.name, core::out_of_range("await_end_ms", wait_ms, 0, read_wait_ms_max));
  const auto query = [&limits = state.context->limits](const core::table_reader& tables, const auto& asked) {
    return result<v1::GetTasksResponse>{get_ended_tasks(tables, asked, limits)};
  };
  if (wait_ms == 0) return state.reads.answer(state, request, query);
  std::vector<std::uint64_t> ids(request.task_ids().begin(), request.task_ids().end());
  auto look = [query, asked = std::make_shared<const v1::GetTasksRequest>(std::move(request))](const auto& tables) {
    auto ended = query(tables, *asked);
    const bool is_news = ended->items_size() > 0;
    return finding_of(std::move(ended), is_news, 0);
  };
  return answered_later<v1::GetTasksResponse>(
      state.waits.answer(*state.self, *state.context, {wait_ms, {}, false, std::move(look), std::move(ids)}));
}

error missing_id() { return {errc::invalid_argument, "task_id must be set", "task_id"}; }

/// The changes that need nothing but an id and, for a single one, its revision.
template <class Response, class Request, class Fill>
caf::result<Response> change_by_id(task_manager_state& state, const Request& request, bool is_ending_work,
                                   const Fill& fill) {
  if (auto fits = check_batch_size(request.task_ids_size(), "task_ids"); !fits) {
    return refuse(*state.context, state.name, fits.failure());
  }
  if (!request.expected_revision().empty() && request.task_ids_size() != 1) {
    return refuse(*state.context, state.name,
                  {errc::invalid_argument,
                   "applies to a single task, but the request has " + std::to_string(request.task_ids_size()),
                   "expected_revision"});
  }
  change_batch batch(request.task_ids_size(), {state.self, *state.context, request});
  for (int i = 0; i < request.task_ids_size(); ++i) {
    if (request.task_ids(i) == 0) {
      batch.refuse_item(i, missing_id());
    } else {
      v1::Command& command = batch.add_command(i);
      command.set_expected_revision(request.expected_revision());
      fill(command, request.task_ids(i));
    }
  }
  return batch.submit<Response>(state.self, *state.context, state.writer, request.ByteSizeLong(), is_ending_work);
}

}  // namespace

caf::result<v1::CreateTasksResponse> task_manager_state::serve(v1::CreateTasksRequest& request) {
  if (auto fits = check_batch_size(request.specs_size(), "specs"); !fits) {
    return refuse(*context, name, fits.failure());
  }
  const std::uint64_t bytes = request.ByteSizeLong();
  change_batch batch(request.specs_size(), {self, *context, request});
  const auto snapshot = context->has_queue_defaults ? context->store->read() : nullptr;
  for (int i = 0; i < request.specs_size(); ++i) {
    auto& spec = *request.mutable_specs(i);
    begin_trace(*context, spec);
    const auto hash = core::prepare_task(spec, context->limits, snapshot.get(), "spec.", context->fallback_attempts);
    if (!hash) {
      batch.refuse_item(i, hash.failure());
      continue;
    }
    auto& create = *batch.add_command(i).mutable_create_task();
    create.set_content_hash(*hash);
    create.mutable_spec()->Swap(&spec);
  }
  return batch.submit<v1::CreateTasksResponse>(self, *context, writer, bytes);
}

caf::result<v1::UpdateTaskStatusesResponse> task_manager_state::serve(v1::UpdateTaskStatusesRequest& request) {
  if (auto fits = check_batch_size(request.updates_size(), "updates"); !fits) {
    return refuse(*context, name, fits.failure());
  }
  const std::uint64_t bytes = request.ByteSizeLong();
  // Claims count only for the answer to an approval, and each command would carry them all into the log.
  if (request.has_caller() && (request.updates_size() > 1 || !core::views::is_final_state(request.updates(0).state())))
    request.mutable_caller()->clear_claims();
  change_batch batch(request.updates_size(), {self, *context, request});
  for (int i = 0; i < request.updates_size(); ++i) {
    auto& update = *request.mutable_updates(i);
    if (update.task_id() == 0) {
      batch.refuse_item(i, missing_id());
      continue;
    }
    if (!is_settable(update.state())) {
      batch.refuse_item(
          i, {errc::invalid_argument, "state can be set to queued, running, completed, failed or canceled", "state"});
      continue;
    }
    v1::Command& command = batch.add_command(i);
    command.set_allocated_expected_revision(update.release_expected_revision());
    auto& change = *command.mutable_update_task_status();
    change.set_task_id(update.task_id());
    change.set_state(update.state());
    change.set_attempt(update.attempt());
    change.set_allocated_message(update.release_message());
    change.set_allocated_result(update.release_result());
    change.set_allocated_result_content_type(update.release_result_content_type());
    change.set_has_result(update.has_result());
    change.set_has_progress(update.has_progress());
    change.set_progress_ppm(update.progress_ppm());
    change.set_allocated_progress_message(update.release_progress_message());
    if (update.has_stage()) change.set_stage(update.stage());
    change.mutable_annotations()->Swap(update.mutable_annotations());
    change.mutable_remove_annotations()->Swap(update.mutable_remove_annotations());
    change.set_force(update.force());
  }
  return batch.submit<v1::UpdateTaskStatusesResponse>(self, *context, writer, bytes, true);
}

caf::result<v1::CancelTasksResponse> task_manager_state::serve(v1::CancelTasksRequest& request) {
  if (request.grace_ms() < 0) {
    return refuse(*context, name, {errc::invalid_argument, "grace_ms must not be negative", "grace_ms"});
  }
  return change_by_id<v1::CancelTasksResponse>(*this, request, true, [&](v1::Command& command, std::uint64_t id) {
    command.mutable_cancel_task()->set_task_id(id);
    command.mutable_cancel_task()->set_message(request.message());
    command.mutable_cancel_task()->set_grace_ms(request.grace_ms());
    command.mutable_cancel_task()->set_is_immediate(request.is_immediate());
  });
}

caf::result<v1::RetryTasksResponse> task_manager_state::serve(v1::RetryTasksRequest& request) {
  return change_by_id<v1::RetryTasksResponse>(*this, request, false, [](v1::Command& command, std::uint64_t id) {
    command.mutable_retry_task()->set_task_id(id);
  });
}

caf::result<v1::MoveTasksResponse> task_manager_state::serve(v1::MoveTasksRequest& request) {
  return change_by_id<v1::MoveTasksResponse>(*this, request, false, [&](v1::Command& command, std::uint64_t id) {
    v1::MoveTask& move = *command.mutable_move_task();
    move.set_task_id(id);
    move.set_queue(request.queue());
    if (request.has_to_version()) move.set_to_version(request.to_version());
    if (request.has_priority()) move.set_priority(request.priority());
    if (request.has_delay_ms()) move.set_delay_ms(request.delay_ms());
  });
}

caf::result<v1::PurgeTasksResponse> task_manager_state::serve(v1::PurgeTasksRequest& request) {
  return change_by_id<v1::PurgeTasksResponse>(*this, request, true, [](v1::Command& command, std::uint64_t id) {
    command.mutable_purge_task()->set_task_id(id);
  });
}

caf::result<v1::GetTasksResponse> task_manager_state::serve(v1::GetTasksRequest& request) {
  if (auto fits = check_batch_size(request.task_ids_size(), "task_ids"); !fits) {
    return refuse(*context, name, fits.failure());
  }
  if (request.has_await_end_ms()) return await_ends(*this, request);
  return reads.answer(*this, request, [&limits = context->limits](const auto& tables, const auto& asked) {
    return get_tasks(tables, asked, limits);
  });
}

caf::result<v1::ListTasksResponse> task_manager_state::serve(v1::ListTasksRequest& request) {
  const std::int64_t now_unix_ms = log_now_unix_ms(*context);
  read_pool& pool = is_search(request, now_unix_ms) ? searches : reads;
  return pool.answer(*this, request, [now_unix_ms](const auto& tables, const auto& asked) {
    return core::list_tasks(tables, asked, now_unix_ms);
  });
}

caf::result<v1::GetDemandResponse> task_manager_state::serve(v1::GetDemandRequest& request) {
  return reads.answer(*this, request, [&node = *context](const auto& tables, const auto& asked) {
    return core::get_demand(tables, asked, node.now_unix_ms());
  });
}

caf::result<v1::ExplainTaskResponse> task_manager_state::serve(v1::ExplainTaskRequest& request) {
  const auto liveness = [sessions = context->sessions](worker_id worker) -> core::worker_liveness {
    const auto session = sessions->find(worker);
    if (!session) return {};
    return {.is_connected = session->actor != nullptr,
            .slots_free = session->slots > session->used ? session->slots - session->used : 0};
  };
  return reads.answer(*this, request, [liveness, &node = *context](const auto& tables, const auto& asked) {
    const task_id named{asked.task_id()};
    const auto id = asked.step().empty() ? result<task_id>{named} : core::find_step(tables, named, asked.step());
    auto why = id ? core::explain_task_to(asked.caller(), tables, *id, log_now_unix_ms(node), liveness) : id.failure();
    if (why && !asked.step().empty()) why->set_task_id(id->value);
    if (why && (!asked.caller().has_scope() || core::views::is_final_state(why->state())))
      core::explain_hangs(tables, *id, node.sessions->list_unhealthy(), *why);
    return why;
  });
}

caf::result<v1::GetTaskLogsResponse> task_manager_state::serve(v1::GetTaskLogsRequest& request) {
  return reads.answer(*this, request, core::get_task_logs);
}

caf::result<v1::GetStepInputsResponse> task_manager_state::serve(v1::GetStepInputsRequest& request) {
  return reads.answer(*this, request, core::get_step_inputs);
}

caf::result<v1::CloseCallResponse> task_manager_state::serve(v1::CloseCallRequest& request) {
  return change_one<v1::CloseCallResponse>(
      *this, request, true,
      [&](v1::Command& command) {
        v1::RememberCall& remember = *command.mutable_remember_call();
        remember.set_id(request.call().id());
        remember.mutable_record()->set_request_hash(request.call().request_hash());
        *remember.mutable_record()->mutable_refusal() = request.refusal();
      },
      [](const v1::Outcome& outcome, v1::CloseCallResponse& response) {
        response.set_had_effect(outcome.count() != 0);
      });
}

task_manager_service::behavior_type task_manager(task_manager_service::stateful_pointer<task_manager_state> self,
                                                 service_context_ptr context, ledger_actor writer) {
  auto& state = self->state;
  state.self = self;
  state.context = std::move(context);
  state.writer = std::move(writer);
  return serve_operations<task_manager_actor>(
      state, guarded(self, [&state](caf::tick_atom) { state.waits.on_tick(*state.self, *state.context); }));
}

}  // namespace hive
