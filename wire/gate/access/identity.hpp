#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.hpp"
#include "wire/gate/access/access_rules.hpp"

struct x509_st;  // OpenSSL's X509

namespace hive::gate {

/// Who a certificate says its holder is: URI names of the form hive://CLUSTER/ROLE/NAME among the certificate's subject
/// alternative names, one for each role, all with the same cluster, name and scope. Others have no cluster: a user of
/// this machine, who has all roles, and who shows a token, who has that one's name and role.
struct identity {
  std::string cluster;
  std::string name;
  role_set roles;
  std::int64_t valid_until_unix_s = 0;
  bool is_token = false;
  bool is_jwt = false;  // `name` is then ISSUER:SUBJECT
  // The lists of its scope, as make_scope() of base/task_scope.hpp returns them. Both empty: it has none.
  std::vector<std::string> task_types = {};
  std::vector<std::string> queues = {};
  std::vector<std::string> claims = {};  // as in v1::Caller

  [[nodiscard]] bool has_scope() const { return !task_types.empty() || !queues.empty(); }

  /// "client, worker carol of demo", "user carol", "token carol" or "oidc company:carol". A scope follows, as in
  /// " with scope type=mail;queue=eu*", so two identities with different scopes never have the same text.
  [[nodiscard]] std::string text() const;
  /// As what is kept with a change says who asked for it: the same without roles, "certificate carol".
  [[nodiscard]] std::string subject() const {
    return (is_jwt ? "oidc " : is_token ? "token " : cluster.empty() ? "user " : "certificate ") + name;
  }
};

using hive::is_identity_word;

/// "hive://demo/worker/carol", or with a scope "hive://demo/worker;type=mail;queue=eu*/carol". The scope is a part of
/// the role, so a release without scopes refuses the URI, and no reader can get the role without it.
std::string identity_uri(std::string_view cluster, role one, std::string_view name,
                         const std::vector<std::string>& task_types = {}, const std::vector<std::string>& queues = {});

/// Reads the URIs of one certificate; others than hive:// are left out. invalid_argument if there is none of hive's, if
/// one is malformed, or if they do not agree.
result<identity> parse_identity(const std::vector<std::string>& uris);

/// The same from a certificate, with its end of validity.
result<identity> identity_of(const x509_st& certificate);

/// The subject of a certificate for people: at most 200 printable characters.
std::string subject_of(const x509_st& certificate);

}  // namespace hive::gate
