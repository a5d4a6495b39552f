#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "core/tables/content_hash.hpp"
#include "core/tables/keys.hpp"
#include "core/tables/table.hpp"
#include "core/tables/undo_log.hpp"

namespace hive::core {

/// A transaction whose changes are noted.
class noted_transaction final : public table_transaction {
 public:
  /// `digest`: takes in, in order, each row that is written or erased; null: nobody asks.
  noted_transaction(table_transaction& inner, undo_log& changes, content_hash* digest)
      : inner_(inner), changes_(changes), digest_(digest) {}

  [[nodiscard]] std::optional<std::string_view> get(table where, std::string_view key) const override;
  void scan(table where, std::string_view from, const scan_visitor& visit) const override;
  void scan_back(table where, std::string_view before, const scan_visitor& visit) const override;
  /// Counts what is erased at the end of the command.
  [[nodiscard]] std::uint64_t size(table where) const override { return inner_.size(where); }
  [[nodiscard]] std::optional<std::size_t> value_bytes(table where, std::string_view key) const override;
  void put(table where, std::string_view key, std::string_view value) override;
  void insert(table where, std::string_view key, std::string_view value) override;
  void append(table where, std::string_view key, std::string_view value) override;
  void replace(table where, std::string_view key, std::string_view value) override;
  bool erase(table where, std::string_view key) override;

 private:
  /// Whether the rules have erased this row while the store still has it. Writing such a row replaces the old one.
  [[nodiscard]] bool awaits_erasure(table where, std::string_view key) const {
    return is_bulky(where) && changes_.is_erased(where, key);
  }
  void digest_put(table where, std::string_view key, std::string_view value);
  void digest_erase(table where, std::string_view key);

  table_transaction& inner_;
  undo_log& changes_;
  content_hash* digest_;
  /// The idempotency key that get() last found free, and that nobody has written since: put() need not look again.
  mutable std::optional<core::key> free_key_;
};

}  // namespace hive::core
