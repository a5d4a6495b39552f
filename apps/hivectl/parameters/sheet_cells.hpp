#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "base/result.hpp"
#include "hive/v1/plan.pb.h"
#include "plan_files/yaml/yaml_json.hpp"

namespace hive::hivectl {

/// How R writes a missing value.
inline constexpr std::string_view missing_value_mark = "NA";

/// Converts the cells of one sheet to the types of their columns.
class sheet_cell_reader {
 public:
  explicit sheet_cell_reader(char separator) : separator_(separator) {}

  /// `column` is null if it is not declared. Errors name neither the line nor the column.
  result<plan_files::json> read(const std::string& cell, const v1::ParameterColumn* column, std::size_t line);
  /// Call after the last cell. Fails for a number like 1,234, unless other numbers show what its mark means.
  [[nodiscard]] result<void> check_decimal_marks() const;

 private:
  /// How the sheet's numbers use a comma, or a point.
  struct mark_use {
    bool is_decimal = false;         // in some number, it cannot separate thousands
    std::optional<error> ambiguity;  // the first number in which it could
  };

  result<plan_files::json> read_number(const std::string& cell, std::size_t line);

  char separator_;
  mark_use comma_;
  mark_use point_;
};

}  // namespace hive::hivectl
