#include "apps/hived/outgoing/trust.hpp"

#include <array>
#include <cstddef>
#include <cstdlib>
#include <fstream>
#include <optional>

#include "base/file_io.hpp"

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

std::optional<std::string> read_bundle(const std::string& path) {
  std::ifstream file(path, std::ios::binary);
  std::string text = read_up_to(file, bundle_bytes_max + 1);
  return file.eof() ? std::optional{std::move(text)} : std::nullopt;
}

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
  const auto own = read_bundle(ca_file);
  if (!own) return error{errc::invalid_argument, ca_file + " cannot be read, or is larger than 4 MiB", setting};
  if (own->find("-----BEGIN CERTIFICATE-----") == std::string::npos)
    return error{errc::invalid_argument, ca_file + " contains no certificate in PEM format", setting};
  return *own + "\n" + read_bundle(find_ca_bundle()).value_or("");
}

}  // namespace hive::outgoing
