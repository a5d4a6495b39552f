// The plan_supervisor's handlers for schedules. They compute the next times, because the rules know no time zones.
#include <algorithm>
#include <deque>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "actors/context/cluster_view.hpp"
#include "actors/context/firing_weight.hpp"
#include "actors/context/new_trace.hpp"
#include "actors/front/front_actor.hpp"
#include "actors/front/ledger_facade.hpp"
#include "actors/front/stale_refusal.hpp"
#include "actors/plans/plan_intake.hpp"
#include "actors/plans/plan_supervisor.hpp"
#include "actors/plans/warning_codes.hpp"
#include "base/argument_limits.hpp"
#include "core/cron/firings.hpp"
#include "core/listing/scope_view.hpp"
#include "core/plan_validation/code_warnings.hpp"
#include "core/plan_validation/expression_names.hpp"
#include "core/queries/declared_digests.hpp"
#include "core/queries/definition_queries.hpp"
#include "core/queries/dropped_settings.hpp"
#include "core/queries/queries.hpp"
#include "core/queries/request_defaults.hpp"
#include "core/queries/request_warnings.hpp"
#include "core/queries/run_defaults.hpp"
#include "core/records/definition_rows.hpp"
#include "core/records/schedule_runs.hpp"
#include "core/schedules/scheduled_call.hpp"
#include "core/validation/schedule_check.hpp"
#include "core/validation/spec_rules.hpp"
#include "core/validation/text_rules.hpp"

