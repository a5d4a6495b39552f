#pragma once

#include <chrono>
#include <functional>
#include <memory>

#include "http_api/requests/caller.hpp"
#include "http_api/requests/item_requests.hpp"

namespace hive::gateway {

/// Sends a request of any size, as call_operation does. A plan is uploaded in parts, and a batch that does not fit into
/// one message is sent in several, in order.
void send_request(const std::shared_ptr<channel>& node, const schema::operation& what, operation_request request,
                  std::chrono::milliseconds timeout, response_callback done);

/// Reads a request again, with users' JSON as release 1.0.0 stored it. Fails if that changes nothing.
using former_reader = std::function<result<operation_request>()>;

/// As send_request, for a create that may repeat one made under release 1.0.0. That release rounded numbers before it
/// hashed the request, so whatever is refused for its idempotency key is sent once more in that form.
void send_create(const std::shared_ptr<channel>& node, const schema::operation& what, operation_request request,
                 former_reader read_former, std::chrono::milliseconds timeout, response_callback done);

}  // namespace hive::gateway
