#include "core/definitions/definitions.hpp"

#include <set>
#include <string>
#include <utility>

#include "core/definitions/step_defaults.hpp"
#include "core/plan_validation/definition_check.hpp"
#include "core/queries/run_defaults.hpp"
#include "core/records/definition_rows.hpp"
#include "core/state/apply_sets.hpp"
#include "core/validation/apply_set_name.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

constexpr std::int64_t definitions_max = 10'000;
// A definition keeps its newest versions within these limits, and those that schedules pin.
constexpr int versions_max = 1'000;
constexpr std::uint64_t versions_bytes_max = 64 << 20;

v1::Outcome accept_definition(const v1::Definition& definition, bool is_replay) {
  v1::Outcome outcome;
  outcome.set_is_replay(is_replay);
  *outcome.mutable_definition() = definition;
  return outcome;
}

void emit_definition(context& on, event_name name, const v1::Definition& definition) {
  v1::Event event;
  event.mutable_definition()->set_name(std::string{event_text(name)});
  event.mutable_definition()->set_definition_name(definition.name());
  event.mutable_definition()->set_version(definition.version());
  emit(on, std::move(event));
}

/// Drops the oldest versions that are over the limits. Does not store the head.
void drop_old_versions(context& on, v1::DefinitionHead& head) {
  auto& versions = *head.mutable_versions();
  std::uint64_t bytes = 0;
  for (const auto& version : versions) bytes += version.bytes();
  const auto is_over = [&] { return versions.size() > versions_max || bytes > versions_bytes_max; };
  if (!is_over()) return;
  const std::string& name = head.newest().name();
  std::set<std::uint32_t> kept{head.newest().version()};
  scan_definition_schedules(on.tables, name, [&](std::uint64_t, std::uint32_t version) {
    kept.insert(version);
    return true;
  });
  for (auto oldest = versions.begin(); oldest != versions.end() && is_over();) {
    const std::uint32_t version = oldest->definition().version();
    if (kept.contains(version)) {
      ++oldest;
      continue;
    }
    on.tables.erase(table::definition_version, definition_version_key(name, version));
    bytes -= oldest->bytes();
    oldest = versions.erase(oldest);
  }
}

result<void> check_define(const context& on, const v1::DefinePlan& command) {
  if (auto named = check_definition_name(command.name(), on.state.limits); !named) return named;
  if (auto checked = check_definition_document(command.document(), command.source()); !checked) return checked;
  if (command.create_plan().steps().empty()) return invalid("create_plan", "must have steps");
  return check_apply_set(command.apply_set(), "apply_set");
}

/// Another set alone makes no new version.
v1::Outcome keep_newest_version(context& on, const v1::DefinePlan& command, v1::DefinitionHead head,
                                const v1::Definition& newest) {
  const std::string set = next_apply_set(command, newest);
  if (set == newest.apply_set()) return accept_definition(newest, true);
  head.mutable_newest()->set_apply_set(set);
  put_message(on, table::definition, command.name(), head);
  emit_definition(on, event_name::definition_set, head.newest());
  return accept_definition(head.newest(), false);
}

}  // namespace

