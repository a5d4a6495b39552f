#pragma once

#include "core/tables/table.hpp"

namespace hive::core {

/// Implements the reads of `Interface` by passing them on to `Derived::source()`. Finding the source takes no virtual
/// call.
template <class Derived, class Interface>
class forwarding_reader : public Interface {
 public:
  [[nodiscard]] std::optional<std::string_view> get(table where, std::string_view key) const override {
    return derived().source().get(where, key);
  }
  [[nodiscard]] std::optional<std::size_t> value_bytes(table where, std::string_view key) const override {
    return derived().source().value_bytes(where, key);
  }
  void scan(table where, std::string_view from, const scan_visitor& visit) const override {
    derived().source().scan(where, from, visit);
  }
  void scan_back(table where, std::string_view before, const scan_visitor& visit) const override {
    derived().source().scan_back(where, before, visit);
  }
  [[nodiscard]] std::uint64_t size(table where) const override { return derived().source().size(where); }

 private:
  [[nodiscard]] const Derived& derived() const { return static_cast<const Derived&>(*this); }
};

}  // namespace hive::core
