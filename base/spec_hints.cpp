#include "base/spec_hints.hpp"

#include <set>
#include <string>
#include <vector>

#include <google/protobuf/descriptor.h>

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

// NOLINTBEGIN(misc-no-recursion): the parsers bound the depth of a message
void for_each_task_spec(google::protobuf::Message& message, const std::function<void(v1::TaskSpec&)>& visit) {
  if (auto* const spec = dynamic_cast<v1::TaskSpec*>(&message)) return visit(*spec);
  const auto& reflection = *message.GetReflection();
  for (const auto* const field : message_fields_of(message)) {
    if (!field->is_repeated()) for_each_task_spec(*reflection.MutableMessage(&message, field), visit);
    for (int i = 0; field->is_repeated() && i < reflection.FieldSize(message, field); ++i)
      for_each_task_spec(*reflection.MutableRepeatedMessage(&message, field, i), visit);
  }
}

bool any_task_spec(const google::protobuf::Message& message, const std::function<bool(const v1::TaskSpec&)>& fits) {
  if (const auto* const spec = dynamic_cast<const v1::TaskSpec*>(&message)) return fits(*spec);
  const auto& reflection = *message.GetReflection();
  for (const auto* const field : message_fields_of(message)) {
    if (!field->is_repeated() && any_task_spec(reflection.GetMessage(message, field), fits)) return true;
    for (int i = 0; field->is_repeated() && i < reflection.FieldSize(message, field); ++i) {
      if (any_task_spec(reflection.GetRepeatedMessage(message, field, i), fits)) return true;
    }
  }
  return false;
}
// NOLINTEND(misc-no-recursion)

bool has_spec_hints(const v1::TaskSpec& spec) {
  return !spec.context_labels().empty() || spec.keeps_merged_key() || spec.retry().fallback_attempts() != 0;
}

void clear_spec_hints(v1::TaskSpec& spec) {
  spec.clear_context_labels();
  spec.clear_keeps_merged_key();
  if (spec.retry().fallback_attempts() == 0) return;
  spec.mutable_retry()->clear_fallback_attempts();
  if (spec.retry().ByteSizeLong() == 0) spec.clear_retry();
}

void merge_context_labels(v1::TaskSpec& spec) {
  std::set<std::string> keys;
  for (const v1::Label& label : spec.labels()) keys.insert(label.key());
  for (const v1::Label& label : spec.context_labels()) {
    if (!keys.contains(label.key())) *spec.add_labels() = label;
  }
  spec.clear_context_labels();
}

void clear_attempts_mark(v1::TaskSpec& spec) {
  if (spec.has_retry()) spec.mutable_retry()->clear_has_default_attempts();
}

}  // namespace hive
