#include "wire/schema/json_layout.hpp"

#include <algorithm>
#include <unordered_map>

namespace hive::schema {
namespace {

using google::protobuf::FieldDescriptor;

/// An empty text, an id or time that is not set, and a part that is not there tell nothing.
bool is_omitted_if_unset(const FieldDescriptor& field) {
  if (field.is_repeated()) return false;
  // Generated clients require it, also while only its template is known.
  if (field.full_name() == "hive.v1.OutputSpec.path") return false;
  // These two say where `max_attempts` has come from, and mean nothing in most retry policies.
  if (field.name() == "fallback_attempts" || field.name() == "has_default_attempts") return true;
  const auto type = field.cpp_type();
  const bool is_id = field.name() == "id" || field.name().ends_with("_id");
  return is_id || is_time(field) || field.containing_oneof() != nullptr || type == FieldDescriptor::CPPTYPE_STRING ||
         type == FieldDescriptor::CPPTYPE_MESSAGE || type == FieldDescriptor::CPPTYPE_ENUM;
}

bool is_plain_number(const FieldDescriptor& field) {
  const auto type = field.cpp_type();
  return (type == FieldDescriptor::CPPTYPE_UINT32 || type == FieldDescriptor::CPPTYPE_UINT64) &&
         id_kind_of(field) == id_kind::none && enum_of_number(field) == nullptr && enum_of_counts(field) == nullptr;
}

const FieldDescriptor* find_given_flag(const FieldDescriptor& field) {
  std::string flag = "has_" + json_name(field);
  if (constexpr std::string_view unit = "_ppm"; flag.ends_with(unit)) flag.resize(flag.size() - unit.size());
  return field.containing_type()->FindFieldByName(flag);
}

}  // namespace

const std::vector<field_layout>& layout_of(const google::protobuf::Descriptor& type) {
  thread_local std::unordered_map<const google::protobuf::Descriptor*, std::vector<field_layout>> known;
  if (const auto found = known.find(&type); found != known.end()) return found->second;
  std::vector<field_layout> fields;
  for (int i = 0; i < type.field_count(); ++i) {
    const FieldDescriptor& field = *type.field(i);
    if (is_hidden(field)) continue;
    const std::string name = json_name(field);
    fields.push_back({&field, field.type(), name, ",\"" + name + "\":", id_kind_of(field), is_time(field),
                      is_labels(field), is_plain_number(field), is_omitted_if_unset(field), find_given_flag(field)});
  }
  return known.emplace(&type, std::move(fields)).first->second;
}

const field_layout* find_field_layout(const std::vector<field_layout>& fields, std::string_view name) {
  const auto found = std::ranges::find(fields, name, &field_layout::name);
  return found == fields.end() ? nullptr : &*found;
}

}  // namespace hive::schema
