#include "http_api/openapi/openapi_types.hpp"

#include <limits>
#include <string_view>
#include <utility>

#include "wire/schema/json_fields.hpp"

namespace hive::gateway {
namespace {

using google::protobuf::Descriptor;
using google::protobuf::EnumDescriptor;
using google::protobuf::FieldDescriptor;
using json = nlohmann::ordered_json;

json reference(const std::string& name) { return {{"$ref", "#/components/schemas/" + name}}; }

json words_of(const EnumDescriptor& words) {
  json list = json::array();
  for (int i = 0; i < words.value_count(); ++i) {
    const std::string word = schema::enum_word(*words.value(i));
    if (word != "unspecified") list.push_back(word);
  }
  return {{"type", "string"}, {"enum", std::move(list)}};
}

template <class Number>
json whole_number() {
  return {{"type", "integer"},
          {"minimum", std::numeric_limits<Number>::min()},
          {"maximum", std::numeric_limits<Number>::max()}};
}

json number_of(const FieldDescriptor& one) {
  switch (one.cpp_type()) {
    case FieldDescriptor::CPPTYPE_INT32:
      return whole_number<std::int32_t>();
    case FieldDescriptor::CPPTYPE_UINT32:
      return whole_number<std::uint32_t>();
    case FieldDescriptor::CPPTYPE_UINT64:
      return whole_number<std::uint64_t>();
    default:
      return whole_number<std::int64_t>();
  }
}

}  // namespace

json type_describer::message(const Descriptor& type) {
  if (seen_.insert(&type).second) {
    json properties = json::object();
    for (int i = 0; i < type.field_count(); ++i) {
      const auto& one = *type.field(i);
      if (!schema::is_hidden(one)) properties[schema::json_name(one)] = field(one);
    }
    schemas[type.name()] = describe_object(std::move(properties));
  }
  return reference(type.name());
}

json type_describer::field(const FieldDescriptor& one) {
  if (schema::is_labels(one)) return {{"type", "object"}, {"additionalProperties", {{"type", "string"}}}};
  if (schema::enum_of_counts(one) != nullptr)
    return {{"type", "object"}, {"additionalProperties", {{"type", "integer"}}}};
  return one.is_repeated() ? json{{"type", "array"}, {"items", single(one)}} : single(one);
}

json type_describer::single(const FieldDescriptor& one) {
  switch (one.cpp_type()) {
    case FieldDescriptor::CPPTYPE_MESSAGE:
      return message(*one.message_type());
    case FieldDescriptor::CPPTYPE_ENUM:
      return words_of(*one.enum_type());
    case FieldDescriptor::CPPTYPE_BOOL:
      return {{"type", "boolean"}};
    case FieldDescriptor::CPPTYPE_DOUBLE:
      return {{"type", "number"}};
    case FieldDescriptor::CPPTYPE_STRING:
      if (one.type() == FieldDescriptor::TYPE_BYTES)
        return {{"description", "JSON, text or {\"base64\": ...}, depending on the content type"}};
      return {{"type", "string"}};
    default:
      break;
  }
  if (schema::is_time_bound(one))
    return {{"type", "string"}, {"description", "A time (2026-11-22T16:39:07Z) or an age (1h)"}};
  if (schema::is_time(one)) return {{"type", "string"}, {"format", "date-time"}};
  if (schema::id_kind_of(one) != schema::id_kind::none) return {{"type", "string"}};
  const auto* const words = schema::enum_of_number(one);
  return words == nullptr ? number_of(one) : words_of(*words);
}

json describe_parameter(const std::string& name, const char* where, json schema, const std::string& description) {
  json made{
      {"name", name}, {"in", where}, {"required", std::string_view(where) == "path"}, {"schema", std::move(schema)}};
  if (!description.empty()) made["description"] = description;
  return made;
}

json describe_content(json schema, const char* type) { return {{type, {{"schema", std::move(schema)}}}}; }

json describe_answers(unsigned status, json content) {
  return {{std::to_string(status), {{"description", "done"}, {"content", std::move(content)}}},
          {"default",
           {{"description", "An error, as problem details (RFC 9457)"},
            {"content", describe_content(reference("Problem"), "application/problem+json")}}}};
}

json describe_object(json properties) {
  return {{"type", "object"}, {"additionalProperties", false}, {"properties", std::move(properties)}};
}

}  // namespace hive::gateway
