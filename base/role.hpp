#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace hive {

/// What the holder of a certificate or a token is. A certificate may carry several. What each may do:
/// wire/schema/access.hpp.
enum class role : std::uint8_t { client = 1, worker = 2, node = 4, operator_ = 8, reader = 16, admin = 32 };

/// Roles as a set of bits.
struct role_set {
  std::uint8_t bits = 0;

  constexpr role_set() = default;
  constexpr role_set(role one) : bits(static_cast<std::uint8_t>(one)) {}  // NOLINT(google-explicit-constructor)

  [[nodiscard]] constexpr bool is_empty() const { return bits == 0; }
  [[nodiscard]] constexpr bool has_any_of(role_set other) const { return (bits & other.bits) != 0; }
  friend constexpr role_set operator|(role_set left, role_set right) {
    left.bits = static_cast<std::uint8_t>(left.bits | right.bits);
    return left;
  }
  friend constexpr bool operator==(role_set left, role_set right) = default;
};
constexpr role_set operator|(role left, role right) { return role_set(left) | role_set(right); }

/// Every role there is.
constexpr role_set all_roles() {
  return role::client | role::worker | role::node | role::operator_ | role::reader | role::admin;
}

/// The roles that can have a scope.
constexpr role_set scopable_roles() { return role::client | role::worker | role::reader; }

/// "client", "worker", "node", "operator", "reader", "admin".
std::string to_string(role one);
/// "client, worker"; "none" for an empty set.
std::string to_string(role_set roles);
/// An empty set if there is no such role.
role_set parse_role(std::string_view text);

/// Letters, digits, '-', '_' and '.', 1 to 63 of them: what the name of a cluster, and of who holds a certificate or a
/// token, may be.
bool is_identity_word(std::string_view text);

}  // namespace hive
