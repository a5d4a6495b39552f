#include "wire/gate/access/access_token.hpp"
#include "base/sha256.hpp"

#include <array>

#include <fmt/format.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>
#include <openssl/sha.h>

namespace hive::gate {
namespace {

constexpr std::string_view prefix = "hive_";
constexpr std::size_t secret_bytes = 32;

result<std::string> make_secret(std::string_view beginning) {
  std::array<unsigned char, secret_bytes> random{};
  if (RAND_bytes(random.data(), random.size()) != 1)
    return error{errc::unavailable, "the system's random number generator failed", {}};
  return fmt::format("{}{:02x}", beginning, fmt::join(random, ""));
}

}  // namespace

result<std::string> make_access_token() { return make_secret(prefix); }
result<std::string> make_webhook_secret() { return make_secret("whsec_"); }

std::string sign(std::string_view secret, std::string_view text) {
  std::array<unsigned char, SHA256_DIGEST_LENGTH> digest{};
  HMAC(EVP_sha256(), secret.data(), static_cast<int>(secret.size()),
       reinterpret_cast<const unsigned char*>(text.data()), text.size(), digest.data(), nullptr);
  return fmt::format("{:02x}", fmt::join(digest, ""));
}

bool is_access_token(std::string_view text) { return text.starts_with(prefix); }

std::string hash_of_token(std::string_view secret) { return sha256_bytes(secret); }

}  // namespace hive::gate
