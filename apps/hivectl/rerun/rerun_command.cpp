#include "apps/hivectl/rerun/rerun_command.hpp"

#include <iostream>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "apps/hivectl/arguments/id_arguments.hpp"
#include "apps/hivectl/files/file_arguments.hpp"
#include "apps/hivectl/output/advice.hpp"
#include "apps/hivectl/output/progress.hpp"
#include "apps/hivectl/parameters/external_values.hpp"
#include "apps/hivectl/parameters/parameter_options.hpp"
#include "apps/hivectl/rerun/forecast_output.hpp"
#include "apps/hivectl/results/plan_outputs.hpp"
#include "core/plan_validation/plan_parameters.hpp"
#include "core/plan_validation/sub_plan_rules.hpp"
#include "plan_files/plan_files.hpp"
#include "plan_files/yaml/yaml_json.hpp"

namespace hive::hivectl {
namespace {

using rerun_step = v1::RerunPlanResponse::RerunStep;

struct plan_rerun_options {
  std::string plan;
  std::vector<std::string> from;
  std::vector<std::string> only;
  bool is_for_failed = false;
  bool is_for_all = false;
  bool keeps_approvals = false;
  parameter_options parameters;
  std::string file;
  std::string key;
  std::string output_dir;
  bool is_dry_run = false;
  bool is_waiting = false;
  bool is_watching = false;
};

/// The parameters of the plan that will run, which say how to read the values of -p. Where a stored plan
/// declares no type, that of the earlier value counts.
result<v1::PlanDocument> parameters_of(client& connection, const v1::RerunPlanRequest& request) {
  v1::PlanDocument head;
  if (request.has_document()) {
    *head.mutable_parameters() = request.document().parameters();
    return core::without_required_parameters(std::move(head));  // the others keep their values
  }
  v1::GetPlanStatusRequest query;
  query.set_plan_id(request.plan_id());
  query.set_with_parameters(true);
  const auto status = connection.get_execution_plan_status(std::move(query));
  if (!status) return status.failure();
  *head.mutable_parameters() = status->parameters();
  const auto earlier = plan_files::read_exact_json(status->plan().spec().arguments());
  for (v1::PlanParameter& parameter : *head.mutable_parameters()) {
    const bool is_open = core::stated_type(parameter) == v1::PlanParameter::TYPE_UNSPECIFIED && !parameter.is_secret();
    if (is_open && earlier && earlier->contains(parameter.name()) && !earlier->at(parameter.name()).is_null())
      parameter.set_default_value(plan_files::json_text(earlier->at(parameter.name())));
  }
  return core::without_required_parameters(std::move(head));
}

/// A parameter that was null has no known type, so its value is sent as text first. If the node refuses that, this
/// gives the parameter the type that the value has as JSON, and returns true.
bool learn_type(const error& refusal, const std::vector<std::string>& given, v1::PlanDocument& head) {
  for (v1::PlanParameter& parameter : *head.mutable_parameters()) {
    const bool is_open = core::type_of(parameter) == v1::PlanParameter::TYPE_UNSPECIFIED && !parameter.is_secret();
    if (!is_open || refusal.field != "arguments." + parameter.name()) continue;
    for (const std::string& text : given) {
      if (text.starts_with(parameter.name() + "="))
        parameter.set_default_value(text.substr(parameter.name().size() + 1));
    }
    return core::type_of(parameter) != v1::PlanParameter::TYPE_UNSPECIFIED;
  }
  return false;
}

result<v1::RerunPlanRequest> make_rerun_request(plan_id id, const plan_rerun_options& options, local_files& files) {
  v1::RerunPlanRequest request;
  request.set_plan_id(id.value);
  request.mutable_from_steps()->Assign(options.from.begin(), options.from.end());
  request.mutable_only_steps()->Assign(options.only.begin(), options.only.end());
  request.set_failed(options.is_for_failed);
  request.set_all(options.is_for_all);
  request.set_keep_approvals(options.keeps_approvals);
  request.set_dry_run(options.is_dry_run);
  request.set_idempotency_key(options.key);
  if (!options.file.empty()) {
    const auto read = plan_files::read_plan_file(options.file, files.finder());
    if (!read) return read.failure();
    print_warnings(read->warnings(), read->advice());
    *request.mutable_document() = read->document();
  }
  return request;
}

/// Checks the new plan's outputs against the folder, as `plan submit` does for a file.
result<plan_waiter> prepare_rerun_waiter(client& connection, const v1::RerunPlanRequest& request,
                                         const std::string& output_dir) {
  if (output_dir.empty()) return plan_waiter{};
  v1::GetPlanStatusRequest query;
  query.set_plan_id(request.plan_id());
  query.set_with_parameters(true);
  const auto earlier = connection.get_execution_plan_status(std::move(query));
  if (!earlier) return earlier.failure();
  const v1::PlanSpec& spec = earlier->plan().spec();
  packed_plan next{request.document()};
  if (!request.has_document()) *next.head().mutable_parameters() = earlier->parameters();
  auto arguments = nlohmann::json::object();
  for (const std::string& text : {spec.arguments(), request.arguments()}) {
    if (const auto given = nlohmann::json::parse(text, nullptr, false); given.is_object()) arguments.update(given);
  }
  next.head().set_arguments(arguments.dump());
  if (const auto checked = check_output_dir_is_no_input(output_dir, next); !checked) return checked.failure();
  if (request.has_document()) return plan_waiter::prepare(output_dir, &request.document());
  // A rerun that left steps out does not show its outputs, but the next one gets them back.
  if (spec.outputs().empty() && spec.rerun_of_plan_id() != 0) return plan_waiter::prepare(output_dir);
  v1::PlanDocument head;
  head.set_name(spec.name());
  *head.mutable_outputs() = spec.outputs();
  return plan_waiter::prepare(output_dir, &head);
}

/// Prepares `waiter` once the local files are known, and before the plan starts.
result<v1::RerunPlanResponse> send_rerun(client& connection, v1::RerunPlanRequest request,
                                         const plan_rerun_options& options, local_files& files, plan_waiter& waiter) {
  const parameter_options& parameters = options.parameters;
  const auto send = [&]() -> result<v1::RerunPlanResponse> {
    if (const auto checked = files.check_output_dir(options.output_dir); !checked) return checked.failure();
    auto prepared = prepare_rerun_waiter(connection, request, options.output_dir);
    if (!prepared) return prepared.failure();
    if (!request.dry_run()) {
      if (const auto sent = files.upload(connection); !sent) return sent.failure();
    }
    if (request.dry_run()) *request.mutable_local_trees() = listings_for_forecast(files, request.document());
    auto response = connection.rerun_plan(request);
    if (response) waiter = std::move(*prepared);
    return response;
  };
  if (parameters.empty()) return send();
  auto head = parameters_of(connection, request);
  if (!head) return head.failure();
  packed_plan plan{request.document()};
  plan.head() = *std::move(head);
  for (;;) {
    if (const auto set = set_plan_arguments(parameters, files, plan); !set) return set.failure();
    request.set_arguments(plan.head().arguments());
    *request.mutable_number_spellings() = plan.head().number_spellings();
    auto response = send();
    if (response || !learn_type(response.failure(), parameters.values, plan.head())) return response;
  }
}

std::string describe_choice(const v1::RerunPlanResponse& response) {
  const auto if_any = [](std::uint32_t count, const char* word) {
    return count == 0 ? std::string{} : ", " + std::to_string(count) + word;
  };
  const std::uint32_t running = response.run_count() - response.cached_count() - response.unknown_count();
  return std::to_string(response.reused_count()) + " reused" + if_any(response.cached_count(), " cached") + ", " +
         std::to_string(running) + " to run" + if_any(response.unknown_count(), " unknown") +
         if_any(response.left_out_count(), " left out");
}

void print_dry_rerun(const output& out, const v1::RerunPlanResponse& response) {
  table rows{{"STEP", "ACTION", "REASON"}, {}};
  for (const rerun_step& step : response.steps()) {
    const std::string action = step.action() == rerun_step::ACTION_REUSE ? "reuse"
                               : step.action() == rerun_step::ACTION_RUN ? forecast_action(step.forecast())
                                                                         : "leave out";
    rows.rows.push_back(
        {step.name(), action, step.reason() + (step.has_forecast() ? "; " + step.forecast().reason() : "")});
  }
  out.print(rows);
  if (response.steps_omitted() != 0) out.print_line("and " + std::to_string(response.steps_omitted()) + " more steps");
  out.print_line(describe_choice(response) + "; nothing was submitted");
}

int rerun_plan(session& context, const plan_rerun_options& options) {
  if (options.from.empty() && options.only.empty() && !options.is_for_failed && !options.is_for_all)
    return fail(context, {errc::invalid_argument, "choose one of --from, --failed, --only and --all", {}});
  const auto id = read_plan_id(options.plan);
  if (!id) return fail(context, id.failure());
  const auto connection = context.connection();
  if (!connection) return context.failed_status;
  local_files files{options.parameters.follows_links};
  const auto request = make_rerun_request(*id, options, files);
  if (!request) return fail(context, request.failure());
  plan_waiter waiter;
  const auto response = send_rerun(*connection, *request, options, files, waiter);
  if (!response) return fail(context, response.failure());
  const auto& advice = response->advice();
  print_warnings({response->warnings().begin(), response->warnings().end()}, {advice.begin(), advice.end()});
  const plan_id created{response->plan_id()};
  if (options.is_waiting || options.is_watching) return waiter.wait(context, *connection, created, options.is_watching);
  if (!context.out.is_table()) {
    context.out.print(*response);
  } else if (options.is_dry_run) {
    print_dry_rerun(context.out, *response);
  } else {
    context.out.print_line(to_string(created) + "  " + describe_choice(*response) +
                           (response->is_replay() ? "  (already submitted with this idempotency key)" : ""));
    std::cerr << "follow it: hivectl plan status --watch " << to_string(created) << "\n";
  }
  return 0;
}

}  // namespace

void add_plan_rerun(CLI::App& plans, session& context) {
  auto* command = plans.add_subcommand("rerun", "Run a finished plan again as a new plan, reusing unchanged results.");
  auto options = std::make_shared<plan_rerun_options>();
  command->add_option("id", options->plan, "Plan")->required();
  auto* from = command->add_option("--from", options->from, "Run this step and all that depend on it; repeatable")
                   ->allow_extra_args(false);
  auto* failed =
      command->add_flag("--failed", options->is_for_failed, "Run the steps that did not succeed or have changed")
          ->excludes(from);
  auto* only = command->add_option("--only", options->only, "Run only this step, with its earlier inputs; repeatable")
                   ->allow_extra_args(false)
                   ->excludes(from, failed);
  command->add_flag("--all", options->is_for_all, "Run every step")->excludes(from, failed, only);
  add_parameter_options(*command, options->parameters);
  command->add_option("--file", options->file, "Use this new version of the plan file");
  command->add_flag("--keep-approvals", options->keeps_approvals,
                    "Keep given approvals even if what they guard has changed; you must be allowed to answer them");
  command->add_option("--key", options->key, "Idempotency key: a repeat returns the same new plan");
  auto* dry_run = command->add_flag("--dry-run", options->is_dry_run, "Only list which steps would be reused, and why");
  command->add_flag("--wait", options->is_waiting, "Wait for the plan to finish; exit with 3 if it did not complete")
      ->excludes(dry_run);
  command->add_flag("--watch", options->is_watching, "Like --wait, with live progress")->excludes(dry_run);
  add_output_dir_option(*command, options->output_dir, options->is_waiting)->excludes(dry_run, only);
  on_chosen(*command, context, rerun_plan, options);
}

}  // namespace hive::hivectl
