#include "apps/hivectl/parameters/sheet_cells.hpp"

#include <algorithm>

#include "apps/hivectl/parameters/csv_rows.hpp"
#include "base/text.hpp"
#include "core/expr/json.hpp"
#include "core/expr/spelling.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::hivectl {
namespace {

error bad_cell(std::string_view cell, const char* problem) {
  return {errc::invalid_argument, core::in_quotes(cell) + " " + problem, {}};
}

plan_files::json number_as_json(const expr::value& number) {
  return plan_files::read_exact_json(expr::write_json(number)).value_or(nullptr);
}

bool could_separate_thousands(std::string_view number, std::size_t mark) {
  const std::string_view whole = trim(number.substr(0, mark), "+-");
  return number.size() - mark == 4 && !whole.empty() && whole.size() <= 3 && whole.front() != '0';
}

result<plan_files::json> read_integer_cell(const std::string& cell) {
  std::string digits = cell.substr(0, cell.find_first_of(".,e"));
  const std::string rest = cell.substr(digits.size());
  // R writes 100000 as 1e+05. A spreadsheet's 1.23457E+11 has lost digits, and stays an error.
  const auto zeros =
      !digits.empty() && rest.starts_with("e+") ? parse_number<std::uint8_t>(rest.substr(2)) : std::nullopt;
  const bool is_whole = zeros || rest.empty() || rest == ".0" || rest == ".00" || rest == ",0" || rest == ",00";
  const auto number = expr::read_number(digits.append(zeros.value_or(0), '0'));
  if (!is_whole || !number || !number->is_int()) return bad_cell(cell, "is not an integer; write only its digits");
  return number_as_json(*number);
}

result<plan_files::json> read_boolean_cell(const std::string& cell) {
  const std::string word = to_lower(cell);
  if (word == "true" || word == "yes" || word == "1") return plan_files::json(true);
  if (word == "false" || word == "no" || word == "0") return plan_files::json(false);
  return bad_cell(cell, "is neither true nor false");
}

}  // namespace

result<plan_files::json> sheet_cell_reader::read(const std::string& cell, const v1::ParameterColumn* column,
                                                 std::size_t line) {
  using plan_files::json;
  if (column == nullptr) return json(cell);
  const bool is_integer = column->type() == v1::ParameterColumn::TYPE_INTEGER;
  const bool is_number = column->type() == v1::ParameterColumn::TYPE_NUMBER;
  const bool is_boolean = column->type() == v1::ParameterColumn::TYPE_BOOLEAN;
  // "NA" is valid text, and a file can have that name.
  const bool is_missing =
      cell == missing_value_mark && (is_integer || is_number || is_boolean || column->external() != 0);
  if (column->is_optional() && (cell.empty() || is_missing)) return json(nullptr);
  if (cell.empty())
    return error{errc::invalid_argument, "is empty; fill it in, or declare the column with `optional: true`", {}};
  if (is_integer) return read_integer_cell(cell);
  if (is_number) return read_number(cell, line);
  if (is_boolean) return read_boolean_cell(cell);
  return json(cell);
}

result<plan_files::json> sheet_cell_reader::read_number(const std::string& cell, std::size_t line) {
  std::string with_point = cell;
  std::ranges::replace(with_point, ',', '.');
  const auto number = expr::read_number(with_point);
  if (!number) return bad_cell(cell, "is not a number; write it like 1234.5");
  if (const std::size_t mark = with_point.find('.'); mark != std::string::npos) {
    const bool is_comma = cell[mark] == ',';
    mark_use& use = is_comma ? comma_ : point_;
    if (!could_separate_thousands(cell, mark)) {
      use.is_decimal = true;
    } else if (!use.ambiguity) {
      use.ambiguity =
          at_sheet_line(line, core::in_quotes(cell) + " is ambiguous in this sheet; remove the " +
                                  (is_comma ? "comma" : "point") + " if it separates thousands, or else append a 0");
    }
  }
  return number_as_json(*number);
}

result<void> sheet_cell_reader::check_decimal_marks() const {
  if (comma_.ambiguity && (!comma_.is_decimal || point_.is_decimal)) return *comma_.ambiguity;
  // Spreadsheets that separate cells with semicolons write 1234 as 1.234.
  if (point_.ambiguity && (separator_ == ';' || comma_.is_decimal)) return *point_.ambiguity;
  return {};
}

}  // namespace hive::hivectl
