#pragma once

#include <chrono>
#include <memory>

#include "http_api/requests/caller.hpp"
#include "http_api/requests/item_requests.hpp"

namespace hive::gateway {

/// Sends a request of any size, as call_operation does. A plan is uploaded in parts, and a batch that does not fit into
/// one message is sent in several, in order.
void send_request(const std::shared_ptr<channel>& node, const schema::operation& what, operation_request request,
                  std::chrono::milliseconds timeout, response_callback done);

}  // namespace hive::gateway
