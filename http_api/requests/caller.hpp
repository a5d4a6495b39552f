#pragma once

#include <functional>
#include <memory>

#include <google/protobuf/message.h>

#include "client/calls/channel.hpp"
#include "wire/schema/operations.hpp"

namespace hive::gateway {

using message_ptr = std::unique_ptr<google::protobuf::Message>;
using response_callback = std::function<void(result<message_ptr>)>;

/// Does any operation that has an answer, at the channel's node, within `timeout` (0: the channel's total timeout).
/// `done` must not block. `is_abandoned`: as in channel::call.
void call_operation(const std::shared_ptr<channel>& owner, const schema::operation& what, message_ptr request,
                    std::chrono::milliseconds timeout, response_callback done, std::function<bool()> is_abandoned = {});

}  // namespace hive::gateway
