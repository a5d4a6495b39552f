#include "apps/hivectl/commands/restore_commands.hpp"

#include <string_view>

#include "core/queries/restore_hold.hpp"
#include "core/records/record_reader.hpp"
#include "core/state/rules_level.hpp"
#include "core/tables/keys.hpp"

namespace hive::hivectl {
namespace {

void add_pause(const restored_store& facts, std::vector<v1::Command>& commands) {
  // The hold needs this level, which also makes an older node refuse the folder instead of ignoring the pause.
  constexpr std::uint32_t level = first_level_of(core::feature::restore_holds);
  if (facts.rules_level < level) commands.emplace_back().mutable_raise_rules()->set_level(level);
  v1::HoldTasks& hold = *commands.emplace_back().mutable_hold_tasks();
  hold.set_name(std::string{core::restore_hold});
  hold.set_is_held(true);
  hold.set_message("the data was restored with --paused");
}

/// A durable function that still runs may know journal entries, children and files that the backup lacks. Any handler
/// can be one, even if it had recorded nothing yet, so only processes keep their leases.
void add_returns(const core::table_reader& tables, std::vector<v1::Command>& commands) {
  // Plans and tasks that were started by hand are listed under worker 0.
  tables.scan(core::table::lease, core::key{}.u64(1), [&](std::string_view lease, std::string_view) {
    const std::uint64_t id = core::read_u64(lease, 8);
    const auto status = core::views::read_status(tables, id);
    const auto spec = core::views::read_spec_without_payload(tables, id);
    if (!status || (spec && spec->type() == "process")) return true;
    v1::Command& command = commands.emplace_back();
    command.set_reporting_worker_id(core::read_u64(lease, 0));
    v1::TaskReport& report = *command.mutable_report();
    report.set_task_id(id);
    report.set_attempt(status->attempt());
    report.mutable_returned()->set_why("the node was restored from a backup");
    report.mutable_returned()->set_is_workers_cause(true);  // so it does not count against the task
    return true;
  });
}

}  // namespace

std::vector<v1::Command> restore_commands(const core::table_reader& tables, const restored_store& facts,
                                          const std::string& mark, bool is_paused, std::int64_t now_unix_ms) {
  std::vector<v1::Command> commands;
  if (facts.pieces_named != 0 && !mark.empty()) commands.emplace_back().mutable_change_files()->set_set_mark(mark);
  if (is_paused) add_pause(facts, commands);
  add_returns(tables, commands);
  if (!commands.empty() && facts.time_unix_ms != 0 && now_unix_ms > facts.time_unix_ms) {
    // The node will not see this downtime any more, and it must not count towards retention.
    commands.emplace(commands.begin())->mutable_note_gap()->set_gap_ms(now_unix_ms - facts.time_unix_ms);
  }
  for (v1::Command& command : commands) command.set_time_unix_ms(now_unix_ms);
  return commands;
}

}  // namespace hive::hivectl
