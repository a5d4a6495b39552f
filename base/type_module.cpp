#include "base/type_module.hpp"

#include <vector>

#include <google/protobuf/descriptor.h>

#include "base/spec_hints.hpp"
#include "hive/v1/task.pb.h"

namespace hive {
namespace {

/// The fields that are set, and that hold messages.
std::vector<const google::protobuf::FieldDescriptor*> message_fields_of(const google::protobuf::Message& message) {
  std::vector<const google::protobuf::FieldDescriptor*> fields;
  message.GetReflection()->ListFields(message, &fields);
  std::erase_if(fields, [](const auto* field) { return field->message_type() == nullptr; });
  return fields;
}

}  // namespace

// NOLINTNEXTLINE(misc-no-recursion): the parsers bound the depth of a message
bool has_type_modules(const google::protobuf::Message& message) {
  if (const auto* const spec = dynamic_cast<const v1::TaskSpec*>(&message))
    return !spec->type_module().empty() || !spec->cache().source_hash().empty();
  const auto& reflection = *message.GetReflection();
  for (const auto* const field : message_fields_of(message)) {
    if (!field->is_repeated() && has_type_modules(reflection.GetMessage(message, field))) return true;
    for (int i = 0; field->is_repeated() && i < reflection.FieldSize(message, field); ++i) {
      if (has_type_modules(reflection.GetRepeatedMessage(message, field, i))) return true;
    }
  }
  return false;
}

void clear_type_modules(google::protobuf::Message& message) {
  for_each_task_spec(message, [](v1::TaskSpec& spec) {
    if (spec.has_cache()) spec.mutable_cache()->clear_source_hash();
    spec.clear_type_module();
  });
}

}  // namespace hive