namespace hive {
namespace {

constexpr int plan_steps_max = 1'000;
constexpr std::uint32_t next_count_default = 10;
constexpr std::uint32_t next_count_max = 1'000;
constexpr std::size_t triggered_tasks_max = 1'000;
constexpr std::size_t triggered_plans_max = 100;

using time_list = google::protobuf::RepeatedPtrField<v1::ScheduleTime>;

/// Checks what a schedule makes and gives it the form that is stored; what a plan becomes in the log goes to `plan`.
result<void> normalize_work(v1::ScheduleSpec& spec, v1::CreatePlan& plan, const service_context& context,
                            const core::table_reader& tables) {
  const core::core_limits& limits = context.limits;
  if (spec.has_task()) {
    begin_trace(context, *spec.mutable_task());
    const v1::RetryPolicy asked = spec.task().retry();
    core::take_queue_defaults(tables, asked, *spec.mutable_task());
    core::choose_attempts(*spec.mutable_task()->mutable_retry(), limits);
    if (auto normal = core::normalize_spec(*spec.mutable_task(), limits, "task."); !normal) return normal;
    return core::take_context_labels(*spec.mutable_task(), limits, "task.");
  }
  if (spec.has_definition()) begin_trace(context, *plan.mutable_begin()->mutable_parent_spec());
  if (!spec.has_plan()) return {};
  if (spec.plan().steps_size() > plan_steps_max)
    return core::invalid("plan.steps",
                         "a scheduled plan can have at most " + std::to_string(plan_steps_max) + " steps");
  v1::CreatePlanRequest request;
  *request.mutable_document() = spec.plan();
  begin_trace(context, *request.mutable_parent_spec());
  auto commands = prepare_plan(std::move(request), limits, &tables, context.fallback_attempts);
  if (!commands) return core::within("plan.", commands.failure());
  *plan.mutable_begin() = std::move(commands->begin);
  for (auto& step : commands->steps) *plan.add_steps() = std::move(step);
  return {};
}

/// The next `count` times after this one.
void add_times(time_list& list, const cron::calendar& times, std::int64_t after_unix_ms, std::uint32_t count) {
  for (auto at = times.next(after_unix_ms); at && static_cast<std::uint32_t>(list.size()) < count;
       at = times.next(*at)) {
    v1::ScheduleTime& next = *list.Add();
    next.set_unix_ms(*at);
    next.set_local(times.zone().text_of(*at));
  }
}

std::vector<std::string> notes_of(const v1::ScheduleSpec& spec, const cron::calendar& times, std::int64_t now_unix_ms) {
  std::vector<std::string> notes = times.surprises(now_unix_ms);
  const bool skips = spec.overlap() == v1::OVERLAP_POLICY_SKIP || spec.overlap() == v1::OVERLAP_POLICY_UNSPECIFIED;
  if (spec.catch_up() == v1::CATCH_UP_ALL && skips)
    notes.emplace_back("overlap is skip, so only the first of several missed runs will start");
  return notes;
}

std::vector<std::string> warn_of_used_firings(const v1::ScheduleSpec& spec, const v1::ScheduleStatus& status) {
  if (spec.max_firings() == 0 || status.firings() < spec.max_firings()) return {};
  return {"the schedule will not fire again, because an update keeps its count of firings; raise max_firings above " +
          std::to_string(status.firings()) + ", or delete the schedule first"};
}

std::vector<std::string> warn_of_work(const v1::ScheduleSpec& spec, const v1::CreatePlan& plan,
                                      const core::table_reader& tables, const core::core_limits& limits) {
  core::request_warnings requests{tables};
  if (spec.has_definition())
    return requests.of_definition(spec.definition().name(), spec.definition().version(), limits);
  if (spec.has_plan()) return requests.of_plan(plan.begin(), plan.steps(), limits);
  std::vector warnings{requests.of_task(spec.task()), core::warn_of_unset_limits(tables, spec.task().limits())};
  std::erase(warnings, "");
  return warnings;
}

/// The request as a command, and the answer but for the schedule itself. Errors name the field of the request.
result<v1::SetScheduleResponse> prepare(v1::SetScheduleRequest& request, const service_context& context,
                                        const core::table_reader& tables, std::int64_t now_unix_ms,
                                        v1::SetSchedule& command) {
  v1::ScheduleSpec& spec = *request.mutable_spec();
  if (spec.has_task()) core::apply_request_defaults(*spec.mutable_task(), context.fallback_attempts);
  if (spec.has_plan()) core::apply_request_defaults(*spec.mutable_plan(), context.fallback_attempts);
  *command.mutable_asked()->mutable_retry() = spec.task().retry();
  *command.mutable_asked()->mutable_timeouts() = spec.task().timeouts();
  if (auto normal = normalize_work(spec, *command.mutable_plan(), context, tables); !normal)
    return core::within("spec.", normal.failure());
  if (auto checked = core::check_schedule(spec, context.limits); !checked)
    return core::within("spec.", checked.failure());
  const auto times = cron::calendar::make(spec);
  if (!times) return core::within("spec.", times.failure());
  const auto next = times->next(now_unix_ms);
  if (!next) return core::invalid("spec.end_unix_ms", "the schedule would never fire: it ends before its first run");
  if (spec.has_definition()) {
    const auto stored = core::read_definition(tables, spec.definition().name(), spec.definition().version());
    const auto fits = stored ? core::check_scheduled_call(spec, *stored, context.limits, now_unix_ms)
                             : result<void>{stored.failure()};
    if (!fits) return core::within("spec.definition.", fits.failure());
  }
  if (spec.has_task()) command.clear_plan();
  command.set_next_fire_unix_ms(*next);
  command.set_next_start_unix_ms(cron::start_of(spec, *times, *next));
  command.set_is_new(request.is_new());
  command.set_expected_revision(request.expected_revision());
  v1::SetScheduleResponse response;
  add_times(*response.mutable_next(), *times, now_unix_ms, next_count_default);
  const auto add_notes = [&response](v1::WarningCode::Kind kind, const std::vector<std::string>& notes) {
    response.mutable_notes()->Add(notes.begin(), notes.end());
    add_warning_codes(response, response.notes_size(), kind);
  };
  add_notes(v1::WarningCode::KIND_SCHEDULE_TIMES, notes_of(spec, *times, now_unix_ms));
  add_notes(v1::WarningCode::KIND_DOCUMENT, core::find_code_warnings(spec.plan()));
  add_notes(v1::WarningCode::KIND_RESOURCES, warn_of_work(spec, command.plan(), tables, context.limits));
  if (spec.has_task()) core::set_run_policies(spec.task(), *response.mutable_schedule());
  command.mutable_spec()->Swap(&spec);
  // No rule checks that the stored schedule lies in the scope of a dry run's caller.
  if (request.is_new() || (request.is_dry_run() && request.caller().has_scope())) return response;
  const auto stored = core::get_schedule(tables, command.spec().name());
  const std::string dropped = stored ? core::warn_of_schedule_update(stored->spec(), command) : "";
  if (!dropped.empty()) add_notes(v1::WarningCode::KIND_DROPPED_SETTINGS, {dropped});
  if (stored) add_notes(v1::WarningCode::KIND_SCHEDULE_TIMES, warn_of_used_firings(command.spec(), stored->status()));
  return response;
}

/// Answers with the schedule as the command left it, added to `response`.
template <class Response>
auto answer_with_schedule(Response response = {}) {
  return [response = std::move(response)](std::vector<v1::Outcome>&& outcomes) mutable {
    v1::Outcome& outcome = outcomes.front();
    if (!is_ok(outcome.status())) return caf::make_message(make_error(to_error(outcome.status())));
    response.mutable_schedule()->MergeFrom(outcome.schedule());
    if constexpr (requires { response.clear_next(); }) {
      if (response.schedule().status().next_fire_unix_ms() == 0) response.clear_next();  // it is paused
    }
    return caf::make_message(std::move(response));
  };
}

template <class Response>
caf::result<Response> submit(plan_supervisor_state& state, ledger_request_ptr change, std::uint64_t bytes,
                             bool is_ending_work, std::uint64_t argument_bytes = 0) {
  if (auto admitted = admit(*state.context, *change, bytes, is_ending_work, argument_bytes); !admitted)
    return refuse(*state.context, state.name, admitted.failure());
  return delegate_to<Response>(state.self, state.writer, std::move(change));
}

struct known_schedule {
  v1::Schedule record;
  cron::calendar times;
};

result<known_schedule> read_known_schedule(const core::table_reader& tables, const std::string& name) {
  auto schedule = core::get_schedule(tables, name);
  if (!schedule) return schedule.failure();
  auto times = cron::calendar::make(schedule->spec());
  if (!times) return times.failure();
  return known_schedule{*std::move(schedule), *std::move(times)};
}

result<known_schedule> find(const plan_supervisor_state& state, const std::string& name) {
  return read_known_schedule(*state.context->store->read(), name);
}

result<v1::GetScheduleResponse> read_schedule_view(const core::table_reader& tables, const core::core_limits& limits,
                                                   const v1::GetScheduleRequest& request) {
  auto schedule = read_known_schedule(tables, request.name());
  if (!schedule) return schedule.failure();
  v1::GetScheduleResponse response;
  const v1::ScheduleStatus& status = schedule->record.status();
  if (status.next_fire_unix_ms() != 0)
    add_times(*response.mutable_next(), schedule->times, status.next_fire_unix_ms() - 1, request.next_count());
  response.mutable_schedule()->Swap(&schedule->record);
  core::add_run_policies(tables, limits, *response.mutable_schedule());
  if (request.with_steps()) core::add_recent_runs(tables, response);
  if (!request.declaration().empty()) response.set_is_declared(core::is_declared(tables, request.declaration()));
  return response;
}

/// The times that a trigger is for.
result<std::vector<std::int64_t>> triggered_times(const v1::TriggerScheduleRequest& request,
                                                  const known_schedule& schedule, std::int64_t now_unix_ms) {
  if (request.from_unix_ms() == 0 && request.to_unix_ms() == 0) return std::vector{now_unix_ms};
  if (request.from_unix_ms() <= 0 || request.from_unix_ms() >= request.to_unix_ms())
    return core::invalid("from_unix_ms", "must be before to_unix_ms");
  if (request.to_unix_ms() > now_unix_ms)
    return core::invalid("to_unix_ms", "must not be in the future: only past runs can be backfilled");
  const std::size_t count_max = schedule.record.spec().has_task() ? triggered_tasks_max : triggered_plans_max;
  std::vector<std::int64_t> found;
  for (auto at = schedule.times.next(request.from_unix_ms() - 1); at && *at < request.to_unix_ms();
       at = schedule.times.next(*at)) {
    if (found.size() == count_max)
      return core::invalid(
          "to_unix_ms", "the range contains more than " + std::to_string(count_max) + " runs: choose a shorter range");
    found.push_back(*at);
  }
  if (found.empty()) return core::invalid("from_unix_ms", "the schedule has no runs in this range");
  if (schedule.record.status().backfill_waiting() + found.size() > core::backfill_waiting_max) {
    return error{errc::failed_precondition,
                 "at most " + std::to_string(core::backfill_waiting_max) +
                     " backfilled runs of a schedule can wait: try again when more of them have run",
                 "to_unix_ms"};
  }
  return found;
}

/// A trigger on its way to the ledger. A large backfill takes several requests, so that others get their turn.
struct trigger_progress {
  std::deque<ledger_request_ptr> parts;
  v1::TriggerScheduleResponse response;
  caf::typed_response_promise<v1::TriggerScheduleResponse> promise;

