#include "actors/plans/definition_preparation.hpp"

#include <utility>

#include "actors/plans/cache_forecast.hpp"
#include "actors/plans/link_check.hpp"
#include "actors/plans/warning_codes.hpp"
#include "base/argument_limits.hpp"
#include "base/task_scope.hpp"
#include "core/plan_documents/linking.hpp"
#include "core/plan_validation/definition_check.hpp"
#include "core/plan_validation/expression_names.hpp"
#include "core/plan_validation/no_cache_check.hpp"
#include "core/queries/queries.hpp"
#include "core/queries/request_defaults.hpp"
#include "core/queries/request_warnings.hpp"
#include "core/records/definition_rows.hpp"
#include "core/schedules/scheduled_call.hpp"
#include "core/tables/content_hash.hpp"
#include "core/validation/apply_set_name.hpp"
#include "core/validation/text_rules.hpp"
#include "plan_files/plan_warnings.hpp"
#include "plan_files/submitted_file.hpp"

namespace hive {
namespace {

constexpr std::size_t schedules_checked_max = 100;
constexpr std::size_t returned_document_bytes_max = 2 << 20;

/// Validates a plan as the intake will.
result<plan_commands> validate_request(const service_context& context, v1::CreatePlanRequest request) {
  return prepare_plan(std::move(request), context.limits, nullptr, context.fallback_attempts);
}

/// A dry run also looks up the definitions that the plan runs as sub-plans, as the rules will.
result<plan_commands> validate_and_link(const service_context& context, v1::CreatePlanRequest request) {
  const v1::Caller caller = request.caller();
  auto commands = validate_request(context, std::move(request));
  if (!commands) return commands;
  v1::BeginPlan& begin = commands->begin;
  const auto linked = core::link_definitions(*context.store->read(), *begin.mutable_documents(),
                                             begin.document().arguments(), context.limits);
  if (!linked) return linked.failure();
  const auto allowed = check_dry_run_scope(scope_in(caller), begin, commands->steps);
  return allowed ? std::move(commands) : result<plan_commands>{allowed.failure()};
}

/// Refuses a definition that runs its own newest version. A longer cycle shows when the definition is started.
result<void> check_not_own_sub_plan(const v1::DefinePlan& command) {
  for (const v1::PreparedPlan& plan : command.create_plan().begin().documents().plans()) {
    if (plan.reference().definition() == command.name() && plan.reference().version() == 0)
      return core::invalid_field("sub_plans", "definition " + core::in_quotes(command.name()) + " includes itself");
  }
  return {};
}

result<void> add_forecast(const service_context& context, v1::CreatePlanRequest plan,
                          const v1::SubmitPlanFileRequest& request, v1::SubmitPlanFileResponse& response) {
  auto valid = validate_and_link(context, std::move(plan));
  if (!valid) return valid.failure();
  response.set_step_count(valid->begin.step_count());
  auto forecast = forecast_cache(context, {std::move(valid->begin), std::move(valid->steps)}, request.local_trees(),
                                 request.caller());
  if (!forecast) return forecast.failure();
  *response.mutable_forecast() = *std::move(forecast);
  return {};
}

result<prepared_submission<v1::SubmitPlanFileResponse>> forecast_document(const service_context& context,
                                                                          const v1::SubmitPlanFileRequest& request) {
  if (!request.with_forecast()) return core::invalid("document", "applies only with with_forecast");
  if (request.has_file() || !request.arguments().empty() || !request.targets().empty() || !request.no_cache().empty())
    return core::invalid("document", "cannot be combined with file, arguments, targets or no_cache");
  v1::CreatePlanRequest plan;
  *plan.mutable_document() = request.document();
  if (request.has_caller()) *plan.mutable_caller() = request.caller();
  *plan.mutable_parent_spec() = request.parent_spec();
  prepared_submission<v1::SubmitPlanFileResponse> prepared;
  if (auto added = add_forecast(context, std::move(plan), request, prepared.response); !added) return added.failure();
  return prepared;
}

void make_parameters_optional(v1::PlanDocument& document) {
  for (v1::PlanParameter& parameter : *document.mutable_parameters()) parameter.set_is_required(false);
}

/// The parts that submitting a file and running a definition have in common.
template <class Request>
v1::CreatePlanRequest make_plan_request(const Request& request, const v1::DefinitionCall& call,
                                        v1::PlanDocument document) {
  v1::CreatePlanRequest plan;
  core::set_call_arguments(call, document);
  *document.mutable_targets() = request.targets();
  document.mutable_no_cache()->MergeFrom(request.no_cache());
  *plan.mutable_document() = std::move(document);
  *plan.mutable_parent_spec() = request.parent_spec();
  plan.set_idempotency_key(request.idempotency_key());
  if (request.has_caller()) *plan.mutable_caller() = request.caller();
  return plan;
}

template <class Request>
result<void> check_no_cache_of(const Request& request, const v1::PlanDocument& document) {
  const auto step_at = [&](std::size_t i) -> const v1::PlanStepSpec& { return document.steps(static_cast<int>(i)); };
  return core::check_no_cache(request.no_cache(), static_cast<std::size_t>(document.steps_size()), step_at, "no_cache");
}

result<packed_plan> read_defined_plan(const v1::DefinePlanRequest& request) {
  if (request.has_file() == request.has_document())
    return core::invalid_field("file", "a definition needs either a file or a document, not both");
  if (request.has_document()) return packed_plan{request.document()};
  if (!request.source().empty()) return core::invalid("source", "applies only to a document");
  return plan_files::read_submitted_file(request.file());
}

/// Warns of the schedules that would skip their runs because they cannot start the new version.
void warn_of_schedules(const service_context& context, const core::table_reader& tables, const v1::DefinePlan& command,
                       v1::DefinePlanResponse& response) {
  v1::StoredDefinition stored;
  *stored.mutable_document() = command.document();
  std::size_t checked = 0;
  core::scan_definition_schedules(tables, command.name(), [&](std::uint64_t id, std::uint32_t pinned_version) {
    if (pinned_version != 0) return true;
    const std::string name = core::require_schedule(tables, id).spec().name();
    const auto schedule = core::get_schedule(tables, name);
    const auto fits =
        schedule ? core::check_scheduled_call(schedule->spec(), stored, context.limits, log_now_unix_ms(context))
                 : result<void>{};
    if (!fits) {
      response.add_warnings("schedule " + name +
                            " cannot start this version, and skips its runs until you update it: " +
                            fits.failure().field + ": " + core::without_own_name(fits.failure()).message);
      v1::WarningCode& code = *response.add_warning_codes();
      code.set_kind(v1::WarningCode::KIND_SCHEDULE_BROKEN);
      code.set_schedule(name);
    }
    return ++checked < schedules_checked_max;
  });
}

}  // namespace

result<prepared_submission<v1::SubmitPlanFileResponse>> prepare_plan_file(const service_context& context,
                                                                          const v1::SubmitPlanFileRequest& request) {
  if (request.skip_arguments() && !request.is_dry_run())
    return core::invalid("skip_arguments", "applies only to a dry run");
  if (request.with_forecast() && (!request.is_dry_run() || request.skip_arguments()))
    return core::invalid("with_forecast", "applies only to a dry run without skip_arguments");
  if (request.has_document()) return forecast_document(context, request);
  const auto read = plan_files::read_submitted_file(request.file());
  if (!read) return read.failure();
  prepared_submission<v1::SubmitPlanFileResponse> prepared;
  for (std::string& line : plan_files::find_warnings(*read)) prepared.response.add_warnings(std::move(line));
  prepared.response.set_step_count(static_cast<std::uint32_t>(read->size()));
  v1::DefinitionCall call;
  if (!request.skip_arguments()) call.set_arguments(request.arguments());
  v1::CreatePlanRequest plan = make_plan_request(request, call, read->document());
  if (auto checked = check_no_cache_of(request, plan.document()); !checked) return checked.failure();
  if (!request.is_dry_run()) {
    prepared.plan = std::move(plan);
    return prepared;
  }
  const bool fits = plan.document().ByteSizeLong() <= returned_document_bytes_max;
  *prepared.response.mutable_document() = fits ? plan.document() : read->head();
  if (!fits) prepared.response.add_warnings("the plan is larger than 2 MiB, so this response leaves out its steps");
  if (request.with_forecast()) {
    if (auto added = add_forecast(context, plan, request, prepared.response); !added) return added.failure();
  }
  if (request.skip_arguments()) make_parameters_optional(*plan.mutable_document());
  const auto valid = (request.skip_arguments() ? validate_request : validate_and_link)(context, std::move(plan));
  if (!valid) return valid.failure();
  if (auto checked = check_links(*context.store->read(), request.caller(), valid->begin, valid->steps); !checked)
    return checked.failure();
  core::add_request_warnings(*context.store->read(), valid->begin, valid->steps, context.limits,
                             *prepared.response.mutable_warnings());
  return prepared;
}

result<prepared_submission<v1::RunDefinitionResponse>> prepare_run(const service_context& context,
                                                                   const v1::RunDefinitionRequest& request) {
  auto stored = core::read_definition(*context.store->read(), request.name(), request.version());
  if (!stored) return stored.failure();
  if (auto usable = core::check_usable(*stored); !usable) return usable.failure();
  v1::DefinitionCall call;
  call.set_arguments(request.arguments());
  *call.mutable_number_spellings() = request.number_spellings();
  // The hash leaves out the plan, so that a retry is a replay even if a new version has arrived in between.
  v1::PlanDocument asked;
  asked.set_name(request.name() + "@" + std::to_string(request.version()));
  prepared_submission<v1::RunDefinitionResponse> prepared;
  prepared.origin = {request.name(), stored->definition().version(),
                     core::content_hash_of(make_plan_request(request, call, std::move(asked)))};
  prepared.response.set_version(stored->definition().version());
  prepared.response.set_step_count(stored->definition().step_count());
  v1::CreatePlanRequest plan = make_plan_request(request, call, std::move(*stored->mutable_document()));
  if (auto checked = check_no_cache_of(request, plan.document()); !checked) return checked.failure();
  if (!request.is_dry_run()) {
    prepared.plan = std::move(plan);
    return prepared;
  }
  const auto valid = validate_and_link(context, std::move(plan));
  if (!valid) return valid.failure();
  *prepared.response.mutable_warnings() = valid->warnings;
  if (auto checked = check_links(*context.store->read(), request.caller(), valid->begin, valid->steps); !checked)
    return checked.failure();
  core::add_request_warnings(*context.store->read(), valid->begin, valid->steps, context.limits,
                             *prepared.response.mutable_warnings());
  return prepared;
}

result<prepared_definition> prepare_definition(const service_context& context, const v1::DefinePlanRequest& request) {
  auto read = read_defined_plan(request);
  if (!read) return read.failure();
  if (!request.name().empty()) read->head().set_name(request.name());
  prepared_definition prepared;
  v1::DefinePlan& command = prepared.command;
  command.set_name(read->head().name());
  if (auto named = core::check_definition_name(command.name(), context.limits); !named) return named.failure();
  if (auto named = core::check_apply_set(request.apply_set(), "apply_set"); !named) return named.failure();
  command.set_apply_set(request.apply_set());
  *command.mutable_document() = read->document();
  core::apply_request_defaults(*command.mutable_document(), context.fallback_attempts);
  command.set_source(request.has_file() ? request.file().text() : request.source());
  if (auto fits = core::check_definition_document(command.document(), command.source()); !fits) return fits.failure();
  if (auto valid = core::check_parameters(command.document(), context.limits); !valid) return valid.failure();

  v1::CreatePlanRequest plan;
  *plan.mutable_document() = command.document();
  make_parameters_optional(*plan.mutable_document());
  auto commands = validate_request(context, std::move(plan));
  if (!commands) return commands.failure();
  *command.mutable_create_plan()->mutable_begin() = std::move(commands->begin);
  for (auto& step : commands->steps) *command.mutable_create_plan()->add_steps() = std::move(step);
  if (auto acyclic = check_not_own_sub_plan(command); !acyclic) return acyclic.failure();

  v1::DefinePlanResponse& response = prepared.response;
  for (std::string& line : plan_files::find_warnings(*read)) response.add_warnings(std::move(line));
  add_warning_codes(response, response.warnings_size(), v1::WarningCode::KIND_DOCUMENT);
  core::add_request_warnings(*context.store->read(), command.create_plan().begin(), command.create_plan().steps(),
                             context.limits, *response.mutable_warnings());
  add_warning_codes(response, response.warnings_size(), v1::WarningCode::KIND_RESOURCES);
  const auto tables = context.store->read();
  warn_of_schedules(context, *tables, command, response);
  const auto newest = core::read_definition(*tables, command.name(), 0);
  const std::string set =
      newest && request.apply_set().empty() ? newest->definition().apply_set() : request.apply_set();
  if (newest && core::is_same_document(newest->document(), command.document())) {
    response.set_is_unchanged(set == newest->definition().apply_set());
    *response.mutable_definition() = newest->definition();
    response.mutable_definition()->set_apply_set(set);
    return prepared;
  }
  const auto head = core::read_definition_head(*tables, command.name());
  v1::Definition& next = *response.mutable_definition();
  next.set_name(command.name());
  next.set_apply_set(set);
  next.set_version(head ? head->newest().version() + 1 : 1);
  next.set_description(command.document().description());
  next.set_step_count(static_cast<std::uint32_t>(read->size()));
  return prepared;
}

}  // namespace hive
