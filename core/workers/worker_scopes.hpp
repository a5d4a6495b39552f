#pragma once

#include <optional>

#include "base/result.hpp"
#include "hive/v1/access.pb.h"
#include "hive/v1/worker.pb.h"

/// Internal to core: registering a worker for a caller with a scope.
namespace hive::core {

/// What the worker offers within the scope. permission_denied if none of its types, or none of its queues, is left.
result<v1::WorkerSpec> spec_within_scope(const v1::WorkerSpec& offered, const v1::TaskScope& scope);

/// permission_denied if registering `spec` under the name of `known` would displace somebody else's worker.
std::optional<error> check_worker_name(const v1::Caller& caller, const v1::WorkerSpec& spec, const v1::Worker& known);

}  // namespace hive::core
