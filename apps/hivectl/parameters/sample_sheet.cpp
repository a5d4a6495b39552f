#include "apps/hivectl/parameters/sample_sheet.hpp"

#include <algorithm>
#include <cerrno>
#include <fstream>
#include <set>
#include <system_error>
#include <utility>

#include "apps/hivectl/parameters/column_names.hpp"
#include "apps/hivectl/parameters/sheet_header.hpp"
#include "base/argument_limits.hpp"
#include "base/file_io.hpp"
#include "base/text.hpp"
#include "base/text_file.hpp"
#include "base/utf8.hpp"
#include "core/expr/json.hpp"
#include "core/expr/spelling.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::hivectl {
namespace {

using core::in_quotes;

constexpr std::size_t sheet_bytes_max = 32UL << 20U;

error bad_sheet(std::string message) { return {errc::invalid_argument, std::move(message), {}}; }

result<std::string> read_sheet_text(const std::string& path) {
  std::ifstream file{path, std::ios::binary};
  if (!file) return error{errc::not_found, "cannot be opened: " + std::generic_category().message(errno), {}};
  std::string bytes = read_up_to(file, sheet_bytes_max + 1);
  if (file.bad()) return bad_sheet("cannot be read as a sheet; a folder needs a parameter with `type: object`");
  if (bytes.size() > sheet_bytes_max) return bad_sheet("is larger than 32 MiB; split it between several plans");
  if (bytes.starts_with("PK\3\4") || bytes.starts_with("\xD0\xCF\x11\xE0"))
    return bad_sheet("is a spreadsheet workbook or an archive; save the sheet as CSV");
  if (bytes.starts_with("\x1F\x8B")) return bad_sheet("is compressed; unpack it first");
  if (const std::string name = to_lower(path);
      name.ends_with(".json") || name.ends_with(".yaml") || name.ends_with(".yml"))
    return bad_sheet("is not a CSV sheet; pass values in YAML or JSON with --params-file");
  auto text = decode_text_file(std::move(bytes));
  if (!text) return text;
  if (text->ends_with('\x1A')) text->pop_back();  // the end-of-file mark of DOS
  if (const std::size_t at = text->find('\0'); at != std::string::npos)
    return at_sheet_line(line_number_at(*text, at), "has a zero byte; save the sheet as CSV UTF-8");
  if (is_utf8(*text)) return text;
  const std::string repaired = as_utf8(*text);
  const auto at = static_cast<std::size_t>(std::ranges::mismatch(*text, repaired).in1 - text->begin());
  return at_sheet_line(line_number_at(*text, at), "is not UTF-8; save the sheet as CSV UTF-8");
}

result<plan_files::json> read_number_cell(std::string_view cell, bool is_integer, char separator) {
  const std::size_t point = cell.find('.');
  // Spreadsheets that separate cells with semicolons write 1234 as 1.234.
  const std::string_view whole = trim(cell.substr(0, point), "+-");
  if (separator == ';' && !is_integer && point != std::string_view::npos && cell.size() - point == 4 &&
      !whole.empty() && whole.size() <= 3 && whole.front() != '0')
    return bad_sheet(
        in_quotes(cell) +
        " is ambiguous in a sheet with semicolons; remove the point if it separates thousands, or else append a 0");
  const bool has_zero_fraction = is_integer && (cell.ends_with(".0") || cell.ends_with(".00"));
  const auto number = expr::read_number(has_zero_fraction ? cell.substr(0, cell.rfind('.')) : cell);
  if (!number || (is_integer && !number->is_int()))
    return bad_sheet(in_quotes(cell) + (is_integer ? " is not an integer; write only its digits"
                                                   : " is not a number; write it like 1234.5"));
  return plan_files::read_exact_json(expr::write_json(*number)).value_or(nullptr);
}

result<plan_files::json> read_sheet_cell(const std::string& cell, const v1::ParameterColumn* column, char separator) {
  using plan_files::json;
  if (column == nullptr) return json(cell);
  if (cell.empty() && column->is_optional()) return json(nullptr);
  if (cell.empty()) return bad_sheet("is empty; fill it in, or declare the column with `optional: true`");
  const bool is_integer = column->type() == v1::ParameterColumn::TYPE_INTEGER;
  if (is_integer || column->type() == v1::ParameterColumn::TYPE_NUMBER)
    return read_number_cell(cell, is_integer, separator);
  if (column->type() != v1::ParameterColumn::TYPE_BOOLEAN) return json(cell);
  const std::string word = to_lower(cell);
  if (word == "true" || word == "yes" || word == "1") return json(true);
  if (word == "false" || word == "no" || word == "0") return json(false);
  return bad_sheet(in_quotes(cell) + " is neither true nor false");
}

/// Whether a row names the header's columns, in any order and spelling. Two or more declared ones suffice if they are
/// all there.
bool is_another_header(const csv_row& row, const sheet_header& header) {
  std::set<std::string> cells;
  for (const std::string& cell : row.cells) cells.insert(loose_column_name(without_byte_order_mark(cell)));
  std::size_t declared_count = 0;
  bool has_all = true;
  for (const auto& [name, declared] : header.columns) {
    if (name.empty()) continue;
    const bool is_there = cells.contains(loose_column_name(name));
    if (declared != nullptr && !is_there) return false;
    if (declared != nullptr) ++declared_count;
    has_all = has_all && is_there;
  }
  return has_all || declared_count >= 2;
}

/// Refuses a row that is probably not a record, or whose cells have shifted.
result<void> check_sheet_row(const csv_row& row, const sheet_header& header) {
  if (row.is_comment)
    return bad_sheet("begins with '#'; delete the row if it is a comment, or else quote its first cell");
  if (without_byte_order_mark(join(row.cells)) == join(header.row.cells))
    return bad_sheet("repeats the header; delete it");
  if (is_another_header(row, header))
    return bad_sheet(
        "is a second header; give the rows below it the columns of the first, in their order, and delete it");
  const auto wrong_count = [&](const char* advice) {
    return bad_sheet("has " + plural(row.cells.size(), "cell") + ", but the header in line " +
                     std::to_string(header.row.line) + " names " + plural(header.columns.size(), "column") + advice);
  };
  for (std::size_t i = 0; i < row.cells.size(); ++i) {
    if (row.cells[i].empty()) continue;
    if (i >= header.columns.size())
      return wrong_count("; quote a cell that contains the separator, and delete any title row");
    if (header.columns[i].name.empty())
      return bad_sheet("has a value in column " + std::to_string(i + 1) +
                       ", which has no name in the header; name or delete that column");
  }
  if (row.cells.size() < header.columns.size())
    return wrong_count("; add the missing cells, even if they are empty, or delete the row");
  return {};
}

/// Adds the record's size as JSON to `bytes`, without the paths that references will replace.
result<plan_files::json> read_sheet_record(const csv_row& row, const sheet_header& header, std::size_t& bytes) {
  if (auto checked = check_sheet_row(row, header); !checked) return checked.failure();
  plan_files::json record = plan_files::json::object();
  for (std::size_t i = 0; i < header.columns.size(); ++i) {
    const auto& [name, declared] = header.columns[i];
    if (name.empty()) continue;
    auto value = read_sheet_cell(row.cells[i], declared, header.separator);
    if (!value) return bad_sheet("column " + in_quotes(name) + ": " + value.failure().message);
    const bool is_path = declared != nullptr && declared->type() == v1::ParameterColumn::TYPE_FILE;
    bytes += name.size() + std::string_view{R"("":,)"}.size() + (is_path ? 0 : row.cells[i].size());
    record.get_ref<plan_files::json::object_t&>().emplace_back(name, *std::move(value));
  }
  if (bytes > plan_arguments_bytes_max)
    return bad_sheet("the records exceed 8 MiB here; split the sheet between several plans");
  return record;
}

}  // namespace

result<sample_sheet> read_sample_sheet(const std::string& path, const v1::PlanParameter& parameter) {
  const auto text = read_sheet_text(path);
  if (!text) return text.failure();
  const auto header = find_sheet_header(*text, parameter);
  if (!header) return header.failure();
  sample_sheet sheet;
  sheet.warnings = header->warnings;
  std::size_t bytes = 0;
  result<void> added;
  const auto read = read_csv_rows(*text, header->separator, header->row.line, [&](const csv_row& row) {
    if (row.line == header->row.line) return true;
    auto record = read_sheet_record(row, *header, bytes);
    if (!record) {
      added = at_sheet_line(row.line, record.failure().message);
      return false;
    }
    sheet.records.push_back(*std::move(record));
    sheet.lines.push_back(row.line);
    return true;
  });
  if (!read) return read.failure();
  if (!added) return added.failure();
  if (sheet.records.empty()) sheet.warnings.emplace_back("has a header, but no records");
  return sheet;
}

}  // namespace hive::hivectl
