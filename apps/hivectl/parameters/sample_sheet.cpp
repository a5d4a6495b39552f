#include "apps/hivectl/parameters/sample_sheet.hpp"

#include <algorithm>
#include <cerrno>
#include <fstream>
#include <set>
#include <span>
#include <system_error>
#include <utility>

#include "apps/hivectl/parameters/column_names.hpp"
#include "apps/hivectl/parameters/sheet_cells.hpp"
#include "apps/hivectl/parameters/sheet_header.hpp"
#include "apps/hivectl/parameters/sheet_sections.hpp"
#include "base/argument_limits.hpp"
#include "base/file_io.hpp"
#include "base/text.hpp"
#include "base/text_file.hpp"
#include "base/utf8.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::hivectl {
namespace {

using core::in_quotes;

constexpr std::size_t sheet_bytes_max = 32UL << 20U;
constexpr std::size_t named_lines_max = 10;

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

/// Whether a short row may lack only empty cells at its end. A lone cell may instead be a remark, or a whole row with
/// another separator. Programs that write row names write every cell.
bool can_be_padded(const csv_row& row, const sheet_header& header) {
  const auto is_required = [](const sheet_column& one) {
    return one.declared != nullptr && !one.declared->is_optional();
  };
  if (header.has_row_names || std::ranges::any_of(std::span{header.columns}.subspan(row.cells.size()), is_required))
    return false;
  return row.cells.size() > 1 || row.cells.front().find_first_of(" ,;\t|") == std::string::npos;
}

/// Refuses a row that is probably not a record, or whose cells have shifted.
result<void> check_sheet_row(const csv_row& row, const sheet_header& header, bool is_lenient) {
  if (without_byte_order_mark(join(row.cells)) == join(header.row.cells))
    return bad_sheet("repeats the header; delete it");
  if (is_another_header(row, header))
    return bad_sheet(
        "is a second header; give the rows below it the columns of the first, in their order, and delete it");
  if (row.is_comment)
    return bad_sheet("begins with '#'; put a space after that if the row is a comment, or else quote its first cell");
  const auto wrong_count = [&](const char* advice) {
    return bad_sheet("has " + plural(row.cells.size(), "cell") + ", but the header in line " +
                     std::to_string(header.row.line) + " names " + plural(header.columns.size(), "column") + advice);
  };
  for (std::size_t i = header.has_row_names ? 1 : 0; i < row.cells.size(); ++i) {
    if (row.cells[i].empty()) continue;
    if (i >= header.columns.size())
      return wrong_count(
          "; quote a cell that contains the separator, name a column of row names, and delete any title row");
    if (header.columns[i].name.empty())
      return bad_sheet("has a value in column " + std::to_string(i + 1) +
                       ", which has no name in the header; name or delete that column");
  }
  if (row.cells.size() < header.columns.size() && !(is_lenient && can_be_padded(row, header)))
    return wrong_count("; add the missing cells, even if they are empty, or delete the row");
  return {};
}

/// Turns the rows below a header into records.
class sheet_record_reader {
 public:
  sheet_record_reader(const sheet_source& source, const sheet_header& header)
      : source_(source), header_(header), cells_(header.separator), is_qiime_(header.row.is_comment) {}

  result<sample_sheet> read() && {
    result<void> added;
    const auto parsed = read_csv_rows(source_, header_.separator, header_.row.line, [&](const csv_row& row) {
      if (row.line != header_.row.line) added = add_row(row);
      if (!added) added = at_sheet_line(row.line, added.failure().message);
      return static_cast<bool>(added);
    });
    if (!parsed) return parsed.failure();
    if (!added) return added.failure();
    if (const auto checked = cells_.check_decimal_marks(); !checked) return checked.failure();
    sheet_.warnings = header_.warnings;
    if (!header_.is_confirmed) name_header();
    warn_of_lines(comment_lines_, "skipped as a comment");
    warn_of_lines(padded_lines_, "fewer cells than the header, so the last columns count as empty");
    if (sheet_.records.empty()) sheet_.warnings.emplace_back("has a header, but no records");
    return std::move(sheet_);
  }

