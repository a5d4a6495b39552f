#pragma once

#include <typeindex>
#include <unordered_map>

#include <google/protobuf/message.h>
#include <caf/fwd.hpp>

#include "base/errc.hpp"
#include "hive/v1/replication.pb.h"
#include "wire/messages/interfaces.hpp"

namespace hive {

/// An empty instance of every protobuf message that travels between processes, by its C++ type: the requests and
/// responses of all services of the schema, and the messages that a node pushes. A type that is missing here is not
/// delivered (CAF prints to stderr and reports success), so the tests round-trip each of them.
const std::unordered_map<std::type_index, const google::protobuf::Message*>& wire_types();

/// Registers every wire type under its protobuf name ("hive.v1.HelloRequest"), node_directory and the error
/// category. Names go over the wire: never rename one.
void add_message_types(caf::actor_system_config& config);

/// The failure as a CAF error of category "hive": code, message and field survive the wire.
caf::error make_error(const error& failure);

/// Back again. CAF's own errors are mapped: request_timeout is deadline_exceeded; a receiver or link that is down
/// is unavailable; a message that the other side does not know is failed_precondition; the rest is internal.
error to_error(const caf::error& failure);

}  // namespace hive
