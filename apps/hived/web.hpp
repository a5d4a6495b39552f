#pragma once

#include <memory>
#include <string>

#include "actors/context/service_context.hpp"
#include "apps/hived/listener.hpp"
#include "base/result.hpp"
#include "config/config.hpp"
#include "http_api/gateway.hpp"
#include "wire/messages/interfaces.hpp"

namespace hive::apps {

/// The HTTP API at http.listen, as a client of `node`, which `clients` connect to; null if the setting is empty.
/// `pages`: what it serves beside the API. The listener outlives it; with TLS the gateway uses its certificate.
result<std::unique_ptr<gateway::gateway>> open_gateway(const config::node_config& settings, const node_actor& node,
                                                       const listener& clients, const std::string& version,
                                                       http::handler pages, gateway::token_lookups tokens);

/// Looks into the node's own tables, where a revocation arrives with the log.
gateway::token_lookups find_tokens_of(const service_context_ptr& context);

}  // namespace hive::apps
