#pragma once

#include <chrono>

#include "actors/context/service_context.hpp"
#include "base/result.hpp"
#include "hive/v1/api.pb.h"
#include "hive/v1/command.pb.h"

/// The request and the response of a worker's registration.
namespace hive {

/// Checks the request, and puts its spec into the stored form. May read the store.
result<void> prepare_registration(const service_context& context, v1::RegisterWorkerRequest& request);

/// How long the worker may be silent: what it asked for, but at least two heartbeat intervals; else the node's setting.
std::chrono::milliseconds grace_of(const service_context& context, const v1::WorkerSpec& spec);

v1::RegisterWorkerResponse describe_registration(const service_context& context, v1::Outcome&& outcome);

}  // namespace hive
