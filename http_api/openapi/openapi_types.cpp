#include "http_api/openapi/openapi_types.hpp"

#include <algorithm>
#include <cstdint>
#include <limits>
#include <string_view>
#include <utility>

#include <google/protobuf/message.h>

#include "base/ids.hpp"
#include "hive/v1/common.pb.h"
#include "http_api/openapi/comments.hpp"
#include "http_api/openapi/field_rules.hpp"
#include "wire/schema/json_fields.hpp"
#include "wire/schema/message_json.hpp"

namespace hive::gateway {
namespace {

using google::protobuf::Descriptor;
using google::protobuf::EnumDescriptor;
using google::protobuf::FieldDescriptor;
using json = nlohmann::ordered_json;

json reference(const std::string& name) { return {{"$ref", "#/components/schemas/" + name}}; }

template <class Number>
json whole_number(const char* format) {
  return {{"type", "integer"},
          {"format", format},
          {"minimum", std::numeric_limits<Number>::min()},
          {"maximum", std::numeric_limits<Number>::max()}};
}

/// The format alone gives the range of a 64-bit number, because many tools read bounds as doubles.
json number_of(const FieldDescriptor& one) {
  switch (one.cpp_type()) {
    case FieldDescriptor::CPPTYPE_INT32:
      return whole_number<std::int32_t>("int32");
    case FieldDescriptor::CPPTYPE_UINT32:
      return whole_number<std::uint32_t>("uint32");
    case FieldDescriptor::CPPTYPE_UINT64:
      return {{"type", "integer"}, {"format", "uint64"}, {"minimum", 0}};
    default:
      return {{"type", "integer"}, {"format", "int64"}};
  }
}

const google::protobuf::Message& empty_message(const Descriptor& type) {
  return *google::protobuf::MessageFactory::generated_factory()->GetPrototype(&type);
}

/// Bytes have no JSON type, because their form depends on their content.
json bytes_of(const FieldDescriptor& one) {
  const Descriptor& owner = *one.containing_type();
  if (one.name() == "error_fields" || (one.name() == "arguments" && owner.name() == "JournalEntry"))
    return json::object();
  const bool has_content_type =
      owner.FindFieldByName("content_type") != nullptr || owner.FindFieldByName("result_content_type") != nullptr;
  if (has_content_type)
    return {{"description", R"(Any JSON value; with a content type other than JSON, a string or {"base64": "..."}.)"}};
  if (schema::content_type_of(empty_message(owner), one)) return json::object();
  return {{"description", R"(Bytes that are not UTF-8 are written as {"base64": "..."}.)"}};
}

/// The comment of a field may start with a marker.
json with_comment(json property, const std::string& comment) {
  if (comment.starts_with("Internal.")) property["x-internal"] = true;
  if (comment.starts_with("Output only.")) property["readOnly"] = true;
  return described(std::move(property), comment);
}

/// Adds the field's `bounds` option. python/tests/test_api_schemas.py checks that the node enforces each one.
json with_bounds(json property, const FieldDescriptor& one) {
  if (!one.options().HasExtension(v1::bounds)) return property;
  constexpr std::int64_t day_ms = 86'400'000;
  const v1::FieldBounds& bounds = one.options().GetExtension(v1::bounds);
  const std::int64_t most = bounds.max_days() != 0 ? bounds.max_days() * day_ms : bounds.max();
  const std::string type = property.at("type");
  if (type == "integer") {
    property["minimum"] = bounds.min();
    property["maximum"] = most;
    return property;
  }
  const std::string measure = type == "string" ? "Length" : type == "array" ? "Items" : "Properties";
  if (bounds.min() > 0) property["min" + measure] = bounds.min();
  property["max" + measure] = most;
  return property;
}

/// The fields that every response has: those that JSON writes even for an empty message, and those that are never
/// empty. Internal fields promise nothing.
json returned_fields(const Descriptor& type, const std::string& name, const json& properties) {
  json fields = required_in_requests(name);
  for (const auto& field : never_empty_in_responses(name)) fields.push_back(field);
  const json empty = schema::to_json(empty_message(type));
  json returned = json::array();
  for (const auto& property : properties.items()) {
    const bool is_listed = std::find(fields.begin(), fields.end(), json(property.key())) != fields.end();
    if ((is_listed || empty.contains(property.key())) && !property.value().contains("x-internal"))
      returned.push_back(property.key());
  }
  return returned;
}

}  // namespace

json type_describer::add(const std::string& name, const std::string& description, json schema) {
  if (json example = example_of(name); !example.is_null()) schema["examples"].push_back(std::move(example));
  schemas[name] = described(std::move(schema), description);
  return reference(name);
}

json type_describer::message(const Descriptor& type) {
  if (const auto known = names_.find(&type); known != names_.end()) return reference(known->second);
  std::string name = type.name();
  // Nested messages of different owners may share a name.
  if (!taken_names_.insert(name).second && type.containing_type() != nullptr)
    name.insert(0, type.containing_type()->name());
  names_[&type] = name;
  json properties = json::object();
  for (int i = 0; i < type.field_count(); ++i) {
    const auto& one = *type.field(i);
    if (schema::is_hidden(one)) continue;
    properties[schema::json_name(one)] = with_bounds(with_comment(field(one), comment_of(one)), one);
  }
  json returned = returned_fields(type, name, properties);
  json made = describe_object(std::move(properties));
  made["required"] = required_in_requests(name);
  made[always_returned] = std::move(returned);
  return add(name, comment_of(type), std::move(made));
}

json type_describer::words(const EnumDescriptor& type) {
  const std::string name = (type.containing_type() == nullptr ? "" : type.containing_type()->name()) + type.name();
  if (schemas.contains(name)) return reference(name);
  json made{{"type", "string"}};
  std::string description = comment_of(type) + "\n";
  for (int i = 0; i < type.value_count(); ++i) {
    const std::string word = schema::enum_word(*type.value(i));
    if (word == "unspecified") continue;
    const std::string comment = comment_of(*type.value(i));
    made["enum"].push_back(word);
    made["x-enum-descriptions"].push_back(comment);
    description.append("\n- `").append(word).append("`: ").append(comment);
  }
  return add(name, description, std::move(made));
}

json& type_describer::property(const FieldDescriptor& one) {
  message(*one.containing_type());
  return schemas.at(names_.at(one.containing_type())).at("properties").at(schema::json_name(one));
}

json type_describer::field(const FieldDescriptor& one) {
  if (schema::is_labels(one)) return {{"type", "object"}, {"additionalProperties", {{"type", "string"}}}};
  if (schema::enum_of_counts(one) != nullptr) return {{"type", "object"}, {"additionalProperties", number_of(one)}};
  return one.is_repeated() ? json{{"type", "array"}, {"items", single(one)}} : single(one);
}

json type_describer::single(const FieldDescriptor& one) {
  switch (one.cpp_type()) {
    case FieldDescriptor::CPPTYPE_MESSAGE:
      return message(*one.message_type());
    case FieldDescriptor::CPPTYPE_ENUM:
      return words(*one.enum_type());
    case FieldDescriptor::CPPTYPE_BOOL:
      return {{"type", "boolean"}};
    case FieldDescriptor::CPPTYPE_DOUBLE:
      return {{"type", "number"}, {"format", "double"}};
    case FieldDescriptor::CPPTYPE_STRING:
      if (one.type() == FieldDescriptor::TYPE_BYTES) return bytes_of(one);
      return {{"type", "string"}};
    default:
      break;
  }
  if (schema::is_time_bound(one))
    return {{"type", "string"}, {"description", "Give a time (2026-11-22T16:39:07Z) or an age (1h)."}};
  if (schema::is_time(one)) return {{"type", "string"}, {"format", "date-time"}};
  if (const auto kind = schema::id_kind_of(one); kind != schema::id_kind::none) {
    const std::string example = kind == schema::id_kind::task ? to_string(task_id{1}) : to_string(worker_id{1});
    return {{"type", "string"}, {"examples", json::array({example})}};
  }
  const auto* const numbered = schema::enum_of_number(one);
  return numbered == nullptr ? number_of(one) : words(*numbered);
}

json described(json schema, const std::string& description) {
  if (description.empty()) return schema;
  const std::string own = schema.value("description", "");
  schema["description"] = own.empty() ? description : description + " " + own;
  return schema;
}

json describe_parameter(const std::string& name, const char* where, json schema, const std::string& description) {
  schema = described(std::move(schema), description);
  json made{{"name", name},
            {"in", where},
            {"required", std::string_view(where) == "path"},
            {"description", schema.value("description", "")}};
  schema.erase("description");
  made["schema"] = std::move(schema);
  return made;
}

json describe_content(json schema, const char* type) { return {{type, {{"schema", std::move(schema)}}}}; }

json describe_answers(unsigned status, json content) {
  return {{std::to_string(status), {{"description", "Success"}, {"content", std::move(content)}}},
          {"default",
           {{"description", "An error, as problem details (RFC 9457)"},
            {"content", describe_content(reference("Problem"), "application/problem+json")}}}};
}

json describe_object(json properties) {
  return {{"type", "object"}, {"additionalProperties", false}, {"properties", std::move(properties)}};
}

}  // namespace hive::gateway
