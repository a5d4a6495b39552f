#pragma once

#include <vector>

#include <google/protobuf/descriptor.h>
#include <google/protobuf/message.h>

namespace hive {

/// Calls `visit` for each outermost message of the type `Part` within `message`. Uses reflection, so it is slow.
template <class Part, class Visit>
// NOLINTNEXTLINE(misc-no-recursion): the parsers bound the depth of a message
void for_each_part(google::protobuf::Message& message, const Visit& visit) {
  if (auto* const part = dynamic_cast<Part*>(&message)) return visit(*part);
  const auto& reflection = *message.GetReflection();
  std::vector<const google::protobuf::FieldDescriptor*> fields;
  reflection.ListFields(message, &fields);
  for (const auto* const field : fields) {
    if (field->message_type() == nullptr) continue;
    if (!field->is_repeated()) for_each_part<Part>(*reflection.MutableMessage(&message, field), visit);
    for (int i = 0; field->is_repeated() && i < reflection.FieldSize(message, field); ++i)
      for_each_part<Part>(*reflection.MutableRepeatedMessage(&message, field, i), visit);
  }
}

}  // namespace hive
