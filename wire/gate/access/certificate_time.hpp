#pragma once

#include <cstdint>
#include <ctime>
#include <optional>

#include <openssl/asn1.h>

namespace hive::gate {

/// A certificate's time in seconds since 1970; none if it cannot be read.
inline std::optional<std::int64_t> unix_s(const ASN1_TIME* time) {
  std::tm parts{};
  if (ASN1_TIME_to_tm(time, &parts) != 1) return std::nullopt;
  return ::timegm(&parts);
}

}  // namespace hive::gate
