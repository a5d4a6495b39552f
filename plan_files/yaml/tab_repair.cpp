#include "plan_files/yaml/tab_repair.hpp"

#include <algorithm>
#include <cstddef>

namespace hive::plan_files {
namespace {

constexpr std::string_view line_blanks = " \t";

/// '|' or '>' if the line opens a block scalar; otherwise 0.
char block_opened_by(std::string_view line) {
  line = line.substr(0, line.find(" #"));
  line = line.substr(0, line.find_last_not_of(line_blanks) + 1);
  const std::string_view last = line.substr(line.find_last_of(line_blanks) + 1);
  const bool is_header = (last.starts_with('|') || last.starts_with('>')) &&
                         last.find_first_not_of("+-123456789", 1) == std::string_view::npos;
  return is_header ? last.front() : '\0';
}

/// Follows the block scalars of a file, line by line.
class tab_repairer {
 public:
  explicit tab_repairer(std::string_view escaped_tab) : escaped_tab_(escaped_tab) {}

  void copy(std::string_view line, std::string& to) {
    const std::size_t indent = std::min(line.find_first_not_of(' '), line.size());
    const std::string_view text = line.substr(std::min(line.find_first_not_of(line_blanks), line.size()));
    const bool begins_block = block_ != 0 && block_indent_ == 0 && !text.empty() && indent > header_indent_;
    if (begins_block) block_indent_ = indent;
    if (begins_block && block_ == '|' && line[indent] == '\t') {
      to.append(indent, ' ').append(escaped_tab_).append(line.substr(indent + 1));
    } else if (block_ != 0 && block_indent_ != 0 && indent >= block_indent_) {
      to += line;
    } else if (!text.empty()) {
      const bool is_comment = text.front() == '#';
      to += is_comment ? text : line;
      block_ = is_comment ? '\0' : block_opened_by(line);
      block_indent_ = 0;
      header_indent_ = indent;
    }
  }

 private:
  std::string_view escaped_tab_;
  char block_ = 0;
  std::size_t header_indent_ = 0;
  std::size_t block_indent_ = 0;  // 0: its first line has not come yet
};

}  // namespace

std::string with_repaired_tabs(std::string_view yaml, std::string_view escaped_tab) {
  if (yaml.find('\t') == std::string_view::npos) return std::string{yaml};
  std::string repaired;
  repaired.reserve(yaml.size());
  tab_repairer lines{escaped_tab};
  while (!yaml.empty()) {
    const std::size_t end = std::min(yaml.find_first_of("\r\n"), yaml.size());
    lines.copy(yaml.substr(0, end), repaired);
    repaired += yaml.substr(end, 1);
    yaml.remove_prefix(std::min(end + 1, yaml.size()));
  }
  return repaired;
}

}  // namespace hive::plan_files
