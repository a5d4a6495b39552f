#include "apps/hived/outgoing/trust.hpp"

#include <array>
#include <cstddef>
#include <cstdlib>

#include <curl/curl.h>

#include "base/small_file.hpp"

namespace hive::outgoing {
namespace {

constexpr std::size_t bundle_bytes_max = 4UL << 20U;

constexpr std::array bundle_paths{
    "etc/ssl/certs/ca-certificates.crt",                 // Debian, Ubuntu, Arch
    "etc/pki/tls/certs/ca-bundle.crt",                   // Red Hat, Fedora, Amazon Linux
    "etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",  // their newer versions
    "etc/ssl/ca-bundle.pem",                             // SUSE
    "etc/ssl/cert.pem",                                  // Alpine
};

}  // namespace

std::string find_ca_bundle(const std::filesystem::path& root) {
  if (const char* const named = std::getenv("SSL_CERT_FILE"); named != nullptr && *named != '\0') return named;
  for (const char* const path : bundle_paths) {
    std::error_code unknown;
    if (std::filesystem::is_regular_file(root / path, unknown)) return (root / path).string();
  }
  return {};
}

result<std::string> read_trusted_certificates(const std::string& ca_file, const std::string& setting) {
  if (ca_file.empty()) return std::string{};
  const auto own = read_small_file(ca_file, bundle_bytes_max);
  if (!own) return error{errc::invalid_argument, own.failure().message, setting};
  if (own->find("-----BEGIN CERTIFICATE-----") == std::string::npos)
    return error{errc::invalid_argument, ca_file + " contains no certificate in PEM format", setting};
  const auto system = read_small_file(find_ca_bundle(), bundle_bytes_max);
  return *own + "\n" + (system ? *system : "");
}

void set_trust(void* easy, const std::string& trusted_pem, const std::string& ca_bundle) {
  if (!trusted_pem.empty()) {
    curl_blob trusted{const_cast<char*>(trusted_pem.data()), trusted_pem.size(), CURL_BLOB_NOCOPY};
    for (const CURLoption option : {CURLOPT_CAINFO_BLOB, CURLOPT_PROXY_CAINFO_BLOB})
      curl_easy_setopt(easy, option, &trusted);
  } else if (!ca_bundle.empty()) {
    for (const CURLoption option : {CURLOPT_CAINFO, CURLOPT_PROXY_CAINFO})
      curl_easy_setopt(easy, option, ca_bundle.c_str());
  }
}

}  // namespace hive::outgoing
