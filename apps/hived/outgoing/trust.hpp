#pragma once

#include <filesystem>
#include <string>

#include "base/result.hpp"

namespace hive::outgoing {

/// The system's CA bundle: the file that SSL_CERT_FILE names, or the first one that exists at the paths of the common
/// distributions below `root`. Empty if there is none. libcurl's own default is that of the machine it was built on.
std::string find_ca_bundle(const std::filesystem::path& root = "/");

/// The PEM certificates of `ca_file`, followed by those of the system's bundle. Empty if `ca_file` is empty.
/// invalid_argument, naming `setting`, if the file is unreadable, larger than 4 MiB, or has no certificate.
result<std::string> read_trusted_certificates(const std::string& ca_file, const std::string& setting);

/// Makes a libcurl handle trust `trusted_pem` for servers and proxies, or the file `ca_bundle` if that is empty.
/// `trusted_pem` is not copied, and must outlive the transfer.
void set_trust(void* easy, const std::string& trusted_pem, const std::string& ca_bundle);

}  // namespace hive::outgoing