v1::Outcome apply_define_plan(context& on, const v1::DefinePlan& command) {
  if (auto checked = check_define(on, command); !checked) return refuse(checked.failure());
  const std::string& name = command.name();
  const auto newest = read_definition(on.tables, name, 0);
  v1::DefinitionHead head = read_definition_head(on.tables, name).value_or(v1::DefinitionHead{});
  if (newest && is_same_document(newest->document(), command.document()))
    return keep_newest_version(on, command, std::move(head), newest->definition());
  if (!newest && on.state.counters.value(definitions_counter) >= definitions_max) {
    return refuse(errc::failed_precondition,
                  "there are " + std::to_string(definitions_max) + " definitions already: delete unused ones first");
  }
  const std::string set = next_apply_set(command, head.newest());
  v1::DefinitionHead::Version& added = *head.add_versions();
  v1::Definition& brief = *added.mutable_definition();
  brief.set_version(head.newest().version() + 1);
  brief.set_step_count(static_cast<std::uint32_t>(command.create_plan().steps_size()));
  brief.set_created_unix_ms(on.now);
  brief.set_created_by(std::string{on.by});
  v1::Definition& definition = *head.mutable_newest();
  definition = brief;
  definition.set_name(name);
  definition.set_description(command.document().description());

  v1::StoredDefinition stored;
  *stored.mutable_definition() = definition;
  definition.set_apply_set(set);  // only in the head, because a version never changes
  *stored.mutable_document() = command.document();
  stored.set_source(command.source());
  *stored.mutable_create_plan() = command.create_plan();
  added.set_bytes(stored.ByteSizeLong());
  put_message(on, table::definition_version, definition_version_key(name, definition.version()), stored);
  drop_old_versions(on, head);
  put_message(on, table::definition, name, head);
  if (!newest) on.state.counters.add(definitions_counter, 1);
  emit_definition(on, event_name::definition_set, definition);
  return accept_definition(definition, false);
}

v1::Outcome apply_delete_definition(context& on, const v1::DeleteDefinition& command) {
  const std::string& name = command.name();
  auto head = read_definition_head(on.tables, name);
  if (!head || head->versions().empty()) return refuse(no_such_definition(name));
  std::uint64_t user = 0;
  scan_definition_schedules(on.tables, name, [&](std::uint64_t schedule, std::uint32_t) {
    user = schedule;
    return false;
  });
  if (user != 0) {
    return refuse(errc::failed_precondition,
                  "the schedule " + in_quotes(require_schedule(on.tables, user).spec().name()) +
                      " starts this definition: delete or change the schedule first",
                  "name");
  }
  for (const auto& version : head->versions())
    on.tables.erase(table::definition_version, definition_version_key(name, version.definition().version()));
  const v1::Definition deleted = head->newest();
  // The last number stays, so that NAME@VERSION never means two different plans.
  head->Clear();
  head->mutable_newest()->set_version(deleted.version());
  put_message(on, table::definition, name, *head);
  on.state.counters.add(definitions_counter, -1);
  emit_definition(on, event_name::definition_deleted, deleted);
  return accept_definition(deleted, false);
}

result<v1::CreatePlan> plan_of_definition(context& on, const v1::DefinitionCall& call) {
  auto stored = read_definition(on.tables, call.name(), call.version());
  if (!stored) return stored.failure();
  if (auto usable = check_usable(*stored); !usable) return usable.failure();
  auto arguments = resolve_call(*stored, call, on.state.limits);
  if (!arguments) return arguments.failure();
  v1::CreatePlan plan = std::move(*stored->mutable_create_plan());
  renew_step_defaults(on, stored->document(), plan);
  v1::BeginPlan& begin = *plan.mutable_begin();
  begin.set_definition(call.name());
  begin.set_definition_version(stored->definition().version());
  begin.mutable_document()->set_arguments(std::move(arguments->json));
  *begin.mutable_document()->mutable_number_spellings() = std::move(arguments->number_spellings);
  return plan;
}

void index_definition_run(context& on, plan_id plan, const v1::PlanSpec& spec) {
  if (spec.definition().empty()) return;
  on.tables.put(table::definition_run, definition_user_key(spec.definition(), plan.value),
                key{}.u32(spec.definition_version()));
}

void unindex_definition_run(context& on, plan_id plan, const v1::PlanSpec& spec) {
  if (spec.definition().empty()) return;
  on.tables.erase(table::definition_run, definition_user_key(spec.definition(), plan.value));
}

void renew_step_defaults(const context& on, const v1::PlanDocument& document, v1::CreatePlan& plan) {
  for_each_defaulted_step(document, plan, [&](v1::TaskSpec& task, const v1::TaskSpec& written) {
    restore_policies(task, written);
    take_run_defaults(on.tables, on.state.limits, task);
  });
}

}  // namespace hive::core
