#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "core/records/record_reader.hpp"
#include "hive/v1/worker.pb.h"

/// table::worker_version: version -> WorkerVersion, without its counts of workers and held tasks. A version has a row
/// while it is draining, or unfinished runs are pinned to it.
namespace hive::core {

/// While so many versions have unfinished runs, no other one can register or be moved to.
constexpr std::size_t used_versions_max = 100;
constexpr std::size_t draining_versions_max = 1000;

/// The version's row, or just its name if it has none.
inline v1::WorkerVersion read_version(const table_reader& tables, const std::string& version) {
  auto row =
      views::read_record<v1::WorkerVersion>(tables, table::worker_version, version).value_or(v1::WorkerVersion{});
  row.set_version(version);
  return row;
}

/// False for an empty version, and for one that a leader of an earlier release has stored without checking its length.
inline bool is_version_draining(const table_reader& tables, const std::string& version) {
  return !version.empty() && version.size() <= key::bytes_max && read_version(tables, version).is_draining();
}

}  // namespace hive::core
