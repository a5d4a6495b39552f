#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "core/tables/forwarding_reader.hpp"
#include "core/tables/table.hpp"

namespace hive::core {

/// Passes everything on to other tables. A test overrides the calls that it wants to watch or break.
class forwarding_tables : public forwarding_reader<forwarding_tables, table_transaction> {
 public:
  explicit forwarding_tables(table_transaction& inner) : inner_(inner) {}

  [[nodiscard]] const table_reader& source() const { return inner_; }
  /// Also gets the calls of insert(), append() and replace().
  void put(table where, std::string_view at, std::string_view value) override { inner_.put(where, at, value); }
  bool erase(table where, std::string_view at) override { return inner_.erase(where, at); }

 private:
  table_transaction& inner_;
};

}  // namespace hive::core
