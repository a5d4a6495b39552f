#include "apps/hived/outgoing/trust.hpp"

#include <catch2/catch.hpp>
#include <filesystem>
#include <fstream>

#include "tests/config/scoped_variable.hpp"
#include "tests/temporary_folder.hpp"

TEST_CASE("the CA bundle is found where each distribution keeps it, unless SSL_CERT_FILE names one") {
  const hive::test::temporary_folder root;
  const hive::test::scoped_variable unset("SSL_CERT_FILE", "");
  CHECK(hive::outgoing::find_ca_bundle(root.path()).empty());
  const auto bundle = root.path() / GENERATE("etc/ssl/certs/ca-certificates.crt", "etc/pki/tls/certs/ca-bundle.crt",
                                             "etc/ssl/ca-bundle.pem", "etc/ssl/cert.pem");
  std::filesystem::create_directories(bundle.parent_path());
  std::ofstream{bundle} << "certificates";
  CHECK(hive::outgoing::find_ca_bundle(root.path()) == bundle.string());
  const hive::test::scoped_variable named("SSL_CERT_FILE", "/own.pem");
  CHECK(hive::outgoing::find_ca_bundle(root.path()) == "/own.pem");
}

TEST_CASE("a private CA is trusted beside the system's, and a file without a certificate is refused") {
  using hive::outgoing::read_trusted_certificates;
  const hive::test::temporary_folder folder;
  const hive::test::scoped_variable named("SSL_CERT_FILE", folder.write("system.pem", "public ones"));
  const auto own = folder.write("own.pem", "-----BEGIN CERTIFICATE-----");
  CHECK(read_trusted_certificates(own, "webhooks.ca_file").value() == "-----BEGIN CERTIFICATE-----\npublic ones");
  for (const std::string& path : {folder.write("key.pem", "a key"), own + ".missing", folder.path().string()})
    CHECK(read_trusted_certificates(path, "webhooks.ca_file").failure().field == "webhooks.ca_file");
}
