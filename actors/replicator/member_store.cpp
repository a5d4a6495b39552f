#include "actors/replicator/member_store.hpp"

#include <algorithm>
#include <vector>

#include <spdlog/spdlog.h>

#include "actors/context/storage_watch.hpp"
#include "actors/replicator/snapshot_stage.hpp"
#include "base/fnv.hpp"
#include "base/random.hpp"
#include "base/text.hpp"
#include "core/queries/queries.hpp"
#include "core/tables/keys.hpp"
#include "hive/v1/replication.pb.h"
#include "migration/conversion.hpp"
#include "replication/driver/driver.hpp"
#include "replication/log/table_log_store.hpp"
#include "replication/members/configuration.hpp"
#include "replication/members/lineage.hpp"

namespace hive {
namespace {

using core::table;

using replication::member_row;
/// Row of log_meta: v1::LogFolder.
constexpr std::string_view folder_row = "folder";
/// Row of log_meta: entry | lineage of the log in which the others have another state behind it.
constexpr std::string_view wrong_state_row = "wrong_state";
/// Row of log_meta, without a value: see store_standing. Later members get it with their snapshot.
constexpr std::string_view two_databases_row = "two_databases";

std::string identity_of(const config::node_config& settings) {
  return std::string{core::key{}.u64(settings.cluster.node_id).view()} + settings.cluster.name;
}

error belongs_to(std::string_view identity) {
  const std::uint64_t id = identity.size() < 8 ? 0 : core::read_u64(identity, 0);
  const std::string name{identity.size() < 8 ? "" : identity.substr(8)};
  return {errc::failed_precondition,
          "the data folder belongs to node " + std::to_string(id) + " of the cluster \"" + name +
              "\"; set cluster.name and cluster.node_id to match, or use another folder",
          "node.data_dir"};
}

error wrong_state(std::uint64_t node_id, std::uint64_t index) {
  return {errc::data_loss,
          "this node's state differs from the majority's after entry " + std::to_string(index) +
              " of the log. Its memory or disk is faulty, or hive has a bug. Empty its data folder, start it, then "
              "run: hivectl cluster replace " +
              std::to_string(node_id),
          "node.data_dir"};
}

bool is_founded(core::table_transaction& tables) {
  const auto found = replication::table_log_store{tables}.load();
  return found.snapshot.index != 0 || found.last != 0;
}

/// Nothing was ever applied to it.
bool is_fresh(const core::table_reader& tables) {
  return tables.size(table::meta) == 0 && tables.size(table::counter) == 0;
}

/// Runs `change(tables)` in one transaction.
template <class Change>
result<void> in_transaction(persistence::store& store, Change change) {
  try {
    const auto transaction = store.write();
    if (auto done = change(*transaction); !done) return done;
    return transaction->commit();
  } catch (const core::table_error& problem) {
    return error{problem.code(), problem.what(), {}};
  }
}

v1::LogFolder folder_of(const core::table_reader& tables) {
  v1::LogFolder found;
  const auto row = tables.get(table::log_meta, folder_row);
  if (row && !found.ParseFromArray(row->data(), static_cast<int>(row->size())))
    throw core::table_error(errc::data_loss, "row folder of log_meta is damaged");
  return found;
}

void put_folder(core::table_transaction& tables, const v1::LogFolder& folder) {
  tables.put(table::log_meta, folder_row, folder.SerializeAsString());
}

/// Counts this start. What the log had before it is told to the others, who remember what it should have.
replication::peer_standing count_start(core::table_transaction& tables, std::uint64_t process) {
  auto folder = folder_of(tables);
  if (folder.folder() == 0) folder.set_folder(system_random() | 1U);
  folder.set_starts(folder.starts() + 1);
  put_folder(tables, folder);
  const auto log = replication::table_log_store{tables}.load();
  return {folder.folder(),    folder.starts(), process, log.term, log.last, log.applied.configuration_index,
          log.applied.members};
}

result<void> found_in(const persistence::store& store, core::table_transaction& tables,
                      const replication::configuration& founders, std::uint64_t lineage) {
  replication::put_lineage(tables, lineage);
  // History that a founder brings along must not be purged for it.
  if (const auto figures = store.figures(); figures.used_bytes <= two_databases_bytes(figures))
    tables.put(table::log_meta, two_databases_row, {});
  replication::table_log_store log{tables};
  return replication::found_cluster(log, founders);
}

}  // namespace

/// The same on every founder (FNV-1a).
std::uint64_t lineage_of(const config::node_config& settings, const replication::configuration& founders) {
  std::vector<std::string> members;
  for (const auto& one : founders.members)
    members.push_back("\n" + std::to_string(one.id.value) + "=" + replication::address_text(one));
  std::sort(members.begin(), members.end());
  return fnv1a(settings.cluster.name + join(members, "")) | 1U;
}

result<replication::configuration> founders_of(const config::node_config& settings) {
  replication::configuration members;
  for (const auto& text : settings.cluster.peers) {
    const auto one = config::parse_peer(text, "cluster.peers");
    if (!one) return one.failure();
    members.members.push_back(
        {replication::node_id{one->node_id}, config::to_string(one->address), replication::member_role::voter});
  }
  return members;
}

std::string replacement_advice(const config::node_config& settings) {
  return "stop this node, empty its data folder, start it, and run: hivectl cluster replace " +
         std::to_string(settings.cluster.node_id);
}

std::string own_endpoint(const config::node_config& settings) {
  return settings.cluster.endpoint.empty() ? settings.node.listen : settings.cluster.endpoint;
}

result<void> check_standalone(persistence::store& store) {
  const auto snapshot = store.read();
  const auto identity = snapshot->get(table::log_meta, member_row);
  if (!identity) return {};
  return belongs_to(*identity);
}

result<replication::peer_standing> prepare_member(persistence::store& store, const config::node_config& settings,
                                                  std::uint64_t process) {
  const auto address = config::parse_endpoint(own_endpoint(settings), "cluster.endpoint");
  if (!address) return address.failure();
  if (address->port == 0)
    return error{errc::invalid_argument,
                 "a cluster member needs a fixed port: set cluster.endpoint, or use a port other than 0 in node.listen",
                 "cluster.endpoint"};
  const auto founders = founders_of(settings);
  if (!founders) return founders.failure();
  replication::peer_standing standing;
  auto prepared = in_transaction(store, [&](core::table_transaction& tables) -> result<void> {
    const std::string identity = identity_of(settings);
    if (const auto stored = tables.get(table::log_meta, member_row); stored && *stored != identity)
      return belongs_to(*stored);
    // A cluster that is recovered from this state has another lineage.
    if (const auto row = tables.get(table::log_meta, wrong_state_row);
        row && row->size() == 16 && core::read_u64(*row, 8) == replication::lineage_of(tables))
      return wrong_state(settings.cluster.node_id, core::read_u64(*row, 0));
    const bool is_new = !is_founded(tables) && !founders->members.empty();
    if (is_new && !is_fresh(tables))
      return error{
          errc::failed_precondition,
          "the data folder holds a standalone node's data, which the other nodes in cluster.peers do not have. To keep "
          "it, leave cluster.peers empty here, run hivectl cluster init, then add the other nodes with empty folders. "
          "If they already form a working cluster, empty this folder and run: hivectl cluster replace " +
              std::to_string(settings.cluster.node_id),
          "cluster.peers"};
    tables.put(table::log_meta, member_row, identity);
    standing = count_start(tables, process);
    if (!is_new || founders->members.size() > 1) return {};
    replication::configuration alone = *founders;
    alone.members.front().folder = standing.folder;
    return found_in(store, tables, alone, lineage_of(settings, alone));
  });
  if (!prepared) return prepared.failure();
  return standing;
}

error give_up_state(persistence::store& store, const config::node_config& settings, replication::log_index index) {
  // If it cannot be written, the next start finds it out again.
  static_cast<void>(in_transaction(store, [&](core::table_transaction& tables) -> result<void> {
    tables.put(table::log_meta, wrong_state_row, core::key{}.u64(index).u64(replication::lineage_of(tables)));
    return {};
  }));
  return wrong_state(settings.cluster.node_id, index);
}

result<void> found_together(persistence::store& store, const config::node_config& settings,
                            const replication::configuration& founders) {
  return in_transaction(store, [&](core::table_transaction& tables) {
    return found_in(store, tables, founders, lineage_of(settings, founders));
  });
}

result<void> found_alone(persistence::store& store, const config::node_config& settings) {
  return in_transaction(store, [&](core::table_transaction& tables) {
    const replication::configuration alone{{{replication::node_id{settings.cluster.node_id}, own_endpoint(settings),
                                             replication::member_role::voter, folder_of(tables).folder()}}};
    return found_in(store, tables, alone, system_random() | 1U);
  });
}

result<store_standing> standing_of(persistence::store& store) {
  store_standing found;
  auto read = in_transaction(store, [&](core::table_transaction& tables) -> result<void> {
    if (!is_founded(tables)) {
      found.has_own_work = !is_fresh(tables);
      return {};
    }
    found.is_founded = true;
    found.fits_two_databases = tables.get(table::log_meta, two_databases_row).has_value();
    found.lineage = replication::lineage_of(tables);
    return {};
  });
  if (!read) return read.failure();
  return found;
}

result<void> check_converted(persistence::store& store) {
  return in_transaction(store, [](core::table_transaction& tables) -> result<void> {
    return migration::is_old(tables) ? result<void>{needs_conversion("the leader's state")} : result<void>{};
  });
}

error needs_conversion(const std::string& what) {
  return {errc::failed_precondition,
          what +
              " needs the rules of an earlier release, which this one lacks. Start this node again, so that it "
              "converts its data. It then waits until a majority of the members runs this release, so upgrade the "
              "others now",
          {}};
}

result<void> install_copy(persistence::store& store, const std::filesystem::path& folder,
                          const replication::snapshot_swap& swap, const config::node_config& settings) {
  // The copy has the other node's.
  v1::LogFolder own;
  if (auto read = in_transaction(store,
                                 [&](core::table_transaction& tables) -> result<void> {
                                   own = folder_of(tables);
                                   return {};
                                 });
      !read)
    return read;
  {
    const auto staged = open_staged(folder, settings);
    if (!staged) return staged.failure();
    auto prepared = in_transaction(**staged, [&](core::table_transaction& tables) -> result<void> {
      replication::table_log_store log{tables};
      if (auto done = replication::prepare_installed(log, swap); !done) return done;
      tables.put(table::log_meta, member_row, identity_of(settings));
      put_folder(tables, own);
      return {};
    });
    if (prepared) prepared = (*staged)->close();  // only data.mdb is taken from it
    if (!prepared) return prepared;
  }
  return store.replace(folder);
}

}  // namespace hive
