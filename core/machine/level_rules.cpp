#include "core/machine/level_rules.hpp"

#include <string>

#include "core/records/cluster_id.hpp"
#include "core/recovery/failed_rules.hpp"
#include "core/state/rules_level.hpp"

namespace hive::core {

void check_level(std::uint64_t level) {
  if (level == 0 || (level >= rules_level_min && level <= rules_level_max)) return;
  throw table_error(errc::failed_precondition,
                    "this data uses rules level " + std::to_string(level) + ", but this version supports only levels " +
                        std::to_string(rules_level_min) + " to " + std::to_string(rules_level_max) +
                        ": use the version that wrote the data, or a later one");
}

v1::Outcome apply_raise_rules(context& on, const v1::RaiseRules& command) {
  std::uint64_t& level = on.state.meta.rules_level;
  if (command.level() <= level)
    return refuse(errc::failed_precondition, "the rules are already at level " + std::to_string(level),
                  "raise_rules.level");
  check_level(command.level());
  level = command.level();
  // Rules that read the level from the tables must not wait for a flush: members flush at different moments.
  on.tables.put(table::meta, "rules_level", key{}.u64(level));
  if (read_cluster_id(on.tables) == 0 && on.seed.is_set())
    on.tables.put(table::meta, cluster_id_key, key{}.u64(on.seed.high));
  arm_failed_timers(on);
  return {};
}

}  // namespace hive::core
