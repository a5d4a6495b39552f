#pragma once

#include <nlohmann/json.hpp>

namespace hive::gateway {

/// Restates the OpenAPI document in the subset that openapi-generator and openapi-python-client translate correctly.
/// It describes the same API less exactly. The main document cannot take these changes, because they would change the
/// types in clients that were generated from it.
nlohmann::ordered_json portable_document(nlohmann::ordered_json document);

}  // namespace hive::gateway
