#pragma once

#include <string>
#include <string_view>

namespace hive {

/// The 32 bytes of the SHA-256.
std::string sha256_bytes(std::string_view bytes);

}  // namespace hive
