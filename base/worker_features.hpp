#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "hive/v1/worker.pb.h"

/// What only some workers implement. A worker lists its features when it registers, and gets no task that needs
/// another one. The names are part of the protocol, and never change.
namespace hive {

namespace worker_feature {
/// A process task that lists this ends only when the processes that it has left in the background have ended.
inline constexpr std::string_view background_wait = "background_wait";
/// The worker takes fingerprints of external inputs, and checks them after a cached command.
inline constexpr std::string_view external_inputs = "external_inputs";
inline constexpr std::string_view folder_parts = "folder_parts";
/// The worker lists external folders, and gives commands private copies of external files and unusable values in their
/// withheld variables. A hive-worker of 1.4.0 does so only for a task that lists this.
inline constexpr std::string_view guarded_inputs = "guarded_inputs";
/// A process task that lists this runs in a folder of its own, and fails if it reads an incomplete input.
inline constexpr std::string_view guarded_steps = "guarded_steps";
inline constexpr std::string_view output_globs = "output_globs";
/// No task needs this by itself. A memory request gets a warning if its workers lack it.
inline constexpr std::string_view memory_limits = "memory_limits";
/// No task needs this. The worker checks the paths in a cached function's `checked_inputs` after the run.
inline constexpr std::string_view path_checks = "path_checks";
/// No task needs this. The node gives no MIG slice of such a worker to a task that asks for several GPUs.
inline constexpr std::string_view lone_mig_slices = "lone_mig_slices";
/// No task needs this. Only the worker's `workflows` read signals, so a signal to its other types gets a warning.
inline constexpr std::string_view declared_workflows = "declared_workflows";
/// No task needs this. A signal or move that can have no effect on a task of the worker's types is refused.
inline constexpr std::string_view strict_calls = "strict_calls";
}  // namespace worker_feature

/// The most entries in a task's `worker_features`.
inline constexpr std::uint32_t task_features_max = 16;

/// The features that a worker needs to run the task, sorted: those that the spec lists, and those that follow from its
/// other fields. They are stored in signatures, so a field of a released rules level must never begin to need one.
std::vector<std::string> needed_worker_features(const v1::TaskSpec& spec);

/// All features of this release, except lone_mig_slices, which depends on the machine.
std::vector<std::string> known_worker_features();

bool has_worker_feature(const v1::WorkerSpec& worker, std::string_view name);

/// The feature as something that a worker may lack, for people.
std::string describe_worker_feature(const std::string& name);

}  // namespace hive
