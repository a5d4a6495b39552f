#include "http_api/openapi/portable_document.hpp"

#include <catch2/catch.hpp>
#include <set>
#include <string>

#include "http_api/openapi/openapi.hpp"

using namespace hive;
using json = nlohmann::ordered_json;

TEST_CASE("the portable OpenAPI document keeps every route, schema and field") {
  const json main = gateway::describe_api("1.2.3");
  const json portable = gateway::portable_document(main);
  for (const auto& [path, methods] : main["paths"].items()) {
    for (const auto& [method, operation] : methods.items()) {
      CHECK(portable.at("paths").at(path).at(method).at("operationId") == operation.at("operationId"));
    }
  }
  const auto& schemas = portable["components"]["schemas"];
  for (const auto& [name, schema] : main["components"]["schemas"].items()) {
    const json fields = schema.value("properties", json::object());
    REQUIRE(schemas.contains(name));
    for (const auto& field : fields.items()) CHECK(schemas[name]["properties"].contains(field.key()));
  }
  CHECK(schemas["NewTask"]["properties"] == schemas["TaskSpec"]["properties"]);
  CHECK(schemas["NewTask"]["required"] == json::array({"type"}));
  CHECK(schemas["CreateTasksOutcome"]["properties"].contains("task_id"));
  CHECK(schemas["CreateTasksOutcome"]["properties"].contains("items"));
}

TEST_CASE("the portable OpenAPI document has nothing that Java and Python generators mistranslate") {
  const json portable = gateway::portable_document(gateway::describe_api("1.2.3"));
  CHECK(portable["info"]["license"]["identifier"] == "Apache-2.0");
  const std::string text = portable.dump();
  for (const char* part : {R"("uint32")", R"("uint64")", R"("allOf")", R"("additionalProperties":false)", R"("*/*")"}) {
    INFO(part);
    CHECK(text.find(part) == std::string::npos);
  }
  const auto& schemas = portable["components"]["schemas"];
  CHECK(schemas["ResourceUsage"]["properties"]["peak_memory_bytes"]["format"] == "int64");
  CHECK(schemas["PlanSpec"]["properties"]["content_hash"]["type"] == "number");

  for (const auto& methods : portable["paths"]) {
    for (const auto& operation : methods) {
      std::set<json> successes;
      for (const auto& [status, response] : operation["responses"].items()) {
        if (!status.starts_with('2') || !response.contains("content")) continue;
        CHECK(response["content"].size() == 1);
        successes.insert(response["content"]);
      }
      INFO(operation["operationId"]);
      CHECK(successes.size() <= 1);
    }
  }
}
