#include "actors/entries/level_check.hpp"

#include "base/schema_fields.hpp"
#include "core/state/rules_level.hpp"

namespace hive {

std::optional<error> check_against_level(const v1::Command& command, std::uint32_t level) {
  if (level >= core::rules_level_max || needed_level(command) <= level) return std::nullopt;
  // To a worker, failed_precondition means that its lease is over.
  return error{command.has_report() ? errc::invalid_argument : errc::failed_precondition,
               "a node in this cluster is too old for this feature: upgrade all nodes first",
               name_newest_field(command)};
}

}  // namespace hive
