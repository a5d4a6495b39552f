#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "actors/node/node_health.hpp"
#include "core/queries/history.hpp"
#include "core/records/conversion_notice.hpp"
#include "hive/v1/cluster.pb.h"
#include "hive/v1/node_api.pb.h"
#include "hive/v1/worker.pb.h"

namespace hive {

/// As in the alert HiveCertificateExpiring. Tools that renew 30 days ahead never cause a warning.
constexpr std::int64_t certificate_notice_days = 21;

/// The facts behind notices that neither status has.
struct notice_facts {
  std::string damage;  // names this node's damaged row; empty: there is none
  std::uint64_t file_bytes = 0;
  std::uint64_t two_databases_bytes = 0;                     // the size up to which a snapshot fits beside the database
  std::int64_t copy_ended_unix_ms = 0;                       // when a copy was last ended to make room; 0: never
  std::function<core::large_work()> find_largest_work = {};  // called only when room is short; null: unknown
  std::vector<v1::Worker> delaying_workers = {};             // see core::find_delaying_workers
  std::optional<health_signs> health = {};                   // what the probes answer from
  bool has_lost_file = false;                                // the damage is a deleted or replaced file
  bool is_overwritten = false;                               // the damage is an overwritten database
  core::conversion_notice conversion = {};
};

/// What needs an operator, urgent notices first. `cluster` is empty for a standalone node.
std::vector<v1::OperatorNotice> operator_notices(const v1::StatusResponse& status,
                                                 const v1::ClusterStatusResponse& cluster, const notice_facts& facts);

}  // namespace hive
