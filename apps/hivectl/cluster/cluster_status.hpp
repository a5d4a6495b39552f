#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "apps/hivectl/session.hpp"

namespace hive::hivectl {

/// For the status of the first node that answers, and of one that another node named.
inline constexpr milliseconds status_patience{5'000};
inline constexpr milliseconds named_patience{1'500};

/// "node 3".
std::string id_text(std::uint64_t node_id);

/// Why a member lacks the current data, such as "is receiving a snapshot: 1 GiB of 4 GiB". Usually empty.
std::string data_state_text(const v1::ClusterMember& member);
/// Whether the member has received its whole snapshot, and has yet to install it.
bool is_verifying(const v1::ClusterMember& member);

/// hivectl cluster status.
int show_cluster_status(session& context);

}  // namespace hive::hivectl
