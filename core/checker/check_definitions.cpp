#include <algorithm>
#include <string>

#include "core/checker/check_run.hpp"
#include "core/records/definition_rows.hpp"

namespace hive::core::views {
namespace {

void check_definition_head(check_run& run, std::string_view name, const v1::DefinitionHead& head) {
  if (head.versions().empty()) return;
  ++run.counted[std::string{definitions_counter}];
  const std::string subject = "definition '" + std::string{name} + "'";
  run.expect(head.newest().name() == name, subject, "its record has a different name");
  std::uint32_t last = 0;
  for (const auto& listed : head.versions()) {
    const std::uint32_t version = listed.definition().version();
    run.expect(version > last, subject, "its versions are not in ascending order");
    const auto row = run.tables.get(table::definition_version, definition_version_key(name, version));
    run.expect(row && row->size() == listed.bytes(), subject, "a version is missing, or has another size");
    last = version;
  }
  run.expect(last == head.newest().version(), subject, "its newest version is not its last one");
}

void check_definition_version(const check_run& run, std::string_view at, const v1::Definition& definition) {
  const auto head = read_definition_head(run.tables, definition.name()).value_or(v1::DefinitionHead{});
  const bool is_listed = std::any_of(head.versions().begin(), head.versions().end(), [&](const auto& listed) {
    return listed.definition().version() == definition.version();
  });
  run.expect(is_listed && definition_version_key(definition.name(), definition.version()).view() == at,
             check_run::row_name(table::definition_version, at), "is not a version of any definition");
}

/// Checks one row of an index, and returns 1.
std::uint64_t expect_indexed(const check_run& run, table index, const key& at, std::uint32_t version) {
  const auto row = run.tables.get(index, at);
  run.expect(row && read_u32(*row, 0) == version, check_run::row_name(index, at), "is missing, or has another version");
  return 1;
}

void check_definition_runs(const check_run& run) {
  std::uint64_t runs = 0;
  run.for_each<v1::PlanSpec>(table::plan, [&](std::string_view at, const v1::PlanSpec& spec) {
    const std::uint64_t plan = read_u64(at, 0);
    if (spec.definition().empty() || run.staged_plans.contains(plan)) return;
    runs += expect_indexed(run, table::definition_run, definition_user_key(spec.definition(), plan),
                           spec.definition_version());
  });
  run.expect(runs == run.tables.size(table::definition_run), "table definition_run",
             "does not list exactly the plans that were started from definitions");
}

void check_definition_schedules(const check_run& run) {
  std::uint64_t schedules = 0;
  run.for_each<v1::Schedule>(table::schedule, [&](std::string_view, const v1::Schedule& schedule) {
    if (!schedule.spec().has_definition()) return;
    const v1::DefinitionCall& call = schedule.spec().definition();
    schedules += expect_indexed(run, table::definition_schedule, definition_user_key(call.name(), schedule.id()),
                                call.version());
    run.expect(read_definition(run.tables, call.name(), call.version()).has_value(),
               "schedule '" + schedule.spec().name() + "'", "its definition is missing");
  });
  run.expect(schedules == run.tables.size(table::definition_schedule), "table definition_schedule",
             "does not list exactly the schedules that start definitions");
}

}  // namespace

void check_definitions(check_run& run) {
  run.for_each<v1::DefinitionHead>(table::definition, [&](std::string_view name, const v1::DefinitionHead& head) {
    check_definition_head(run, name, head);
  });
  run.for_each<v1::StoredDefinition>(table::definition_version,
                                     [&](std::string_view at, const v1::StoredDefinition& stored) {
                                       check_definition_version(run, at, stored.definition());
                                     });
  check_definition_runs(run);
  check_definition_schedules(run);
}

}  // namespace hive::core::views
