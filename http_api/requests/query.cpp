#include "http_api/requests/query.hpp"

#include <algorithm>
#include <cctype>

#include <google/protobuf/descriptor.h>
#include <nlohmann/json.hpp>

#include "base/nearest_name.hpp"
#include "base/percent_decoding.hpp"
#include "base/text.hpp"
#include "base/utf8.hpp"
#include "wire/schema/json_fields.hpp"
#include "wire/schema/json_reader.hpp"
#include "wire/schema/message_json.hpp"

namespace hive::gateway {
namespace {

using google::protobuf::FieldDescriptor;
using google::protobuf::Message;
using json = nlohmann::ordered_json;

constexpr std::size_t fields_max = 1'000;

/// The field of that name, or the list whose one item the name says.
const FieldDescriptor* find_field(const google::protobuf::Descriptor& descriptor, const std::string& name) {
  const auto* const field = schema::find_json_field(descriptor, name);
  if (field != nullptr) return field;
  const auto* const list = schema::find_json_field(descriptor, name + "s");
  return list != nullptr && list->is_repeated() ? list : nullptr;
}

bool is_number(const FieldDescriptor& field) {
  return field.cpp_type() != FieldDescriptor::CPPTYPE_STRING && field.cpp_type() != FieldDescriptor::CPPTYPE_ENUM &&
         field.cpp_type() != FieldDescriptor::CPPTYPE_BOOL;
}

/// What the same field would be in JSON.
json value_of(const FieldDescriptor& field, const std::string& text) {
  const bool has_digits = !text.empty() && text.size() < 20 &&
                          std::all_of(text.begin(), text.end(), [](unsigned char one) { return std::isdigit(one); });
  if (is_number(field) && has_digits) return std::stoull(text);
  if (field.cpp_type() == FieldDescriptor::CPPTYPE_BOOL && (text == "true" || text.empty())) return true;
  if (field.cpp_type() == FieldDescriptor::CPPTYPE_BOOL && text == "false") return false;
  return text;
}

void add_to_list(json& list, const FieldDescriptor& field, const std::string& text) {
  if (list.is_null()) list = json::array();
  for (const std::string_view item : split(text, ',')) {
    // What people call pending is one of three states.
    if (item == "pending" && field.cpp_type() == FieldDescriptor::CPPTYPE_ENUM)
      list.insert(list.end(), {"scheduled", "blocked", "queued"});
    else
      list.push_back(value_of(field, std::string{item}));
  }
}

result<void> add_label(json& labels, const std::string& name, const std::string& text) {
  const auto equals = text.find('=');
  if (equals == std::string::npos || equals == 0)
    return error{errc::invalid_argument, "must be KEY=VALUE, got '" + text + "'", name};
  if (labels.is_null()) labels = json::object();
  labels[text.substr(0, equals)] = text.substr(equals + 1);
  return {};
}

/// Adds the field to the object that `descriptor` is read from; false if there is none of that name.
result<bool> add_field(json& object, const google::protobuf::Descriptor& descriptor, const std::string& name,
                       const std::string& text) {
  if (const auto* const field = find_field(descriptor, name); field != nullptr) {
    json& value = object[schema::json_name(*field)];
    if (field->is_repeated() && field->cpp_type() == FieldDescriptor::CPPTYPE_MESSAGE) {
      auto added = add_label(value, name, text);
      return added ? result<bool>(true) : added.failure();
    }
    if (field->is_repeated())
      add_to_list(value, *field, text);
    else
      value = value_of(*field, text);
    return true;
  }
  for (int i = 0; i < descriptor.field_count(); ++i) {
    const auto& part = *descriptor.field(i);
    if (part.is_repeated() || part.cpp_type() != FieldDescriptor::CPPTYPE_MESSAGE) continue;
    if (!schema::is_hidden(part) && find_field(*part.message_type(), name) != nullptr)
      return add_field(object[part.name()], *part.message_type(), name, text);
  }
  return false;
}

error unknown_field(const google::protobuf::Descriptor& descriptor, const std::string& name) {
  std::vector<std::string> names;
  for (int i = 0; i < descriptor.field_count(); ++i) {
    if (!schema::is_hidden(*descriptor.field(i))) names.push_back(schema::json_name(*descriptor.field(i)));
  }
  return {errc::invalid_argument, "unknown field" + did_you_mean(name, names), name};
}

}  // namespace

result<std::string> decode_url(std::string_view text, bool is_query) {
  std::string spaced{text};
  if (is_query) std::ranges::replace(spaced, '+', ' ');
  auto decoded = percent_decoded(spaced);
  if (!decoded) return error{errc::invalid_argument, "a percent sign must be followed by two hexadecimal digits", {}};
  return *std::move(decoded);
}

result<query_fields> parse_query(std::string_view text) {
  query_fields fields;
  for (std::size_t begin = 0; begin < text.size();) {
    const auto end = std::min(text.find('&', begin), text.size());
    const auto part = text.substr(begin, end - begin);
    begin = end + 1;
    if (part.empty()) continue;
    const auto equals = std::min(part.find('='), part.size());
    const auto name = decode_url(part.substr(0, equals), true);
    const auto value = decode_url(equals < part.size() ? part.substr(equals + 1) : std::string_view{}, true);
    if (!name) return name.failure();
    if (!value) return value.failure();
    if (fields.size() >= fields_max)
      return error{errc::invalid_argument, "the query has more than " + std::to_string(fields_max) + " parameters", {}};
    fields.emplace_back(*name, *value);
  }
  return fields;
}

std::string take_field(query_fields& fields, std::string_view name) {
  std::string value;
  std::erase_if(fields, [&](auto& one) {
    if (one.first != name) return false;
    value = std::move(one.second);
    return true;
  });
  return value;
}

result<void> set_fields(const query_fields& fields, Message& message) {
  if (fields.empty()) return {};
  json object = json::object();
  for (const auto& [name, text] : fields) {
    const auto added = add_field(object, *message.GetDescriptor(), name, text);
    if (!added) return added.failure();
    if (!*added) return unknown_field(*message.GetDescriptor(), name);
    if (!is_utf8(text)) return error{errc::invalid_argument, "must be UTF-8 text", name};
  }
  return schema::read_json(schema::json_text(object), message);
}

}  // namespace hive::gateway
