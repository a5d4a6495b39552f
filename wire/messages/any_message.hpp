#pragma once

#include <memory>

#include <google/protobuf/message.h>
#include <caf/message.hpp>

namespace hive {

// For whoever handles messages of whatever wire type by their description.

/// As CAF sends it. Must be of a wire type (wire/messages/message_types.hpp).
caf::message pack_message(const google::protobuf::Message& message);
/// The same without a copy.
caf::message pack_message(std::unique_ptr<google::protobuf::Message> message);

/// The message inside `content`; nullptr if that is not exactly one message of a wire type.
const google::protobuf::Message* view_message(const caf::message& content);
/// The same for changing it. Copies it only if `content` is shared. Must be such a message.
google::protobuf::Message& edit_message(caf::message& content);
/// nullptr if `content` is not exactly one message of a wire type. Copies it only if `content` is shared.
std::unique_ptr<google::protobuf::Message> unpack_message(caf::message content);

}  // namespace hive
