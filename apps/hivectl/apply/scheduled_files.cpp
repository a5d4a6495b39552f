#include "apps/hivectl/apply/scheduled_files.hpp"

#include <filesystem>
#include <utility>

#include "apps/hivectl/parameters/file_values.hpp"

namespace hive::hivectl {
namespace {

/// The plan that the schedule will start once the files have been applied. Empty if there is none, which the check of
/// the schedule reports.
result<v1::PlanDocument> find_called_document(client& connection, const wanted_state& state,
                                              const v1::DefinitionCall& call) {
  const bool is_applied = state.definitions && state.definitions->contains(call.name());
  if (!is_applied || call.version() != 0) {
    const auto stored = connection.get_definition(call.name(), call.version());
    if (stored) return stored->document();
    if (stored.failure().code != errc::not_found) return stored.failure();
  }
  return is_applied ? state.definitions->at(call.name()).settings.document() : v1::PlanDocument{};
}

result<void> resolve_call_files(packed_plan plan, const value_origin& origin, local_files& files,
                                v1::DefinitionCall& call) {
  auto values = plan_files::read_exact_json(call.arguments());
  if (!values) return {};
  for (v1::PlanParameter& parameter : *plan.head().mutable_parameters()) {
    const auto value = values->find(parameter.name());
    if (value == values->end()) continue;
    if (auto resolved = resolve_file_values(plan, parameter, origin, files, *value); !resolved) return resolved;
  }
  call.set_arguments(plan_files::json_text(*values));
  plan.head().set_arguments(call.arguments());
  return files.check_links(plan);
}

}  // namespace

result<void> resolve_scheduled_files(client& connection, wanted_state& state, local_files& files) {
  if (!state.schedules) return {};
  for (auto& [name, schedule] : *state.schedules) {
    if (schedule.settings.definition().arguments().find_first_of("@[") == std::string::npos) continue;
    v1::DefinitionCall& call = *schedule.settings.mutable_definition();
    auto document = find_called_document(connection, state, call);
    if (!document) return document.failure();
    const value_origin origin{std::filesystem::path{schedule.place}.parent_path(), /*is_for_schedule=*/true};
    if (const auto resolved = resolve_call_files(packed_plan{*std::move(document)}, origin, files, call); !resolved)
      return error{
          errc::invalid_argument, schedule.place + ": schedules." + name + ": " + resolved.failure().message, {}};
  }
  return {};
}

}  // namespace hive::hivectl
