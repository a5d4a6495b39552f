#pragma once

#include <string>
#include <vector>

#include <CLI/CLI.hpp>

#include "apps/hivectl/files/local_files.hpp"
#include "base/packed_plan.hpp"
#include "base/result.hpp"
#include "client/client.hpp"
#include "hive/v1/limit.pb.h"
#include "hive/v1/schedule.pb.h"

namespace hive::hivectl {

/// The format of a plan file.
struct source_options {
  std::string from = "hive";
  double time_scale = 1.0;
  bool is_partial = false;
};

/// Adds --from, --partial and --time-scale.
void add_source_options(CLI::App& command, source_options& options);

struct plan_source {
  packed_plan plan;
  std::vector<v1::Limit> locks;  // limits that stand for Argo's locks
};

/// Reads a plan file, and prints what an import has changed or left out. `schedule` gets the times of a CronWorkflow.
/// `files` gets the local files that the plan names.
result<plan_source> read_plan_source(const std::string& path, const source_options& options, local_files& files,
                                     v1::ScheduleSpec* schedule = nullptr);

/// Prints the likely mistakes of a plan that is about to be submitted.
/// Returns the lines that it has printed.
std::vector<std::string> print_plan_warnings(const packed_plan& plan, const source_options& options);

/// A limit that is not set restricts nothing. So this sets the limit for mutexes, and fails if a semaphore has no
/// limit.
result<void> provide_locks(client& connection, const std::vector<v1::Limit>& locks);

}  // namespace hive::hivectl
