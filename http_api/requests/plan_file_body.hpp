#pragma once

#include "http_api/requests/api.hpp"

namespace hive::gateway {

/// If the operation takes a plan file and the body is one (its Content-Type names YAML), rewrites the call into the
/// usual JSON form. The query's `arguments` is then read as JSON.
result<void> wrap_plan_file(const schema::operation& what, api_call& call);

}  // namespace hive::gateway
