#pragma once

#include <string>

#include "wire/schema/json_fields.hpp"

namespace hive::hivectl {

/// The value of an enum by its word, as JSON has it; 0 for "".
template <class Enum>
Enum parse_word(const std::string& word, const google::protobuf::EnumDescriptor& known) {
  for (int i = 0; i < known.value_count(); ++i) {
    if (schema::enum_word(*known.value(i)) == word) return static_cast<Enum>(known.value(i)->number());
  }
  return static_cast<Enum>(0);
}

}  // namespace hive::hivectl
