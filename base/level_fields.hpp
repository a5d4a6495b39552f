#pragma once

#include <string>

#include <google/protobuf/message.h>

namespace hive {

/// The name of a field, at any depth of a request or command, that is set although a node of release 1.1.0 would
/// ignore it. Empty if there is none. Reads the whole message, so call it only when such a node may be involved.
std::string find_level_21_field(const google::protobuf::Message& message);
/// The same for release 1.2.0. It leaves out the fields that are safe to ignore, and those of journals.
std::string find_level_22_field(const google::protobuf::Message& message);

}  // namespace hive
