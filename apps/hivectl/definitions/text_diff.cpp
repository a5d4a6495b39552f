#include "apps/hivectl/definitions/text_diff.hpp"

#include <algorithm>
#include <cstdint>
#include <span>

namespace hive::hivectl {
namespace {

constexpr std::size_t context_lines = 3;
constexpr std::size_t compared_pairs_max = 16'000'000;

using line_span = std::span<const std::string_view>;

struct edit {
  char mark;  // ' ', '-' or '+'
  std::string_view line;
};

std::vector<std::string_view> split_lines(std::string_view text) {
  std::vector<std::string_view> lines;
  while (!text.empty()) {
    const std::size_t end = std::min(text.find('\n'), text.size());
    const std::string_view line = text.substr(0, end);
    lines.push_back(line.substr(0, line.size() - (line.ends_with('\r') ? 1 : 0)));
    text.remove_prefix(std::min(end + 1, text.size()));
  }
  return lines;
}

void add_edits(char mark, line_span lines, std::vector<edit>& edits) {
  for (const std::string_view line : lines) edits.push_back({mark, line});
}

/// Keeps the longest common subsequence of the lines, if they are few enough to find it.
void add_differences(line_span before, line_span after, std::vector<edit>& edits) {
  std::size_t row = 0;
  std::size_t column = 0;
  if (before.size() * after.size() <= compared_pairs_max) {
    const std::size_t width = after.size() + 1;
    std::vector<std::uint16_t> common((before.size() + 1) * width);  // of the lines from each pair on
    const auto at = [&](std::size_t i, std::size_t k) -> std::uint16_t& { return common[(i * width) + k]; };
    for (std::size_t i = before.size(); i-- > 0;) {
      for (std::size_t k = after.size(); k-- > 0;) {
        at(i, k) = before[i] == after[k] ? static_cast<std::uint16_t>(at(i + 1, k + 1) + 1)
                                         : std::max(at(i + 1, k), at(i, k + 1));
      }
    }
    while (row < before.size() && column < after.size()) {
      if (before[row] == after[column]) {
        edits.push_back({' ', before[row++]});
        ++column;
      } else if (at(row + 1, column) >= at(row, column + 1)) {
        edits.push_back({'-', before[row++]});
      } else {
        edits.push_back({'+', after[column++]});
      }
    }
  }
  add_edits('-', before.subspan(row), edits);
  add_edits('+', after.subspan(column), edits);
}

std::vector<edit> find_edits(line_span before, line_span after) {
  const std::size_t shorter = std::min(before.size(), after.size());
  std::size_t head = 0;
  while (head < shorter && before[head] == after[head]) ++head;
  std::size_t tail = 0;
  while (head + tail < shorter && before[before.size() - 1 - tail] == after[after.size() - 1 - tail]) ++tail;
  std::vector<edit> edits;
  add_edits(' ', before.first(head), edits);
  add_differences(before.subspan(head, before.size() - head - tail), after.subspan(head, after.size() - head - tail),
                  edits);
  add_edits(' ', before.last(tail), edits);
  return edits;
}

/// `passed`: the lines before the range.
std::string line_range(std::size_t passed, std::size_t count) {
  return std::to_string(passed + (count == 0 ? 0 : 1)) + "," + std::to_string(count);
}

}  // namespace

std::vector<std::string> unified_diff(std::string_view before, std::string_view after) {
  const std::vector<edit> edits = find_edits(split_lines(before), split_lines(after));
  std::vector<bool> is_shown(edits.size());
  for (std::size_t i = 0; i < edits.size(); ++i) {
    if (edits[i].mark == ' ') continue;
    const std::size_t end = std::min(edits.size(), i + context_lines + 1);
    for (std::size_t near = i - std::min(i, context_lines); near < end; ++near) is_shown[near] = true;
  }
  std::vector<std::string> lines;
  std::size_t old_lines = 0;
  std::size_t new_lines = 0;
  for (std::size_t i = 0; i < edits.size();) {
    if (!is_shown[i]) {
      ++old_lines;
      ++new_lines;
      ++i;
      continue;
    }
    const std::size_t header = lines.size();
    const std::size_t old_start = old_lines;
    const std::size_t new_start = new_lines;
    lines.emplace_back();
    for (; i < edits.size() && is_shown[i]; ++i) {
      lines.push_back(edits[i].mark + std::string{edits[i].line});
      if (edits[i].mark != '+') ++old_lines;
      if (edits[i].mark != '-') ++new_lines;
    }
    lines[header] = "@@ -" + line_range(old_start, old_lines - old_start) + " +" +
                    line_range(new_start, new_lines - new_start) + " @@";
  }
  return lines;
}

}  // namespace hive::hivectl
