#pragma once

#include <cstdint>

#include "apps/hivectl/results/confined_folder.hpp"
#include "client/files.hpp"
#include "hive/v1/plan.pb.h"

namespace hive::hivectl {

/// Numbers of files, links and empty folders.
struct update_counts {
  std::uint64_t written = 0;
  std::uint64_t unchanged = 0;
  std::uint64_t removed = 0;
};

/// Makes the folder hold the named files of `outputs`, and nothing else that an earlier update wrote. If that would
/// replace or remove something that the user has made or changed, fails with already_exists and changes nothing.
/// Moves the earlier results that `outputs` lacks to a result_archive.
/// Downloads everything before the first change. The caller holds the folder's lock, and has checked the names.
result<update_counts> update_folder(const confined_folder& folder, const file_client& files, const v1::PlanSpec& plan,
                                    const v1::TaskResult& outputs);

}  // namespace hive::hivectl
