#include "actors/entries/level_check.hpp"

#include <algorithm>
#include <string>

#include "base/journal_fields.hpp"
#include "base/message_parts.hpp"
#include "base/schema_fields.hpp"
#include "base/spec_edits.hpp"
#include "core/machine/commands.hpp"
#include "core/state/rules_level.hpp"
#include "core/tables/features.hpp"

namespace hive {
namespace {

constexpr const char* too_old = "a node in this cluster is too old for this feature: upgrade all nodes first";

void drop_newer_fields(v1::Command& command, std::uint32_t level) {
  for (std::uint32_t newer = std::max(level + 1, core::level_20); newer <= newest_field_level; ++newer) {
    // The hints of level 22 stay, because schedules and sub-plans use them after the upgrade.
    if (newer != core::level_22) drop_fields_of_level(command, newer);
  }
  if (!has_feature(level, core::feature::default_attempts)) for_each_part<v1::TaskSpec>(command, clear_attempts_mark);
}

/// Names the field by its path, so that the worker can do without it, and register again.
error refuse_registration(const v1::RegisterWorker& registration, std::uint32_t level) {
  const std::string path = level < core::level_20 ? find_field_of_level(registration, core::level_20) : "";
  if (path.empty())
    return {errc::failed_precondition, too_old, find_field_of_level(registration, needed_level(registration))};
  if (path == "spec.lifetime_ms") return {errc::invalid_argument, too_old, path};
  return {errc::invalid_argument, path + ": " + too_old, rules_level_field};
}

}  // namespace

std::optional<error> fit_to_level(v1::Command& command, std::uint32_t level) {
  if (level >= core::rules_level_max) return std::nullopt;
  drop_newer_fields(command, level);
  if (command.has_report()) {
    // To a worker, failed_precondition means that its lease is over. After this refusal, it can send the rest again.
    const bool lacks_journals = level < core::level_20 && uses_journal(command.report());
    const std::string path = lacks_journals ? "journal" : find_newer_report_field(command.report(), level);
    if (!path.empty()) return error{errc::invalid_argument, too_old, path};
  }
  const std::uint32_t needed = core::level_of(command);
  if (needed <= level) return std::nullopt;
  if (command.has_register_worker()) return refuse_registration(command.register_worker(), level);
  const errc code =
      command.has_report() && needed > core::level_21 ? errc::invalid_argument : errc::failed_precondition;
  // The kind of command is no field of the request.
  const bool is_kind = find_field_of_level(command, needed).find('.') == std::string::npos;
  return error{code, too_old, is_kind ? "" : name_newest_field(command)};
}

}  // namespace hive
