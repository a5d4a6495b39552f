#include "apps/hivectl/commands/rewind.hpp"

#include <cstdint>
#include <string_view>
#include <vector>

#include "base/random.hpp"
#include "base/wall_clock.hpp"
#include "core/machine/machine.hpp"
#include "core/machine/restored_sequences.hpp"
#include "core/queries/restore_hold.hpp"
#include "core/records/cluster_id.hpp"
#include "core/records/record_reader.hpp"
#include "core/tables/keys.hpp"

namespace hive::hivectl {
namespace {

void add_pause(std::vector<v1::Command>& commands) {
  v1::HoldTasks& hold = *commands.emplace_back().mutable_hold_tasks();
  hold.set_name(std::string{core::restore_hold});
  hold.set_is_held(true);
  hold.set_message("the data was restored with --paused");
}

/// A durable function that still runs may know journal entries, children and files that the tables lack. Any handler
/// can be one, even if it had recorded nothing yet, so only processes keep their leases.
void add_returns(const core::table_reader& tables, const std::string& reason, std::vector<v1::Command>& commands) {
  // Plans and tasks that were started by hand are listed under worker 0.
  tables.scan(core::table::lease, core::key{}.u64(1), [&](std::string_view lease, std::string_view) {
    const std::uint64_t id = core::read_u64(lease, 8);
    const auto status = core::views::read_status(tables, id);
    const auto spec = core::views::read_spec_without_payload(tables, id);
    if (!status || (spec && spec->type() == "process")) return true;
    commands.push_back(core::return_of_lease({core::read_u64(lease, 0)}, {id}, *status, reason));
    return true;
  });
}

}  // namespace

result<void> continue_after_rewind(core::table_transaction& tables, const rewind_options& options) {
  const std::int64_t now_unix_ms = wall_clock_ms();
  core::skip_used_sequences(tables, now_unix_ms);
  if (const std::uint64_t source = core::read_cluster_id(tables); source != 0)
    tables.put(core::table::meta, core::cluster_id_key,
               core::key{}.u64(core::origin_of(source) | system_random() >> 32U));
  core::machine rules;
  rules.skip_digest();
  if (auto loaded = rules.load(tables); !loaded) return loaded;

  std::vector<v1::Command> commands;
  if (!options.store_mark.empty()) commands.emplace_back().mutable_change_files()->set_set_mark(options.store_mark);
  if (options.is_paused) add_pause(commands);
  add_returns(tables, options.reason, commands);
  if (commands.empty()) return {};
  if (const std::int64_t last_unix_ms = rules.applied_unix_ms(); last_unix_ms != 0 && now_unix_ms > last_unix_ms) {
    // The node will not see this downtime any more, and it must not count towards retention.
    commands.emplace(commands.begin())->mutable_note_gap()->set_gap_ms(now_unix_ms - last_unix_ms);
  }
  for (v1::Command& command : commands) {
    command.set_time_unix_ms(now_unix_ms);
    core::effects unused;
    const v1::Outcome outcome = rules.apply(command, tables, unused);
    // A report may be refused, because the end of one task can end another.
    if (!is_ok(outcome.status()) && !command.has_report()) return to_error(outcome.status());
  }
  rules.flush(tables);
  return {};
}

}  // namespace hive::hivectl
