#include "actors/entries/level_check.hpp"

#include <string_view>

#include "base/journal_fields.hpp"
#include "base/level_20_fields.hpp"
#include "base/level_fields.hpp"
#include "base/spec_hints.hpp"
#include "base/type_module.hpp"
#include "core/machine/commands.hpp"
#include "core/state/rules_level.hpp"
#include "core/tables/features.hpp"

namespace hive {
namespace {

/// The first field of rules level 20 in a worker's registration or report; empty if there is none.
std::string_view find_newer_worker_field(const v1::Command& command) {
  if (command.register_worker().spec().grace_ms() != 0) return "spec.grace_ms";
  if (!command.register_worker().spec().metadata().empty()) return "spec.metadata";
  if (uses_journal(command.report())) return "journal";
  if (command.report().failed().has_error()) return "failed.error";
  return command.report().failed().retry_after_ms() != 0 ? "failed.retry_after_ms" : "";
}

}  // namespace

std::optional<error> fit_to_level(v1::Command& command, std::uint32_t level) {
  constexpr const char* too_old = "a node in this cluster is too old for this feature: upgrade all nodes first";
  if (level < core::level_20) {
    // To a worker, failed_precondition means that its lease or session is over. It can send the rest again.
    const std::string_view field = find_newer_worker_field(command);
    if (!field.empty() && command.has_register_worker())
      return error{errc::invalid_argument, std::string{field} + ": " + too_old, rules_level_field};
    if (!field.empty()) return error{errc::invalid_argument, too_old, std::string{field}};
    if (command.register_worker().spec().lifetime_ms() != 0)
      return error{errc::invalid_argument, too_old, "spec.lifetime_ms"};
    if (command.has_register_worker()) {
      // Workers send these unasked.
      command.mutable_register_worker()->mutable_spec()->clear_type_modules();
      command.mutable_register_worker()->mutable_spec()->clear_resources();
      command.mutable_register_worker()->mutable_spec()->clear_grants_max();
    }
  }
  if (command.has_report() && !has_feature(level, core::feature::journal_digests)) {
    const std::string_view field = find_level_21_journal_field(command.report());
    if (!field.empty()) return error{errc::invalid_argument, too_old, std::string{field}};
  }
  if (!has_feature(level, core::feature::deliveries)) {
    const std::string_view field = find_level_22_journal_field(command.report());
    if (!field.empty()) return error{errc::invalid_argument, too_old, std::string{field}};
  }
  if (!has_feature(level, core::feature::guarded_runs) && has_guarded_workflows(command.register_worker().spec()))
    return error{errc::failed_precondition, too_old, guarded_workflows_field};
  if (!has_feature(level, core::feature::type_modules)) clear_type_modules(command);
  if (!has_feature(level, core::feature::fallback_attempts)) for_each_task_spec(command, clear_attempts_mark);
  // No command needs more than the highest level, and level_of() reads all of it.
  if (level >= core::rules_level_max || core::level_of(command) <= level) return std::nullopt;
  if (const std::string field = find_level_22_field(command); !field.empty())
    return error{command.has_report() ? errc::invalid_argument : errc::failed_precondition, too_old, field};
  // A worker can do without these, and register again.
  const v1::WorkerSpec& worker = command.register_worker().spec();
  if (!worker.workflows().empty()) return error{errc::failed_precondition, too_old, "spec.workflows"};
  if (!worker.version().empty()) return error{errc::failed_precondition, too_old, "spec.version"};
  // A publisher can do without its metadata, and send the event again.
  const v1::PublishEvent& event = command.publish_event();
  const bool has_metadata = !event.task().metadata().empty() || !event.workflow().metadata().empty();
  return error{errc::failed_precondition, too_old, has_metadata ? "metadata" : find_level_21_field(command)};
}

}  // namespace hive
