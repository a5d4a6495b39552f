#pragma once

#include <cstdint>
#include <filesystem>
#include <string>

#include "base/result.hpp"
#include "config/config.hpp"
#include "persistence/store.hpp"
#include "replication/driver/effects.hpp"

// What a cluster needs of a node's store beside the log itself: whose it is, how it is founded, and how it is replaced.
namespace hive {

/// Where other nodes and clients reach this node.
std::string own_endpoint(const config::node_config& settings);

/// What a store says of its past.
struct store_standing {
  bool is_founded = false;
  std::uint64_t lineage = 0;  // of its log, see replication/members/lineage.hpp; 0: none
  /// It is no member's yet, but has tasks, plans or workers.
  bool has_own_work = false;
  bool fits_two_databases = false;  // by default, the cluster purges early enough for a snapshot beside each database
};
result<store_standing> standing_of(persistence::store& store);

/// For a node that stands alone. failed_precondition: the store is a member's, and changes of its own would make it
/// differ from the others for good.
result<void> check_standalone(persistence::store& store);

/// For a member, before its driver starts: checks that the store is this member's, counts its start, and answers what
/// it says of itself, as it was found. `process`: a random number of this start. A member that is its only founder
/// founds its cluster. failed_precondition: it is another member's, or it has tasks that the other founders do not
/// have. data_loss: give_up_state().
result<replication::peer_standing> prepare_member(persistence::store& store, const config::node_config& settings,
                                                  std::uint64_t process);

/// The state of this member is not that of most others, who applied the same entries up to `index`: its next starts are
/// refused as the answer says, until its cluster is recovered from it or its folder is emptied.
error give_up_state(persistence::store& store, const config::node_config& settings, replication::log_index index);

/// Those that the settings name; none if there are none or this node is the only one.
result<replication::configuration> founders_of(const config::node_config& settings);

/// Of the cluster that they found, made of its name, their endpoints and the numbers of their folders.
std::uint64_t lineage_of(const config::node_config& settings, const replication::configuration& founders);

/// Founds a cluster of several in an empty store; every founder does it with the same members, whose folders are known.
result<void> found_together(persistence::store& store, const config::node_config& settings,
                            const replication::configuration& founders);

/// Makes this node, with the state that it has, the only member of a new cluster. failed_precondition: it is a member
/// of one already.
result<void> found_alone(persistence::store& store, const config::node_config& settings);

/// failed_precondition if the installed state of an older leader needs a conversion, which only a start can do.
result<void> check_converted(persistence::store& store);

/// Why a member ends that has met `what`, which is older data.
error needs_conversion(const std::string& what);

/// Puts a copy of another node's store, complete in `folder`, in the place of this one.
result<void> install_copy(persistence::store& store, const std::filesystem::path& folder,
                          const replication::snapshot_swap& swap, const config::node_config& settings);

/// "stop this node, empty its data folder, ...": how an operator gives this member a new copy of the data.
std::string replacement_advice(const config::node_config& settings);

}  // namespace hive
