#include "http_api/openapi/portable_document.hpp"

#include <algorithm>
#include <array>
#include <string>
#include <string_view>
#include <utility>

namespace hive::gateway {
namespace {

using json = nlohmann::ordered_json;

/// The fields whose values may need all 64 bits. Other unsigned fields hold counts, sizes and sequence numbers.
constexpr std::array<std::string_view, 3> full_width_fields{"content_hash", "incarnation", "max_firings"};

const json& target_of(const json& reference, const json& schemas) {
  const auto& path = reference.at("$ref").get_ref<const std::string&>();
  return schemas.at(path.substr(path.rfind('/') + 1));
}

/// openapi-python-client drops a schema that another extends with a lone allOf, and every route that uses it.
void flatten_extensions(json& schemas) {
  for (auto& schema : schemas) {
    if (!schema.contains("allOf") || schema["allOf"].size() != 1) continue;
    json flat = target_of(schema["allOf"][0], schemas);
    schema.erase("allOf");
    for (const auto& name : flat.value("required", json::array())) {
      auto& required = schema["required"];
      if (std::ranges::find(required, name) == required.end()) required.push_back(name);
    }
    flat.update(schema);
    schema = std::move(flat);
  }
}

/// A Java method has one return type, so a route with a response for one item and another for a batch gets one schema
/// with the fields of both.
void merge_successes(json& operation, json& schemas) {
  auto& responses = operation["responses"];
  const json::json_pointer body("/content/application~1json/schema");
  if (!responses.contains("200") || !responses.contains("201")) return;
  if (!responses["200"].contains(body) || responses["200"][body] == responses["201"][body]) return;

  const std::string name = operation["operationId"].get<std::string>() + "Outcome";
  json merged{{"type", "object"},
              {"description", "For a batch, `items` has the outcome of each. The other fields are for a single one."},
              {"properties", json::object()}};
  for (const char* status : {"201", "200"}) {
    auto& schema = responses[status][body];
    merged["properties"].update(target_of(schema, schemas).at("properties"));
    schema = {{"$ref", "#/components/schemas/" + name}};
  }
  schemas[name] = std::move(merged);
}

/// Both generators need `format: binary` to pass a body through as bytes.
void mark_raw_body(json& message) {
  if (!message.contains("content")) return;
  auto& content = message["content"];
  if (!content.contains("*/*") && !content.contains("application/octet-stream")) return;
  content = {{"application/octet-stream", {{"schema", {{"type", "string"}, {"format", "binary"}}}}}};
}

/// Both generators parse a response as JSON if it can be that, but openapi-python-client does not ask for it.
void keep_only_json(json& response, json& operation) {
  if (!response.contains("content")) return;
  auto& content = response["content"];
  if (content.size() == 1 || !content.contains("application/json")) return;
  content = {{"application/json", content["application/json"]}};
  operation.at("parameters")
      .push_back({{"name", "Accept"},
                  {"in", "header"},
                  {"description", "Leave this at its default."},
                  {"schema", {{"type", "string"}, {"default", "application/json"}}}});
}

/// Java has no unsigned integers, and openapi-generator reads a format that it does not know into 32 bits.
void widen_integer(json& schema, std::string_view field) {
  const auto format = schema.find("format");
  if (format == schema.end() || (*format != "uint32" && *format != "uint64")) return;
  if (std::ranges::find(full_width_fields, field) == full_width_fields.end()) {
    *format = "int64";
    return;
  }
  schema.erase("format");
  schema["type"] = "number";
}

void adapt_types(json& value, std::string_view key) {
  if (value.is_array()) {
    for (auto& element : value) adapt_types(element, key);
  }
  if (!value.is_object()) return;
  widen_integer(value, key);
  // A Java client would throw at a field that a later release adds to a response.
  if (value.value("additionalProperties", json()) == false) value["additionalProperties"] = true;
  for (const auto& [name, member] : value.items()) adapt_types(member, name);
}

}  // namespace

json portable_document(json document) {
  auto& schemas = document["components"]["schemas"];
  flatten_extensions(schemas);
  for (auto& methods : document["paths"]) {
    for (auto& operation : methods) {
      merge_successes(operation, schemas);
      if (operation.contains("requestBody")) mark_raw_body(operation["requestBody"]);
      for (auto& response : operation["responses"]) {
        mark_raw_body(response);
        keep_only_json(response, operation);
      }
    }
  }
  adapt_types(document, {});
  return document;
}

}  // namespace hive::gateway
