#pragma once

#include <cstdint>
#include <filesystem>
#include <string>

#include "base/result.hpp"
#include "core/tables/table.hpp"
#include "replication/log/log_store.hpp"

namespace hive::hivectl {

/// What a stopped node's store knows of its cluster.
struct stored_cluster {
  replication::stored_state log;
  replication::configuration members;  // the last one in the log, committed or not
  std::uint64_t owner = 0;             // the node whose folder it is; 0: it does not say
};

/// Reads it, without a change. not_found: no store there; unavailable: hived runs; failed_precondition: this node was
/// never a member of a cluster; data_loss.
result<stored_cluster> read_stored_cluster(const std::filesystem::path& data_dir);

/// Applies the whole log, so that the tables can be changed without an entry. data_loss if there are other members.
/// Throws core::table_error.
result<void> prepare_sole_member(core::table_transaction& tables);

/// invalid_argument if the node is not among its members, or the folder is that of another one.
result<void> check_known(const stored_cluster& found, std::uint64_t node_id);

/// Makes node `self` with `endpoint` the only member by force, in one durable transaction. As read_stored_cluster, and
/// as check_known; invalid_argument if `endpoint` is none. Also applies the whole log, and then
/// continue_after_rewind().
result<void> recover_cluster(const std::filesystem::path& data_dir, std::uint64_t self, const std::string& endpoint);

}  // namespace hive::hivectl
