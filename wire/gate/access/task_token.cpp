#include "wire/gate/access/task_token.hpp"

#include <openssl/crypto.h>
#include <openssl/rand.h>

#include "base/hex_text.hpp"
#include "wire/gate/access/access_token.hpp"

namespace hive::gate {
namespace {

constexpr std::string_view task_token_prefix = "hive_task_";
constexpr std::size_t task_token_bytes_max = 512;
constexpr std::size_t signature_digits = 64;

}  // namespace

result<std::string> make_signing_key(std::size_t bytes) {
  std::string key(bytes, '\0');
  if (RAND_bytes(reinterpret_cast<unsigned char*>(key.data()), static_cast<int>(bytes)) != 1)
    return error{errc::unavailable, "the system's random number generator failed", {}};
  return key;
}

std::string sign_task_token(std::string_view key, std::string_view content) {
  const std::string head = std::string{task_token_prefix} + to_hex(content) + "_";
  return head + sign(key, head);
}

bool is_task_token(std::string_view text) { return text.starts_with(task_token_prefix); }

std::optional<std::string> read_task_token(std::string_view text) {
  if (!is_task_token(text) || text.size() > task_token_bytes_max) return std::nullopt;
  text.remove_prefix(task_token_prefix.size());
  const std::string_view digits = text.substr(0, text.find('_'));
  if (text.size() != digits.size() + 1 + signature_digits || digits.size() % 2 != 0 || !is_lower_hex(digits))
    return std::nullopt;
  std::string content;
  for (std::size_t i = 0; i < digits.size(); i += 2)
    content += static_cast<char>(hex_value(digits[i]) * 16 + hex_value(digits[i + 1]));
  return content;
}

bool is_signed_with(std::string_view key, std::string_view text) {
  if (text.size() < signature_digits) return false;
  const std::size_t signature_at = text.size() - signature_digits;
  const std::string expected = sign(key, text.substr(0, signature_at));
  return CRYPTO_memcmp(expected.data(), text.data() + signature_at, signature_digits) == 0;
}

}  // namespace hive::gate
