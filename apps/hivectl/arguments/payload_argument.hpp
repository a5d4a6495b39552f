#pragma once

#include <string>

#include "base/result.hpp"

namespace hive::hivectl {

/// The bytes that --payload names: the text itself, @FILE, or - for the standard input. not_found: there is no such
/// file; invalid_argument: it is a folder, cannot be read, or is larger than any node takes.
result<std::string> read_payload(const std::string& argument);

/// invalid_argument with the place if the payload is not what its content type ("": JSON) says. An empty payload is
/// none.
result<void> check_payload(const std::string& payload, const std::string& content_type);

/// Valid JSON loses its byte order mark, and is converted from UTF-16. Any other payload is unchanged.
std::string decode_json_payload(std::string payload, const std::string& content_type);

}  // namespace hive::hivectl
