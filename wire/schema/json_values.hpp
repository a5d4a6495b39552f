#pragma once

#include <optional>
#include <string>
#include <string_view>

#include <google/protobuf/descriptor.h>
#include <google/protobuf/message.h>
#include <nlohmann/json.hpp>

#include "base/result.hpp"

// Converts single JSON values to fields, for json_reader.cpp. Errors have no field; the reader adds the path.
namespace hive::schema {

/// Sets a field that is not of type bytes, or adds an item to it. An object or list as `value` is refused.
result<void> set_scalar(nlohmann::ordered_json value, google::protobuf::Message& message,
                        const google::protobuf::FieldDescriptor& field);

/// The bytes that the valid JSON `value` stands for. JSON content may be any value; other content is a string or
/// {"base64": "..."}.
result<std::string> read_bytes(std::string_view value, const std::optional<std::string>& content_type);

/// "must be a list, got 5".
error wrong_type(std::string_view wanted, const nlohmann::ordered_json& value);
/// Suggests the nearest name.
error unknown_field(const google::protobuf::Descriptor& type, std::string_view name);
/// A key shortened for an error.
std::string shown_key(std::string_view key);

}  // namespace hive::schema
