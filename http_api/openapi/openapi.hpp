#pragma once

#include <string>

#include <nlohmann/json.hpp>

#include "wire/schema/operations.hpp"

namespace hive::gateway {

/// "GET /tasks/{task_id}": the HTTP route of an operation as people read it, who name one thing of a list.
std::string shown_route(const schema::operation& what);

/// The description of the API as OpenAPI 3.1, made from the schema; and of what is no operation of it.
nlohmann::ordered_json describe_api(const std::string& version);

}  // namespace hive::gateway
