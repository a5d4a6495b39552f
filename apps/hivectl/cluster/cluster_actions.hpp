#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "apps/hivectl/session.hpp"

namespace hive::hivectl {

/// What the commands that change a cluster were told; each looks at what it has.
struct cluster_arguments {
  std::uint64_t node_id = 0;
  std::string endpoint;
  std::optional<std::string> wait;
  std::string data_dir;
  bool is_stand_by = false;
  bool is_forced = false;
  bool is_agreed = false;
};

/// Each does what `hivectl cluster NAME --help` says, tells it, and answers the exit status.
int init_cluster(session& context);
int add_member(session& context, const cluster_arguments& told);
/// A voter votes again once it has the log.
int replace_member(session& context, const cluster_arguments& told);
int transfer_leadership(session& context, const cluster_arguments& told);
/// Works on the data of a stopped node.
int recover_member(const session& context, const cluster_arguments& told);
/// Any one change, at the leader. `words`: what to say when it is done.
int change_member(session& context, const v1::ChangeClusterRequest& request, const std::string& words);

}  // namespace hive::hivectl
