#pragma once

#include <chrono>
#include <compare>
#include <concepts>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "config/config.hpp"

// Releases 0.1.0 and 1.0.0 gave three parts of the worker API different types. The definitions here accept the source
// code of both. docs/operate/upgrade.md lists the forms that they cannot accept.

namespace hive {

/// The type of worker_options::connection. It is a client_config (`connection.endpoint = ...`) with the interface of a
/// std::optional (`connection->endpoint`). It has a value once one was assigned or a field differs from its default.
class optional_client_config : public config::client_config {
 public:
  using value_type = config::client_config;

  // NOLINTBEGIN(google-explicit-constructor): std::optional converts implicitly in the same ways.
  optional_client_config() = default;
  optional_client_config(std::nullopt_t /*none*/) {}
  optional_client_config(value_type settings) : value_type(std::move(settings)), is_assigned_(true) {}
  template <std::same_as<value_type> Settings>
  optional_client_config(const std::optional<Settings>& settings)
      : value_type(settings.value_or(value_type{})), is_assigned_(settings.has_value()) {}
  operator std::optional<value_type>() const { return has_value() ? std::optional{**this} : std::nullopt; }
  /// Without this overload std::optional's own constructor would take a non-const object for a value.
  operator std::optional<value_type>() { return std::as_const(*this).operator std::optional<value_type>(); }
  // NOLINTEND(google-explicit-constructor)

  /// Accepts `= {.endpoint = ...}`. It is a template so that `= {}` chooses the move assignment and resets.
  template <class = void>
  optional_client_config& operator=(const value_type& settings) {
    emplace(settings);
    return *this;
  }

  [[nodiscard]] bool has_value() const { return is_assigned_ || **this != value_type{}; }
  explicit operator bool() const { return has_value(); }
  bool operator==(std::nullopt_t /*none*/) const { return !has_value(); }

  value_type& operator*() { return *this; }
  const value_type& operator*() const { return *this; }
  value_type* operator->() { return this; }
  const value_type* operator->() const { return this; }
  /// Throws std::bad_optional_access without a value.
  value_type& value() { return has_value() ? **this : throw std::bad_optional_access{}; }
  [[nodiscard]] const value_type& value() const { return has_value() ? **this : throw std::bad_optional_access{}; }
  [[nodiscard]] value_type value_or(const value_type& other) const { return has_value() ? **this : other; }

  value_type& emplace(value_type settings = {}) {
    is_assigned_ = true;
    return **this = std::move(settings);
  }
  void reset() { *this = optional_client_config{}; }

 private:
  bool is_assigned_ = false;
};

/// The type of worker_options::queues: a vector of names. In release 0.1.0 `slots` and `prefetch_max` stood one
/// position earlier, so `worker_options{"name", "role", {}, {}, 4, 100}` puts the slots here and the prefetch limit
/// into `slots`. The default member initializers of worker_options move both to their places.
class queue_names : public std::vector<std::string> {
 public:
  using vector::vector;
  // NOLINTBEGIN(google-explicit-constructor): aggregate initialization needs implicit conversions.
  queue_names() = default;
  queue_names(std::vector<std::string> names) : vector(std::move(names)) {}
  template <std::integral Count>
  queue_names(Count slots) : positional_slots_(static_cast<std::uint32_t>(slots)) {}
  // NOLINTEND(google-explicit-constructor)

 private:
  friend struct worker_options;

  [[nodiscard]] std::uint32_t slots_or(std::uint32_t usual) const { return positional_slots_.value_or(usual); }
  /// Takes a positional prefetch limit out of `slots` and leaves the positional slots there.
  [[nodiscard]] std::uint32_t prefetch_or(std::uint32_t usual, std::uint32_t& slots) const {
    return positional_slots_.value_or(slots) == slots ? usual : std::exchange(slots, *positional_slots_);
  }

  std::optional<std::uint32_t> positional_slots_;
};

/// Converts a time of the steady clock to the system clock as that is set now.
inline std::chrono::system_clock::time_point to_system_time(std::chrono::steady_clock::time_point time) {
  return std::chrono::system_clock::now() +
         std::chrono::duration_cast<std::chrono::system_clock::duration>(time - std::chrono::steady_clock::now());
}

}  // namespace hive

// task_context::deadline() is a steady-clock time and was a system-clock time in release 0.1.0. These operators let it
// be compared with and subtracted from either. They are global because both operands belong to namespace std.

inline std::strong_ordering operator<=>(std::chrono::steady_clock::time_point left,
                                        std::chrono::system_clock::time_point right) {
  return hive::to_system_time(left) <=> right;
}

inline std::chrono::system_clock::duration operator-(std::chrono::steady_clock::time_point left,
                                                     std::chrono::system_clock::time_point right) {
  return hive::to_system_time(left) - right;
}

inline std::chrono::system_clock::duration operator-(std::chrono::system_clock::time_point left,
                                                     std::chrono::steady_clock::time_point right) {
  return left - hive::to_system_time(right);
}
