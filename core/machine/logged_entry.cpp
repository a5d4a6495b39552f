#include "core/machine/logged_entry.hpp"

#include <string>

#include "core/tables/assertion.hpp"
#include "hive/v1/replication.pb.h"

namespace hive::core {
namespace {

[[noreturn]] void raise_entry_damage(std::uint64_t index, const std::string& what) {
  throw table_error{errc::data_loss, "entry " + std::to_string(index) + " of the log " + what};
}

}  // namespace

v1::CommandBatch read_logged_entry(std::uint64_t index, std::string_view payload) {
  if (payload.size() < entry_head_bytes) raise_entry_damage(index, "is truncated");
  payload.remove_prefix(entry_head_bytes);
  v1::CommandBatch batch;
  if (!batch.ParseFromArray(payload.data(), static_cast<int>(payload.size())))
    raise_entry_damage(index, "cannot be read");
  return batch;
}

void apply_logged_entry(machine& rules, std::uint64_t index, std::string_view payload, table_transaction& tables,
                        effects& out, const command_observer& on_applied) {
  const v1::CommandBatch batch = read_logged_entry(index, payload);
  const auto& failed_rules = batch.verdict().failed_rules();
  auto failed = failed_rules.begin();
  for (int place = 0; place < batch.commands_size(); ++place) {
    const v1::Command& command = batch.commands(place);
    if (failed != failed_rules.end() && failed->command() == static_cast<std::uint32_t>(place)) {
      rules.skip(command, failed->timer(), tables, out, task_id{failed->task_id()});
      ++failed;
      continue;
    }
    const v1::Outcome outcome = rules.apply(command, tables, out);
    if (on_applied) on_applied(command, outcome);
    if (rules.failed_at()) {
      throw contradiction{errc::data_loss, "entry " + std::to_string(index) +
                                               " of the log succeeded on the leader, but on this node " +
                                               outcome.status().message() +
                                               "; run the leader's hive version on this node, or replace the node"};
    }
    out.assignments.clear();  // the node that made the entry has the sessions
  }
  HIVE_ASSERT(failed == failed_rules.end());  // every failed command was skipped
}

}  // namespace hive::core
