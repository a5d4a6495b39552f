#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "core/files/holding_transaction.hpp"
#include "core/machine/machine.hpp"
#include "migration/conversion.hpp"

/// Internal to migration: what a stage of the conversion works with.
namespace hive::migration {

/// Where a stage continues in the next transaction; nothing once it is done. It begins with the empty position.
using position = std::optional<std::string>;

using row_visitor = std::function<void(const std::string& key, const std::string& value)>;

/// One transaction of the conversion. Every method throws core::table_error.
class workspace {
 public:
  workspace(core::table_transaction& tables, const options& settings, std::uint32_t old_level, std::string from);

  [[nodiscard]] core::table_transaction& tables() const { return tables_; }
  [[nodiscard]] const options& settings() const { return settings_; }
  /// The rules level that the data had; 0 if it stored none.
  [[nodiscard]] std::uint32_t old_level() const { return old_level_; }
  [[nodiscard]] const std::string& from() const { return from_; }

  /// Visits the next rows of a table, from the key that follows the first `prefix_bytes` of the position. `visit` may
  /// change any table.
  position walk(core::table where, const row_visitor& visit, std::size_t prefix_bytes = 0);

  /// For the functions of core that only write rows. Its caches are empty, and its time is that of the last command.
  [[nodiscard]] core::context& row_context() { return on_; }

  /// Today's rules, which are loaded at the first call.
  core::machine& rules();
  /// Applies a command at the time of the last one, so that the node still sees its downtime as a gap.
  v1::Outcome apply(v1::Command command);

  /// Call before the commit.
  void flush();

 private:
  core::table_transaction& tables_;
  const options& settings_;
  std::uint32_t old_level_;
  std::string from_;
  core::machine_state state_;
  core::effects unused_;
  std::int64_t now_unix_ms_;
  core::holding_transaction holding_;
  core::context on_;
  std::optional<core::machine> rules_;
};

/// A number in table::meta, or 0.
std::uint64_t meta_number(const core::table_reader& tables, std::string_view name);

}  // namespace hive::migration