  void fail(error why) {
    if (response.task_ids_size() > 0)
      why.message = "after " + std::to_string(response.task_ids_size()) + " runs: " + why.message;
    promise.deliver(make_error(why));
  }
};

void send_next_part(plan_supervisor_state& state, const std::shared_ptr<trigger_progress>& progress) {
  if (progress->parts.empty()) {
    progress->promise.deliver(std::move(progress->response));
    return;
  }
  ledger_request_ptr part = std::move(progress->parts.front());
  progress->parts.pop_front();
  when_answered(
      state.self, state.self->request(state.writer, caf::infinite, std::move(part)),
      [&state, progress](ledger_reply_ptr& reply) {
        for (const v1::Outcome& outcome : reply->outcomes) {
          if (!is_ok(outcome.status())) return progress->fail(to_error(outcome.status()));
          progress->response.add_task_ids(outcome.id());
        }
        send_next_part(state, progress);
      },
      [progress](caf::error& failure) {
        if (progress->response.task_ids().empty()) {
          progress->promise.deliver(std::move(failure));
        } else {  // some runs exist, so the client must not simply repeat the request
          progress->fail({errc::deadline_exceeded, to_error(failure).message, {}});
        }
      });
}

}  // namespace

caf::result<v1::SetScheduleResponse> plan_supervisor_state::serve(v1::SetScheduleRequest& request) {
  const std::uint64_t argument_bytes = argument_bytes_of(request);
  const std::uint64_t bytes = request.ByteSizeLong();
  auto change = change_asked_by({self, *context, request});
  v1::SetSchedule& command = *change->commands.front().mutable_set_schedule();
  auto response = prepare(request, *context, *context->store->read(), log_now_unix_ms(*context), command);
  const auto& cluster = context->cluster;
  if (!response && response.failure().code == errc::not_found && cluster && !cluster->leadership().is_leader())
    return refuse(*context, name, {errc::not_leader, "this node does not lead the cluster", {}});
  if (!response) return refuse(*context, name, response.failure());
  if (request.is_dry_run() && request.caller().has_scope()) {
    if (const auto denied = core::check_schedule_scope(*context->store->read(), request.caller().scope(), command))
      return refuse(*context, name, *denied);
  }
  if (request.is_dry_run()) {
    response->mutable_schedule()->mutable_spec()->Swap(command.mutable_spec());
    response->mutable_schedule()->mutable_status()->set_next_fire_unix_ms(command.next_fire_unix_ms());
    return *std::move(response);
  }
  change->respond = answer_with_schedule(*std::move(response));
  return submit<v1::SetScheduleResponse>(*this, std::move(change), bytes, false, argument_bytes);
}

caf::result<v1::GetScheduleResponse> plan_supervisor_state::serve(v1::GetScheduleRequest& request) {
  if (request.next_count() > next_count_max)
    return refuse(*context, name, core::out_of_range("next_count", request.next_count(), 0, next_count_max));
  const auto read = [limits = context->limits](const core::table_reader& tables, const v1::GetScheduleRequest& asked) {
    return read_schedule_view(tables, limits, asked);
  };
  if (request.with_steps() || !request.declaration().empty()) return searches.answer(*this, request, read);
  auto response = read(*context->store->read(), request);
  if (!response) return refuse(*context, name, response.failure());
  return *std::move(response);
}

caf::result<v1::ListSchedulesResponse> plan_supervisor_state::serve(v1::ListSchedulesRequest& request) {
  const auto read = [limits = context->limits](const core::table_reader& tables,
                                               const v1::ListSchedulesRequest& asked) {
    auto page = core::list_schedules(tables, asked);
    if (!page) return page;
    for (v1::Schedule& schedule : *page->mutable_schedules()) core::add_run_policies(tables, limits, schedule);
    return page;
  };
  return reads.answer(*this, request, read);
}

caf::result<v1::DeleteScheduleResponse> plan_supervisor_state::serve(v1::DeleteScheduleRequest& request) {
  auto change = change_asked_by({self, *context, request});
  change->commands.front().mutable_delete_schedule()->set_name(request.name());
  change->respond = answer_with_schedule<v1::DeleteScheduleResponse>();
  return submit<v1::DeleteScheduleResponse>(*this, std::move(change), request.ByteSizeLong(), true);
}

caf::result<v1::PauseScheduleResponse> plan_supervisor_state::serve(v1::PauseScheduleRequest& request) {
  auto change = change_asked_by({self, *context, request});
  v1::PauseSchedule& pause = *change->commands.front().mutable_pause_schedule();
  pause.set_name(request.name());
  pause.set_is_automatic(request.is_automatic());
  pause.set_message(request.message());
  pause.set_is_paused(true);
  change->respond = answer_with_schedule<v1::PauseScheduleResponse>();
  return submit<v1::PauseScheduleResponse>(*this, std::move(change), request.ByteSizeLong(), true);
}

caf::result<v1::ResumeScheduleResponse> plan_supervisor_state::serve(v1::ResumeScheduleRequest& request) {
  const auto schedule = find(*this, request.name());
  if (!schedule) return refuse(*context, name, unless_stale(*context, schedule.failure()));
  auto change = change_asked_by({self, *context, request});
  v1::PauseSchedule& resume = *change->commands.front().mutable_pause_schedule();
  resume.set_name(request.name());
  resume.set_is_automatic(request.is_automatic());
  if (const auto next = schedule->times.next(log_now_unix_ms(*context))) {
    resume.set_next_fire_unix_ms(*next);
    resume.set_next_start_unix_ms(cron::start_of(schedule->record.spec(), schedule->times, *next));
  }
  change->respond = answer_with_schedule<v1::ResumeScheduleResponse>();
  return submit<v1::ResumeScheduleResponse>(*this, std::move(change), request.ByteSizeLong(), true);
}

caf::result<v1::TriggerScheduleResponse> plan_supervisor_state::serve(v1::TriggerScheduleRequest& request) {
  const auto schedule = find(*this, request.name());
  if (!schedule) return refuse(*context, name, unless_stale(*context, schedule.failure()));
  const auto times = triggered_times(request, *schedule, log_now_unix_ms(*context));
  if (!times) return refuse(*context, name, times.failure());
  const auto progress = std::make_shared<trigger_progress>();
  const std::size_t weight = firing_weight(*context->store->read(), schedule->record);
  const askers who{self, *context, request};
  auto& parts = progress->parts;
  for (const std::int64_t at : *times) {
    if (parts.empty() || parts.back()->commands.size() * weight >= request_weight_max)
      parts.push_back(std::make_shared<ledger_request>());
    v1::Command& command = parts.back()->commands.emplace_back();
    who.sign(command);
    v1::FireSchedule& fire = *command.mutable_fire_schedule();
    fire.set_schedule_id(schedule->record.id());
    fire.set_fire_unix_ms(at);
    fire.set_fire_time(schedule->times.zone().text_of(at));
    fire.set_is_by_hand(true);
    fire.set_is_backfill(request.to_unix_ms() != 0);
  }
  // Each part is remembered by itself, so that another try continues where a lost one stopped.
  for (std::size_t i = 0; who.call() && i < parts.size(); ++i) {
    parts[i]->call = who.call();
    if (i > 0) parts[i]->call->mutable_id()->append("/" + std::to_string(i));
  }
  // The last part holds the ticket, so the request counts until it is answered.
  if (auto admitted = admit(*context, *parts.back(), request.ByteSizeLong()); !admitted)
    return refuse(*context, name, admitted.failure());
  progress->promise = self->make_response_promise<v1::TriggerScheduleResponse>();
  send_next_part(*this, progress);
  return progress->promise;
}

}  // namespace hive
