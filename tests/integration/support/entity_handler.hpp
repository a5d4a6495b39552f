#pragma once

#include <memory>

#include "client/session/worker_session.hpp"

namespace hive::test {

/// Starts a worker for the workflow "entity", which writes its journal by raw requests, because the C++ SDK has no
/// calls for requests and streams. A task takes up to five signals "add", and returns the list of their values, which
/// are integers. For each, a step emits the value twice, and the first try fails for a multiple of 3. A request gets
/// its own value as the reply, which is also published as "last". The options must have a connection.
std::shared_ptr<worker_session> start_entity_worker(const worker_options& options);

}  // namespace hive::test
