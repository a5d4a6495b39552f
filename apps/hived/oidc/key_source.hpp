#pragma once

#include <stop_token>
#include <string>

#include "base/result.hpp"
#include "base/small_file.hpp"

namespace hive::oidc {

/// Where an issuer's keys come from: either `file`, or `url` with the optional members after it.
struct key_source {
  std::string file;
  std::string url;
  std::string ca_file;
  std::string token_file;  // holds a bearer token for the request
  std::string proxy;
};

/// Checks the source without using the network. The failure's field is a key of the issuers file.
result<void> check_key_source(const key_source& source);

/// The text of the key set, of at most 1 MiB. Blocks for up to 5 s, or until `stop`. Follows no redirects.
result<std::string> read_key_source(const key_source& source, const std::stop_token& stop);

}  // namespace hive::oidc
