#include "wire/gate/access/standard_signature.hpp"

#include <array>
#include <optional>
#include <string_view>

#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/sha.h>

#include "base/base64.hpp"

namespace hive::gate {
namespace {

const unsigned char* unsigned_bytes(std::string_view text) {
  return reinterpret_cast<const unsigned char*>(text.data());
}

/// Padding is optional.
std::optional<std::string> decode_base64(std::string_view text) {
  std::string padded{text.substr(0, text.find_last_not_of('=') + 1)};
  const std::size_t size = padded.size() * 3 / 4;
  if (size == 0 || padded.size() % 4 == 1) return std::nullopt;
  padded.resize((padded.size() + 3) / 4 * 4, '=');
  std::string decoded(padded.size(), '\0');
  auto* const target = reinterpret_cast<unsigned char*>(decoded.data());
  if (EVP_DecodeBlock(target, unsigned_bytes(padded), static_cast<int>(padded.size())) < 0) return std::nullopt;
  decoded.resize(size);
  return decoded;
}

std::string sign_v1(std::string_view key, std::string_view content) {
  std::array<unsigned char, SHA256_DIGEST_LENGTH> digest{};
  HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()), unsigned_bytes(content), content.size(), digest.data(),
       nullptr);
  return "v1," + to_base64({reinterpret_cast<const char*>(digest.data()), digest.size()});
}

}  // namespace

std::string standard_signature_of(const std::string& secret, const std::string& message_id, std::int64_t unix_s,
                                  const std::string& body) {
  constexpr std::string_view secret_prefix = "whsec_";
  const std::string content = message_id + "." + std::to_string(unix_s) + "." + body;
  const bool has_prefix = secret.starts_with(secret_prefix);
  const auto key = decode_base64(std::string_view{secret}.substr(has_prefix ? secret_prefix.size() : 0));
  if (!key) return sign_v1(secret, content);
  return has_prefix ? sign_v1(*key, content) : sign_v1(*key, content) + " " + sign_v1(secret, content);
}

}  // namespace hive::gate