 private:
  result<void> add_row(const csv_row& row) {
    if (row.cells.front().starts_with("#q2:") && row.is_comment) {  // a directive of QIIME 2
      is_qiime_ = true;
      return {};
    }
    const bool is_comment = is_qiime_ ? row.is_comment : row.is_plain_comment();
    if (source_.is_lenient && is_comment && !is_another_header(row, header_)) {
      comment_lines_.push_back(row.line);
      return {};
    }
    if (auto checked = check_sheet_row(row, header_, source_.is_lenient); !checked) return checked;
    if (row.cells.size() < header_.columns.size()) padded_lines_.push_back(row.line);
    return add_record(row);
  }

  result<void> add_record(const csv_row& row) {
    plan_files::json::object_t record;
    for (std::size_t i = 0; i < header_.columns.size(); ++i) {
      const auto& [name, declared] = header_.columns[i];
      if (name.empty()) continue;
      const std::string cell = i < row.cells.size() ? row.cells[i] : "";
      auto value = cells_.read(cell, declared, row.line);
      if (!value) return bad_sheet("column " + in_quotes(name) + ": " + value.failure().message);
      const bool is_path = declared != nullptr && declared->type() == v1::ParameterColumn::TYPE_FILE;
      bytes_ += name.size() + std::string_view{R"("":,)"}.size() + (is_path ? 0 : cell.size());
      record.emplace_back(name, *std::move(value));
    }
    if (bytes_ > plan_arguments_bytes_max)
      return bad_sheet("the records exceed 8 MiB here; split the sheet between several plans");
    sheet_.records.emplace_back(std::move(record));
    sheet_.lines.push_back(row.line);
    return {};
  }

  /// Nothing tells an undeclared header from a record or a comment. A plain list of ids seldom has a header.
  void name_header() {
    const csv_row& row = header_.row;
    const std::string text =
        at_sheet_line(row.line, "took " + in_quotes(join(row.cells)) +
                                    " as the header; if it is none, add one, and declare the parameter's `columns`")
            .message;
    if (row.is_comment || row.filled_cells() == 1) {
      sheet_.warnings.push_back(text);
    } else {
      sheet_.note = text;
    }
  }

  void warn_of_lines(const std::vector<std::size_t>& lines, const char* message) {
    if (lines.empty()) return;
    std::string text = lines.size() == 1 ? "line " : "lines ";
    text += join_first(lines, named_lines_max, [](std::size_t line) { return std::to_string(line); });
    sheet_.warnings.push_back(text + ": " + message);
  }

  const sheet_source& source_;
  const sheet_header& header_;
  sheet_cell_reader cells_;
  bool is_qiime_;  // in that format, no id begins with '#'
  sample_sheet sheet_;
  std::size_t bytes_ = 0;  // of the records as JSON, without the paths that references will replace
  std::vector<std::size_t> comment_lines_;
  std::vector<std::size_t> padded_lines_;
};

result<sample_sheet> read_sheet_table(const sheet_source& source, const v1::PlanParameter& parameter) {
  const auto header = find_sheet_header(source, parameter);
  if (!header) return header.failure();
  return sheet_record_reader{source, *header}.read();
}

/// Reads the first section that has the required columns. If none has, the error is about the first one.
result<sample_sheet> read_data_section(const std::vector<data_section>& sections, const v1::PlanParameter& parameter) {
  auto chosen = std::ranges::find_if(sections, [&](const data_section& section) {
    return static_cast<bool>(find_sheet_header({section.text(), /*is_lenient=*/true}, parameter));
  });
  if (chosen == sections.end()) chosen = sections.begin();
  auto sheet = read_sheet_table({chosen->text(), /*is_lenient=*/true}, parameter);
  if (sheet && sections.size() > 1)
    sheet->warnings.push_back("has several tables; read only " + in_quotes(chosen->name));
  return sheet;
}

}  // namespace

result<sample_sheet> read_sample_sheet(const std::string& path, const v1::PlanParameter& parameter) {
  const auto text = read_sheet_text(path);
  if (!text) return text.failure();
  if (auto sheet = read_sheet_table({*text, /*is_lenient=*/false}, parameter)) return sheet;
  if (const auto sections = find_data_sections(*text); !sections.empty()) return read_data_section(sections, parameter);
  return read_sheet_table({*text, /*is_lenient=*/true}, parameter);
}

}  // namespace hive::hivectl
