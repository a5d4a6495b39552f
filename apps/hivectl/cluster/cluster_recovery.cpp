#include "apps/hivectl/cluster/cluster_recovery.hpp"

#include <algorithm>
#include <optional>

#include "apps/hivectl/commands/rewind.hpp"
#include "apps/hivectl/storage/stopped_folder.hpp"
#include "base/random.hpp"
#include "config/config.hpp"
#include "core/machine/logged_entry.hpp"
#include "core/tables/keys.hpp"
#include "migration/conversion.hpp"
#include "persistence/store.hpp"
#include "replication/log/table_log_store.hpp"
#include "replication/members/configuration.hpp"
#include "replication/members/lineage.hpp"

namespace hive::hivectl {
namespace {

result<stored_cluster> read_cluster(core::table_transaction& tables) {
  const replication::table_log_store log{tables};
  stored_cluster found{log.load(), {}};
  if (const auto row = tables.get(core::table::log_meta, replication::member_row); row && row->size() >= 8)
    found.owner = core::read_u64(*row, 0);
  if (found.log.snapshot.index == 0 && found.log.last == 0)
    return error{errc::failed_precondition, "this data folder has no cluster log", "--data-dir"};
  found.members = found.log.applied.members;
  std::optional<error> unreadable;
  const auto from = std::max(found.log.first, found.log.applied.index + 1);
  if (from <= found.log.last) {
    log.scan(from, found.log.last, [&](replication::log_index, const replication::entry_ptr& entry) {
      if (entry->type != replication::entry_type::change) return;
      auto members = replication::decode_configuration(entry->payload);
      if (members)
        found.members = std::move(*members);
      else
        unreadable = members.failure();
    });
  }
  if (unreadable)
    return error{errc::data_loss, "cannot read a membership change in the log: " + unreadable->message, {}};
  return found;
}

/// Brings the tables and the log to the same entry. Entries may have been acknowledged without this node knowing, so
/// their tasks must get the ids that the old leader gave them.
result<void> apply_whole_log(core::table_transaction& tables, const replication::stored_state& found) {
  replication::table_log_store log{tables};
  replication::state_point applied = found.applied;
  if (applied.index > found.last) {  // a snapshot was installed, and the entries that it covers have not come yet
    log.reset(applied.index + 1);
    log.save_snapshot(applied);
    if (applied.term > found.term) log.save_vote(applied.term, {});
    return {};
  }
  core::machine rules;
  if (auto loaded = rules.load(tables); !loaded) return loaded;
  while (applied.index < found.last) {
    const replication::entry_ptr entry = log.read(++applied.index);
    if (entry == nullptr)
      return error{errc::data_loss, "entry " + std::to_string(applied.index) + " of the log is missing", {}};
    applied.term = entry->term;
    // The node applies membership changes when it starts, whatever the applied index is.
    if (entry->type != replication::entry_type::command || applied.index <= found.origin.converted_through) continue;
    core::effects unused;
    core::apply_logged_entry(rules, applied.index, entry->payload, tables, unused);
    rules.flush(tables);
  }
  log.save_applied(applied);
  return {};
}

error to_error(const core::table_error& problem) { return {problem.code(), problem.what(), {}}; }

}  // namespace

result<stored_cluster> read_stored_cluster(const std::filesystem::path& data_dir) {
  const auto opened = open_stopped(data_dir);
  if (!opened) return opened.failure();
  try {
    const auto transaction = (*opened)->write();  // ends without a commit
    return read_cluster(*transaction);
  } catch (const core::table_error& problem) {
    return to_error(problem);
  }
}

result<void> prepare_sole_member(core::table_transaction& tables) {
  const auto found = read_cluster(tables);
  if (!found) return found.failure();
  if (found->members.members.size() != 1)
    return error{
        errc::data_loss, "some rows cannot be corrected, and a member must keep the same rows as the others", {}};
  return apply_whole_log(tables, found->log);
}

result<void> check_known(const stored_cluster& found, std::uint64_t node_id) {
  if (found.owner != 0 && found.owner != node_id)
    return error{errc::invalid_argument, "this data folder belongs to node " + std::to_string(found.owner),
                 "--node-id"};
  if (found.members.find(replication::node_id{node_id}) != nullptr) return {};
  std::string known;
  for (const auto& one : found.members.members)
    known += (known.empty() ? "" : ", ") + std::to_string(one.id.value) + " at " + one.address;
  return error{errc::invalid_argument,
               "this data folder lists no member " + std::to_string(node_id) + "; its members are " + known,
               "--node-id"};
}

result<void> recover_cluster(const std::filesystem::path& data_dir, std::uint64_t self, const std::string& endpoint) {
  if (const auto address = config::parse_reachable_endpoint(endpoint, "--endpoint"); !address) return address.failure();
  const auto opened = open_stopped(data_dir);
  if (!opened) return opened.failure();
  try {
    // The id is checked first, because no earlier release opens a converted folder.
    const auto before = read_cluster(*(*opened)->write());
    if (auto known = before ? check_known(*before, self) : before.failure(); !known) return known;
    if (auto converted = migration::convert_if_old(**opened); !converted) return converted;
    const auto transaction = (*opened)->write();
    replication::table_log_store log{*transaction};
    const auto found = read_cluster(*transaction);
    if (!found) return found.failure();
    const replication::node_id id{self};
    if (auto done = apply_whole_log(*transaction, found->log); !done) return done;
    if (auto done = continue_after_rewind(*transaction, {"the cluster was recovered from one member"}); !done)
      return done;
    const replication::configuration alone{{{id, endpoint, replication::member_role::voter}}};
    if (auto done = replication::force_configuration(log, id, alone); !done) return done;
    // What the lost nodes have had since then must not come back.
    replication::put_lineage(*transaction, system_random() | 1U);
    return transaction->commit();
  } catch (const core::table_error& problem) {
    return to_error(problem);
  }
}

}  // namespace hive::hivectl
