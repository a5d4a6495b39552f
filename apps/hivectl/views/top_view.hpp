#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "hive/v1/api.pb.h"
#include "hive/v1/cluster.pb.h"

namespace hive::hivectl {

/// All that `hivectl top` shows at a time.
struct top_facts {
  v1::StatusResponse status;
  v1::ClusterStatusResponse cluster;
  v1::GetTypeStatsResponse type_stats;
  std::string type_stats_error;  // why the node has not given them
  std::vector<v1::Plan> plans;   // under way
  std::vector<v1::Worker> workers;
  std::vector<v1::UnmatchedTasks> unmatched;
  std::vector<v1::ErrorGroup> errors;  // of the last hour
};

struct top_line {
  std::string text;  // no wider than asked for
  bool is_heading = false;
};

/// At most `lines` lines: of the lists as much as there is room for, each with how much is left out.
std::vector<top_line> draw_top(const top_facts& facts, std::size_t columns, std::size_t lines);

}  // namespace hive::hivectl
