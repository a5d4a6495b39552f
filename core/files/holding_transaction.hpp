#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "core/records/file_rows.hpp"
#include "core/records/hold_rows.hpp"
#include "core/state/machine_state.hpp"
#include "core/tables/forwarding_reader.hpp"

namespace hive::core {

/// Makes the owner hold exactly these trees. A tree that loses its last use stays until a later command.
void set_holds(context& on, std::string_view owner, const tree_set& trees);

/// The tables as the rules see them. Writing or erasing a row of a holding table also updates the
/// row's holds (core/records/hold_rows.hpp), so no rule has to think of the files in the values that it stores.
class holding_transaction final : public forwarding_reader<holding_transaction, table_transaction> {
 public:
  /// `below` has the tables to write to.
  explicit holding_transaction(const context& below) : below_(below) {}

  [[nodiscard]] const table_reader& source() const { return below_.tables; }
  void put(table where, std::string_view key, std::string_view value) override;
  void insert(table where, std::string_view key, std::string_view value) override;
  void append(table where, std::string_view key, std::string_view value) override;
  void replace(table where, std::string_view key, std::string_view value) override;
  bool erase(table where, std::string_view key) override;

 private:
  using writer = void (table_transaction::*)(table, std::string_view, std::string_view);

  void write(writer how, table where, std::string_view key, std::string_view value, bool is_new);
  /// Whether the row names a file before it is changed.
  bool names_files(table where, std::string_view key);

  context below_;
  /// Whether table::file_owner has rows; not set until that matters. Without any, erased rows need not be read.
  std::optional<bool> has_holds_;
};

}  // namespace hive::core
