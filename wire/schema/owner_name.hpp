#pragma once

#include <string>

#include "wire/gate/access/identity.hpp"

namespace hive::schema {

/// The name that a caller's workers, sessions, uploads and request rate belong to. It leaves out the shown name in
/// "oidc company:00u1ab (alice@example.org)", which can differ between two tokens of one subject.
inline std::string owner_name(const gate::identity& who) {
  const std::string whole = who.subject();
  return who.is_jwt ? whole.substr(0, whole.find(" (")) : whole;
}

}  // namespace hive::schema
