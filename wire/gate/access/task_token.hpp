#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "base/result.hpp"

/// The text of a task token: "hive_task_", its content, "_" and an HMAC-SHA256 of all before, both in hexadecimal
/// digits. It begins like an API token.
namespace hive::gate {

result<std::string> make_signing_key(std::size_t bytes);

std::string sign_task_token(std::string_view key, std::string_view content);

/// Whether the text is meant as a task token.
bool is_task_token(std::string_view text);

/// The content, without a look at the signature. Nothing if the text is malformed.
std::optional<std::string> read_task_token(std::string_view text);

/// Whether the key has signed the token. The time that this takes tells nothing about the right signature.
bool is_signed_with(std::string_view key, std::string_view text);

}  // namespace hive::gate
