#pragma once

#include <chrono>
#include <cstddef>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>

#include "base/result.hpp"

namespace hive::gate {

// Before the first frame of a plain connection a program says one line, and the node answers with one: so it can show a
// token, is told in words why it is refused, and finds out what else listens at a port. After TLS neither is needed.

/// No frame, TLS record or HTTP request begins with it.
constexpr char greeting_start = 'h';
/// Beyond it a greeting or an answer is none.
constexpr std::size_t greeting_bytes_max = 2'048;

/// What a program says. `token`: may be empty.
std::string write_greeting(std::string_view token);
/// The token in a greeting that ends with `text`; nothing if it is malformed.
std::optional<std::string> read_greeting(std::string_view text);
/// The bytes of the greeting or answer at the start of `text`, its end included; 0 if the end is not there yet.
std::size_t greeting_size(std::string_view text);

/// What a node answers.
std::string write_welcome();
std::string write_refusal(const error& why);

/// The program's side, over a connected, non-blocking socket that it does not own. Waits at most `timeout`, or until it
/// is stopped. What the node refused it with; failed_precondition, with what is known of it, if something else listens
/// there; unavailable if nothing is said in time, or the connection ends.
result<void> greet_node(int socket, std::string_view token, std::chrono::milliseconds timeout,
                        const std::stop_token& stop = {});

/// The token in a file, without white space around it. invalid_argument or not_found, with client.token_file as field.
result<std::string> read_token_file(const std::string& path);

}  // namespace hive::gate
