#pragma once

#include <string>

#include <nlohmann/json.hpp>

// What the OpenAPI document says beyond the .proto files. Schemas and fields have their JSON names here.
namespace hive::gateway {

/// Moves the bounds that a response can exceed to `x-bounds-in-requests`. Query parameters keep their own copies.
void confine_bounds_to_requests(nlohmann::ordered_json& schemas);

/// The fields without which the node refuses a request, as a JSON list.
nlohmann::ordered_json required_in_requests(const std::string& name);

/// The fields that every response sets, among those that JSON leaves out when they are empty.
nlohmann::ordered_json never_empty_in_responses(const std::string& name);

/// A valid request body for the schema `name`; null if there is no example.
nlohmann::ordered_json example_of(const std::string& name);

}  // namespace hive::gateway
