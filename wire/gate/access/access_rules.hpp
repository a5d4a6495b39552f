#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "base/role.hpp"

namespace hive::gate {

using hive::parse_role;
using hive::role;
using hive::role_set;
using hive::to_string;

/// Which messages a role may send to which front actor of this node. What is not listed does not pass: a peer could
/// otherwise address every actor of the process by its number. Filled before the gate opens, never changed afterwards;
/// reading is thread-safe.
class access_rules {
 public:
  enum class verdict : std::uint8_t {
    allowed,
    wrong_role,        // the actor takes this message, from others
    unknown_message,   // the actor takes no such message
    unknown_receiver,  // no front actor has this number
  };

  /// `message_type` as CAF writes it on the wire, "hive.v1.PingRequest". Adds to what was allowed before.
  void allow(std::uint64_t actor_id, std::string_view message_type, role_set who);
  /// Lets messages of this type be larger than the gate's general limit.
  void allow_large(std::string_view message_type, std::uint32_t bytes_max);

  /// The limit that allow_large() has set for this type, or 0.
  [[nodiscard]] std::uint32_t large_bytes_max(std::string_view message_type) const;
  [[nodiscard]] verdict check(std::uint64_t actor_id, std::string_view message_type, role_set who) const;

 private:
  std::map<std::uint64_t, std::map<std::string, role_set, std::less<>>> rules_;
  std::map<std::string, std::uint32_t, std::less<>> large_types_;
};

}  // namespace hive::gate
