#include "base/sha256.hpp"

#include <new>

#include <openssl/evp.h>
#include <openssl/sha.h>

namespace hive {

std::string sha256_bytes(std::string_view bytes) {
  // Looked up once: OpenSSL 3 otherwise searches its providers at each call.
  static const EVP_MD* const algorithm = EVP_MD_fetch(nullptr, "SHA256", nullptr);
  std::string digest(SHA256_DIGEST_LENGTH, '\0');
  auto* const into = reinterpret_cast<unsigned char*>(digest.data());
  if (EVP_Digest(bytes.data(), bytes.size(), into, nullptr, algorithm, nullptr) != 1) throw std::bad_alloc{};
  return digest;
}

}  // namespace hive
