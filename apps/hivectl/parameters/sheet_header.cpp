#include "apps/hivectl/parameters/sheet_header.hpp"

#include <algorithm>
#include <optional>
#include <set>
#include <tuple>
#include <utility>

#include "apps/hivectl/parameters/column_names.hpp"
#include "base/nearest_name.hpp"
#include "base/text.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::hivectl {
namespace {

using core::in_quotes;

constexpr std::size_t header_rows_max = 50;
constexpr std::string_view sheet_separators = ",;\t|";

/// One reading of the sheet's first rows.
struct header_candidate {
  sheet_header header;
  std::set<const v1::ParameterColumn*> found;
  std::vector<csv_row> above;

  /// More declared columns win, then an earlier line, then more columns.
  [[nodiscard]] bool is_better_than(const header_candidate& other) const {
    return std::tuple{found.size(), other.header.row.line, header.row.cells.size()} >
           std::tuple{other.found.size(), header.row.line, other.header.row.cells.size()};
  }
};

header_candidate take_as_header(const csv_row& row, char separator, const v1::PlanParameter& parameter) {
  const column_finder finder{parameter};
  header_candidate made{{separator, row, {}, {}}, {}, {}};
  auto& columns = made.header.columns;
  for (const std::string& cell : row.cells) {
    const v1::ParameterColumn* const declared = finder.find(cell);
    if (declared == nullptr) {
      columns.push_back({std::string{trim(cell)}, nullptr});
    } else {
      columns.push_back({declared->name(), declared});
      made.found.insert(declared);
    }
  }
  while (!columns.empty() && columns.back().name.empty()) columns.pop_back();
  return made;
}

result<header_candidate> choose_header(std::string_view text, const v1::PlanParameter& parameter) {
  const std::string_view first = text.substr(0, text.find_first_of("\r\n"));
  const bool names_separator = first.starts_with("sep=") && first.size() == 5;  // as Excel reads it
  std::optional<header_candidate> best;
  std::vector<error> failures;
  const std::string_view separators = names_separator ? first.substr(4) : sheet_separators;
  for (const char separator : separators) {
    std::vector<csv_row> above;
    const auto read = read_csv_rows(text, separator, names_separator ? 2 : 1, [&](const csv_row& row) {
      if (header_candidate next = take_as_header(row, separator, parameter); !best || next.is_better_than(*best)) {
        next.above = above;
        best = std::move(next);
      }
      above.push_back(row);
      return !parameter.columns().empty() && above.size() < header_rows_max;
    });
    if (!read) failures.push_back(read.failure());
  }
  if (failures.size() == separators.size() && (!best || best->found.empty())) return failures.front();
  if (!best) return error{errc::invalid_argument, "is empty; a sheet needs a row that names its columns", {}};
  return *std::move(best);
}

result<void> check_column_names(header_candidate& chosen, const v1::PlanParameter& parameter) {
  sheet_header& header = chosen.header;
  std::vector<std::string> others;
  for (const sheet_column& column : header.columns) {
    if (column.declared == nullptr && !column.name.empty()) others.push_back(column.name);
  }
  for (const v1::ParameterColumn& column : parameter.columns()) {
    if (chosen.found.contains(&column)) continue;
    const std::string hint = others.empty() ? "" : "; its other columns are " + in_quotes(join(others));
    const std::string missing = "the header has no column " + in_quotes(column.name());
    if (!column.is_optional()) return at_sheet_line(header.row.line, missing + hint);
    if (!others.empty())
      header.warnings.push_back(std::string{missing}.append(", so it is null in all records").append(hint));
  }
  std::set<std::string> names;
  for (const sheet_column& column : header.columns) {
    if (!column.name.empty() && !names.insert(column.name).second)
      return at_sheet_line(header.row.line, "two columns are named " + in_quotes(column.name) + "; rename one");
  }
  return {};
}

/// Sorting a spreadsheet can move the header down, so a row above it that could be a record is never dropped.
result<void> skip_title_rows(header_candidate& chosen) {
  sheet_header& header = chosen.header;
  const auto required = std::ranges::count_if(chosen.found, [](const auto* column) { return !column->is_optional(); });
  for (const csv_row& row : chosen.above) {
    if (row.is_comment) continue;
    if (row.filled_cells() > 1 || (required < 2 && row.cells.size() >= header.columns.size()))
      return at_sheet_line(row.line, "is above the header in line " + std::to_string(header.row.line) +
                                         "; delete it if it is a title, or move it down if it is a record");
    const std::string title = join(row.cells, "");
    header.warnings.push_back(at_sheet_line(row.line, "skipped the title " + in_quotes(title)).message);
  }
  return {};
}

/// Without declared columns, a title looks like the header of a single column.
result<void> check_single_column(std::string_view text, const sheet_header& header) {
  bool has_wider_row = false;
  for (const char separator : sheet_separators) {
    std::ignore = read_csv_rows(text, separator, header.row.line, [&](const csv_row& row) {
      has_wider_row = has_wider_row || row.filled_cells() > 1;
      return !has_wider_row;
    });
  }
  if (!has_wider_row) return {};
  return at_sheet_line(
      header.row.line,
      "looks like a title, because later rows have more cells; delete it, or declare the parameter's columns");
}

}  // namespace

result<sheet_header> find_sheet_header(std::string_view text, const v1::PlanParameter& parameter) {
  auto chosen = choose_header(text, parameter);
  if (!chosen) return chosen.failure();
  auto checked = check_column_names(*chosen, parameter);
  if (checked) checked = skip_title_rows(*chosen);
  if (checked && chosen->found.empty() && chosen->header.row.filled_cells() == 1)
    checked = check_single_column(text, chosen->header);
  if (!checked) return checked.failure();
  return std::move(chosen->header);
}

}  // namespace hive::hivectl
