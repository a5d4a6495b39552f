#pragma once

#include <cstddef>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.hpp"

namespace hive::hivectl {

/// A sheet is read leniently only if it cannot be read strictly, so that leniency never changes a valid sheet's
/// records.
struct sheet_source {
  std::string_view text;
  bool is_lenient = false;  // allows comments, short rows, and quotes within the unquoted cells of a tab-separated row
};

struct csv_row {
  std::size_t line = 0;            // where it begins, from 1
  bool is_comment = false;         // it begins with an unquoted '#'
  std::vector<std::string> cells;  // without their quotes, and without spaces outside them

  [[nodiscard]] std::size_t filled_cells() const;
  /// Whether it begins with "# " or "##", or is a '#' row with one cell. "#7,a" could also be a record or a header.
  [[nodiscard]] bool is_plain_comment() const;
};

/// invalid_argument with the message "line N: MESSAGE".
error at_sheet_line(std::size_t line, const std::string& message);

/// Passes each row from `first_line` on to `visit`, until that returns false. Rows whose cells are all empty are left
/// out. Fails for a misplaced or unclosed quote, and for more cells than a spreadsheet has.
result<void> read_csv_rows(const sheet_source& source, char separator, std::size_t first_line,
                           const std::function<bool(const csv_row&)>& visit);

}  // namespace hive::hivectl
