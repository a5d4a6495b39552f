#pragma once

#include "base/packed_plan.hpp"
#include "base/result.hpp"
#include "hive/v1/definition.pb.h"

namespace hive::plan_files {

/// Reads a plan file that a client has sent, with the errors of read_plan(). Never touches the disk. Bounds its time
/// and memory: the files together may expand to 2,000,000 values and 64 MiB.
result<packed_plan> read_submitted_file(const v1::PlanFile& file);

}  // namespace hive::plan_files
