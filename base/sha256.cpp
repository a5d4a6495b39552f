#include "base/sha256.hpp"

#include <new>

#include <openssl/evp.h>
#include <openssl/sha.h>

namespace hive {

sha256::sha256() : context_(EVP_MD_CTX_new(), EVP_MD_CTX_free) {
  // Looked up once: OpenSSL 3 otherwise searches its providers at each call.
  static const EVP_MD* const algorithm = EVP_MD_fetch(nullptr, "SHA256", nullptr);
  if (context_ == nullptr || EVP_DigestInit_ex(context_.get(), algorithm, nullptr) != 1) throw std::bad_alloc{};
}

void sha256::add(std::string_view bytes) { EVP_DigestUpdate(context_.get(), bytes.data(), bytes.size()); }

std::string sha256::finish() {
  std::string digest(SHA256_DIGEST_LENGTH, '\0');
  EVP_DigestFinal_ex(context_.get(), reinterpret_cast<unsigned char*>(digest.data()), nullptr);
  return digest;
}

std::string sha256_bytes(std::string_view bytes) {
  sha256 hash;
  hash.add(bytes);
  return hash.finish();
}

}  // namespace hive
