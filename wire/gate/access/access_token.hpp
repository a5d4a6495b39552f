#pragma once

#include <string>
#include <string_view>

#include "base/result.hpp"

namespace hive::gate {

/// The secrets of tokens for the HTTP API: "hive_" and 32 random bytes in hexadecimal digits, so that people and
/// scanners for leaked secrets know one when they see it.
result<std::string> make_access_token();

/// The same for what signs the posts of webhooks: "whsec_" and the digits.
result<std::string> make_webhook_secret();

/// Whether the text is meant as a token.
bool is_access_token(std::string_view text);

/// SHA-256 of the secret, 32 bytes: all of it that is kept. Without salt or rounds, since nobody can guess 256 random
/// bits.
std::string hash_of_token(std::string_view secret);

/// HMAC-SHA256 in hexadecimal digits.
std::string sign(std::string_view secret, std::string_view text);

}  // namespace hive::gate
