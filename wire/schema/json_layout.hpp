#pragma once

#include <string>
#include <string_view>
#include <vector>

#include <google/protobuf/descriptor.h>

#include "wire/schema/json_fields.hpp"

namespace hive::schema {

/// What the rules of json_fields.hpp say about a field. They compare names, which is too slow for every value.
struct field_layout {
  const google::protobuf::FieldDescriptor* field = nullptr;
  google::protobuf::FieldDescriptor::Type type{};
  std::string name;      // in JSON
  std::string key_text;  // ,"name":
  id_kind id = id_kind::none;
  bool is_time = false;
  bool is_labels = false;
  bool is_plain_number = false;  // an unsigned number, or a list of them, that stands for nothing else
  bool is_omitted_if_unset = false;
  /// The field that says whether this one is given, as `has_progress` does for `progress_ppm`. Mostly null.
  const google::protobuf::FieldDescriptor* given_flag = nullptr;
};

/// The fields of a generated message type that are not hidden, in order. The result belongs to the calling thread.
const std::vector<field_layout>& layout_of(const google::protobuf::Descriptor& type);

/// Null if no field has this JSON name, or if it is hidden.
const field_layout* find_field_layout(const std::vector<field_layout>& fields, std::string_view name);

}  // namespace hive::schema
