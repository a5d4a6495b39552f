#pragma once

#include <string>

namespace hive::apps {

/// HIVE_WORKER_NAME, or HOST-PID. In a PID namespace of its own, such as a container's, a random suffix follows:
/// containers on the host's network share the host name, and each has its own process 1.
std::string default_worker_name();

}  // namespace hive::apps
