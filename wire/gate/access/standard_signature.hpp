#pragma once

#include <cstdint>
#include <string>

namespace hive::gate {

/// The header webhook-signature of Standard Webhooks. Its libraries decode a secret from base64, after an optional
/// "whsec_". A secret without that prefix also signs as plain bytes, and the header then lists both signatures.
std::string standard_signature_of(const std::string& secret, const std::string& message_id, std::int64_t unix_s,
                                  const std::string& body);

}  // namespace hive::gate
