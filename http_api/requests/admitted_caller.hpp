#pragma once

#include <cstdint>
#include <string>

#include "hive/v1/access.pb.h"
#include "wire/gate/access/identity.hpp"

namespace hive::gateway {

/// The query parameter for a task token. An EventSource cannot set headers.
inline constexpr const char* task_token_parameter = "access_token";

/// Who has sent a request, and by which credentials.
struct admitted_caller : gate::identity {
  std::string secret_hash;           // of its API token, if it has one
  std::int64_t expires_unix_ms = 0;  // of its API token, JWT or certificate; 0: never
  bool has_task_token = false;       // it may only follow the task in the request's path
};

/// The `caller` for a request on this caller's behalf, without claims. Empty unless it has a scope.
v1::Caller scoped_caller(const gate::identity& who);

}  // namespace hive::gateway
