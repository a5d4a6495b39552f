#include "apps/hivectl/rerun/forecast_output.hpp"

#include <algorithm>
#include <iostream>
#include <utility>

#include "apps/hivectl/output/terminal_text.hpp"
#include "apps/hivectl/output/text_width.hpp"
#include "base/forecast_requests.hpp"
#include "wire/schema/message_json.hpp"

namespace hive::hivectl {
namespace {

constexpr std::size_t plain_request_bytes_max = 2'000'000;  // without the arguments
constexpr std::size_t forecast_request_bytes_max = plain_request_bytes_max + forecast_extra_bytes;
constexpr std::size_t listing_frame_bytes = 4;
// A dry run also works without a node, so it must not wait long for one.
constexpr milliseconds forecast_patience{1'000};

bool may_use_cache(const v1::PlanDocument& document);

bool may_use_cache(const v1::PlanStepSpec& step) {  // NOLINT(misc-no-recursion): sub-plans have a bounded depth
  return step.task().has_cache() || !step.sub_plan().definition().empty() || may_use_cache(step.sub_plan().document());
}

// NOLINTBEGIN(misc-no-recursion)
bool may_use_cache(const v1::PlanDocument& document) {
  return std::any_of(document.steps().begin(), document.steps().end(),
                     [](const v1::PlanStepSpec& step) { return may_use_cache(step); }) ||
         std::any_of(document.sub_plans().begin(), document.sub_plans().end(),
                     [](const v1::NamedPlan& plan) { return may_use_cache(plan.document()); });
}
// NOLINTEND(misc-no-recursion)

google::protobuf::RepeatedPtrField<v1::TreeListing> listings_within(const local_files& files, std::size_t bytes,
                                                                    std::size_t bytes_max) {
  google::protobuf::RepeatedPtrField<v1::TreeListing> listings;
  for (const bool takes_folders : {true, false}) {
    for (const scanned_file& file : files.all()) {
      const std::size_t with_it = bytes + file.listing.ByteSizeLong() + listing_frame_bytes;
      if ((file.listing.entries_size() > 1) != takes_folders || with_it > bytes_max) continue;
      *listings.Add() = file.listing;
      bytes = with_it;
    }
  }
  return listings;
}

result<v1::SubmitPlanFileResponse> send_for_forecast(session& context, const packed_plan& plan,
                                                     const local_files& files) {
  if (plan.head().ByteSizeLong() + plan.step_bytes_total() > forecast_request_bytes_max)
    return error{errc::resource_exhausted, "the plan and its parameters exceed 10 MB", {}};
  const milliseconds patience = context.timeout.empty() ? forecast_patience : context.call_timeout();
  if (const auto reached = context.connect_to({}, patience); !reached) return reached.failure();
  const auto leader = context.connection();
  if (!leader) return error{errc::unavailable, "the leader does not answer", {}};
  v1::SubmitPlanFileRequest request;
  request.set_is_dry_run(true);
  request.set_with_forecast(true);
  *request.mutable_document() = plan.document();
  *request.mutable_local_trees() = listings_within(files, request.ByteSizeLong(), forecast_request_bytes_max);
  return leader->submit_plan_file(std::move(request));
}

std::string describe_forecast(const v1::CacheForecast& forecast) {
  const std::size_t action_width = width_of("unknown");
  std::size_t name_width = width_of("STEP");
  for (const v1::StepForecast& step : forecast.steps())
    name_width = std::max(name_width, width_of(one_line(step.name())));
  std::string text;
  const auto add_row = [&](const std::string& name, const std::string& action, const std::string& reason) {
    text.append(name).append(name_width - width_of(name) + 2, ' ');
    text.append(action).append(action_width - width_of(action) + 2, ' ').append(reason).append("\n");
  };
  add_row("STEP", "ACTION", "REASON");
  for (const v1::StepForecast& step : forecast.steps())
    add_row(one_line(step.name()), forecast_action(step), one_line(step.reason()));
  if (forecast.steps_omitted() != 0) text += "and " + std::to_string(forecast.steps_omitted()) + " more steps\n";
  return text + std::to_string(forecast.cached_count()) + " cached, " + std::to_string(forecast.run_count()) +
         " to run, " + std::to_string(forecast.unknown_count()) + " unknown\n";
}

}  // namespace

google::protobuf::RepeatedPtrField<v1::TreeListing> listings_for_forecast(const local_files& files,
                                                                          const v1::PlanDocument& document) {
  return listings_within(files, document.ByteSizeLong() - document.arguments().size(), plain_request_bytes_max);
}

std::optional<v1::CacheForecast> ask_for_forecast(session& context, const packed_plan& plan, const local_files& files) {
  bool has_cache = may_use_cache(plan.head());
  for (std::size_t i = 0; !has_cache && i < plan.size(); ++i) has_cache = may_use_cache(plan.step(i));
  if (!has_cache) return std::nullopt;
  const auto response = send_for_forecast(context, plan, files);
  if (response) return response->forecast().steps().empty() ? std::nullopt : std::optional{response->forecast()};
  const error& why = response.failure();
  std::cerr << "note: cannot tell which steps would hit the cache: "
            << one_line(why.field.empty() ? why.message : why.field + ": " + why.message) << "\n";
  return std::nullopt;
}

std::string forecast_action(const v1::StepForecast& step) {
  switch (step.outcome()) {
    case v1::StepForecast::OUTCOME_CACHED:
      return "cached";
    case v1::StepForecast::OUTCOME_UNKNOWN:
      return "unknown";
    case v1::StepForecast::OUTCOME_SKIP:
      return "skip";
    default:
      return "run";
  }
}

int print_with_forecast(const session& context, nlohmann::ordered_json value, const std::string& line,
                        const std::optional<v1::CacheForecast>& forecast) {
  if (forecast) value["forecast"] = schema::to_json(*forecast);
  const int status = print_outcome(context, value, line);
  // Scripts read the one line on stdout, so it must not depend on whether a node answers.
  if (forecast && context.out.is_table()) std::cerr << describe_forecast(*forecast);
  return status;
}

}  // namespace hive::hivectl
