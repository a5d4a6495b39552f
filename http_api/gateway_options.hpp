#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "config/config.hpp"
#include "http_api/jwt_verifier.hpp"
#include "http_api/requests/api.hpp"
#include "http_api/token_lookups.hpp"
#include "wire/gate/access/plain_access.hpp"
#include "wire/gate/streams/tls_context.hpp"
#include "wire/http/server.hpp"

namespace hive::gateway {

struct gateway_options {
  std::string host;  // to listen at
  std::uint16_t port = 0;
  std::string version;     // of the program
  std::string public_url;  // the setting http.public_url
  std::vector<std::string> allowed_hosts;
  std::vector<std::string> task_token_origins;
  bool allows_addresses = false;  // any IP address in the Host header
  http::limits limits;
  request_limits requests;
  http::handler pages;             // of what is not below /api/; empty: nothing is
  gate::plain_access access;       // who is served without a token or a certificate
  bool trusts_local_users = true;  // false: of `access`, only the node token counts
  token_lookups tokens;
  std::shared_ptr<jwt_verifier> jwts;         // null: no JWT is accepted
  std::uint32_t requests_per_second_max = 0;  // of each token and certificate; 0: no limit
  /// With it the API speaks TLS only: see http::peer_rules.
  std::function<std::shared_ptr<const gate::tls_context>()> tls;
  config::client_config client;  // how nodes are reached; the first endpoint is that of
  caf::strong_actor_ptr node;    // its own one
};

}  // namespace hive::gateway
