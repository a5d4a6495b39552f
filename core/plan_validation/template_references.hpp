#pragma once

#include <string>
#include <vector>

#include <google/protobuf/message.h>

namespace hive::core {

/// The names that the templates of a step or task refer to, such as {"params", "size"}. Searches all fields, so that
/// none that can hold a template is missed. Fields of bytes hold JSON.
std::vector<std::vector<std::string>> template_references(const google::protobuf::Message& message);

}  // namespace hive::core
