#include "apps/hivectl/parameters/csv_rows.hpp"

#include <csv.h>
#include <algorithm>

namespace hive::hivectl {
namespace {

constexpr std::size_t row_cells_max = 16'384;

bool has_comment_mark(std::string_view text) { return text == "#" || text.starts_with("# ") || text.starts_with("##"); }

/// Whether the quotes in a line are ordinary characters, as they are in comments and in most tab-separated files.
bool has_literal_quotes(std::string_view line, char separator) {
  if (has_comment_mark(line)) return true;
  if (separator != '\t' || line.find('\t') == std::string_view::npos) return false;
  for (std::size_t at = line.find('"'); at != std::string_view::npos; at = line.find('"', at + 1)) {
    const std::size_t before = line.substr(0, at).find_last_not_of(' ');
    if (before == std::string_view::npos || line[before] == '\t') return false;
  }
  return true;
}

/// libcsv's parser. It gets one line at a time, because it does not count lines itself.
class csv_row_parser {
 public:
  csv_row_parser(char separator, bool is_lenient) : separator_(separator), is_lenient_(is_lenient) {
    csv_init(&parser_, CSV_STRICT | CSV_STRICT_FINI | CSV_REPALL_NL);
    csv_set_delim(&parser_, static_cast<unsigned char>(separator));
    csv_set_blk_size(&parser_, 64U << 10U);
  }
  csv_row_parser(const csv_row_parser&) = delete;
  csv_row_parser& operator=(const csv_row_parser&) = delete;
  csv_row_parser(csv_row_parser&&) = delete;
  csv_row_parser& operator=(csv_row_parser&&) = delete;
  ~csv_row_parser() { csv_free(&parser_); }

  /// `text` has no line break. One within a quoted cell becomes LF, whatever the file has.
  bool feed(std::string_view text, std::size_t line) {
    if (is_complete_) {
      if (is_lenient_) text.remove_prefix(std::min(text.find_first_not_of(' '), text.size()));  // an indented comment
      row_ = {line, text.starts_with('#'), {}};
      // A sheet has no zero bytes, so that character turns quoting off.
      csv_set_quote(&parser_, is_lenient_ && has_literal_quotes(text, separator_) ? 0 : CSV_QUOTE);
    }
    is_complete_ = false;
    return parse(text) && parse("\n");
  }
  [[nodiscard]] bool is_complete() const { return is_complete_; }
  [[nodiscard]] const csv_row& row() const { return row_; }

 private:
  bool parse(std::string_view text) {
    return csv_parse(&parser_, text.data(), text.size(), on_cell, on_row, this) == text.size();
  }
  static void on_cell(void* data, std::size_t size, void* self) noexcept {
    auto& cells = static_cast<csv_row_parser*>(self)->row_.cells;
    if (cells.size() <= row_cells_max) cells.emplace_back(std::string_view{static_cast<const char*>(data), size});
  }
  static void on_row(int /*terminator*/, void* self) noexcept {
    static_cast<csv_row_parser*>(self)->is_complete_ = true;
  }

  char separator_;
  bool is_lenient_;
  csv_parser parser_{};
  csv_row row_;
  bool is_complete_ = true;
};

}  // namespace

std::size_t csv_row::filled_cells() const {
  return static_cast<std::size_t>(std::ranges::count_if(cells, [](const std::string& cell) { return !cell.empty(); }));
}

bool csv_row::is_plain_comment() const {
  return is_comment && (has_comment_mark(cells.front()) || filled_cells() == 1);
}

error at_sheet_line(std::size_t line, const std::string& message) {
  return {errc::invalid_argument, "line " + std::to_string(line) + ": " + message, {}};
}

result<void> read_csv_rows(const sheet_source& source, char separator, std::size_t first_line,
                           const std::function<bool(const csv_row&)>& visit) {
  csv_row_parser parser{separator, source.is_lenient};
  std::string_view text = source.text;
  for (std::size_t number = 1; !text.empty(); ++number) {
    const std::string_view line = text.substr(0, text.find_first_of("\r\n"));
    text.remove_prefix(line.size());
    text.remove_prefix(text.starts_with("\r\n") ? 2 : std::min<std::size_t>(text.size(), 1));
    if (number < first_line) continue;
    if (!parser.feed(line, number))
      return at_sheet_line(parser.row().line,
                           "a quote is misplaced; put the whole cell in quotes, and double each quote within it");
    const csv_row& row = parser.row();
    if (row.cells.size() > row_cells_max)
      return at_sheet_line(row.line, "has more than " + std::to_string(row_cells_max) + " cells");
    if (parser.is_complete() && row.filled_cells() != 0 && !visit(row)) return {};
  }
  if (!parser.is_complete()) return at_sheet_line(parser.row().line, "a quote is never closed");
  return {};
}

}  // namespace hive::hivectl
