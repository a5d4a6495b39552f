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

/// Whether a line begins like "a" "b", as R's write.table() writes it by default.
bool has_space_separators(std::string_view line) {
  return line.starts_with('"') && line.substr(std::min(line.find('"', 1), line.size())).starts_with(R"(" ")");
}

result<header_candidate> choose_header(const sheet_source& source, const v1::PlanParameter& parameter) {
  const std::string_view first = source.text.substr(0, source.text.find_first_of("\r\n"));
  const bool names_separator = first.starts_with("sep=") && first.size() == 5;  // as Excel reads it
  std::optional<header_candidate> best;
  std::vector<error> failures;
  std::string_view separators = names_separator ? first.substr(4) : sheet_separators;
  if (has_space_separators(first)) separators = " ";
  for (const char separator : separators) {
    std::vector<csv_row> above;
    const auto read = read_csv_rows(source, separator, names_separator ? 2 : 1, [&](const csv_row& row) {
      header_candidate next = take_as_header(row, separator, parameter);
      const bool is_comment = source.is_lenient && next.found.empty() && row.is_plain_comment();
      if (!is_comment && (!best || next.is_better_than(*best))) {
        next.above = above;
        best = std::move(next);
      }
      above.push_back(row);
      return (is_comment || !parameter.columns().empty()) && above.size() < header_rows_max;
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
    if (row.is_comment && !row.is_plain_comment())
      header.warnings.push_back(at_sheet_line(row.line, "skipped the comment " + in_quotes(join(row.cells))).message);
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
result<void> check_single_column(const sheet_source& source, const sheet_header& header) {
  bool has_wider_row = false;
  for (const char separator : sheet_separators) {
    std::ignore = read_csv_rows(source, separator, header.row.line, [&](const csv_row& row) {
      has_wider_row = has_wider_row || (row.filled_cells() > 1 && !row.is_plain_comment());
      return !has_wider_row;
    });
  }
  if (!has_wider_row) return {};
  return at_sheet_line(
      header.row.line,
      "looks like a title, because later rows have more cells; delete it, or declare the parameter's columns");
}

/// R's write.csv() and pandas leave the header's first cell empty. write.table() leaves it out, which looks like an
/// unquoted separator in every row, so it counts only if the rows are numbered and commas are not the separator.
void find_row_names(const sheet_source& source, sheet_header& header) {
  std::size_t count = 0;
  bool has_first_value = false;
  bool has_last_value = false;
  bool is_numbered = header.separator != ',';
  std::ignore = read_csv_rows(source, header.separator, header.row.line, [&](const csv_row& row) {
    if (row.line == header.row.line || row.is_comment) return true;
    has_first_value = has_first_value || !row.cells.front().empty();
    has_last_value = has_last_value || !row.cells.back().empty();
    is_numbered =
        is_numbered && row.cells.size() == header.row.cells.size() + 1 && row.cells.front() == std::to_string(++count);
    return is_numbered || !has_first_value;
  });
  if (is_numbered && has_last_value) header.columns.emplace(header.columns.begin());
  header.has_row_names = has_first_value && !header.columns.empty() && header.columns.front().name.empty();
  if (header.has_row_names)
    header.warnings.emplace_back("left out the first column, which has no name; to keep it, name it in the header");
}

}  // namespace

result<sheet_header> find_sheet_header(const sheet_source& source, const v1::PlanParameter& parameter) {
  auto chosen = choose_header(source, parameter);
  if (!chosen) return chosen.failure();
  auto checked = check_column_names(*chosen, parameter);
  if (checked) checked = skip_title_rows(*chosen);
  if (checked && chosen->found.empty() && chosen->header.row.filled_cells() == 1)
    checked = check_single_column(source, chosen->header);
  if (!checked) return checked.failure();
  chosen->header.is_confirmed = !chosen->found.empty();
  find_row_names(source, chosen->header);
  return std::move(chosen->header);
}

}  // namespace hive::hivectl
