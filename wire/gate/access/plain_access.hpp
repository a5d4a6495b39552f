#pragma once

#include <sys/types.h>

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/result.hpp"
#include "wire/gate/access/identity.hpp"

namespace hive::gate {

/// Who is served without TLS: users of this machine. Whoever is, has all roles.
struct plain_access {
  bool trusts_loopback = false;        // everybody who can connect
  std::map<uid_t, std::string> users;  // with their names; root and the node's own among them
  std::string token;                   // who shows it is served, whoever it is
  std::string token_path;              // for messages

  /// permission_denied with what to do, if the owner of the connection (nothing: not known) is not served. Asks nobody
  /// for names, which may take long.
  [[nodiscard]] result<identity> admit(std::optional<uid_t> owner, const std::string& shown_token) const;
  /// The same for who comes from another machine, over TLS but without a certificate: only the token counts.
  [[nodiscard]] result<identity> admit_remote(const std::string& shown_token) const;
};

/// The node's own user, root, and `users` (names or numbers); reads the token file of the data folder, or makes it,
/// readable by its owner alone. invalid_argument with plain.users as field for a user that does not exist; unavailable
/// if the file cannot be used.
result<plain_access> make_plain_access(const std::vector<std::string>& users, bool trusts_loopback,
                                       const std::string& data_folder);

}  // namespace hive::gate
