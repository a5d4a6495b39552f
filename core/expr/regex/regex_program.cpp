#include "core/expr/regex/regex_program.hpp"

#include <algorithm>

#include "core/expr/notation/characters.hpp"

namespace hive::expr {

void point_set::add_other_case() {
  const auto add_shared = [this](range part, char32_t first, char32_t last, int distance) {
    const char32_t from = std::max(part.first, first);
    const char32_t to = std::min(part.last, last);
    const auto moved = [distance](char32_t point) { return static_cast<char32_t>(static_cast<int>(point) + distance); };
    if (from <= to) add(moved(from), moved(to));
  };
  const std::vector<range> before = ranges_;
  for (const range part : before) {
    add_shared(part, U'a', U'z', 'A' - 'a');
    add_shared(part, U'A', U'Z', 'a' - 'A');
  }
}

void point_set::finish() {
  std::sort(ranges_.begin(), ranges_.end(), [](range left, range right) { return left.first < right.first; });
  std::vector<range> merged;
  for (const range part : ranges_) {
    if (!merged.empty() && part.first <= merged.back().last + 1) {
      merged.back().last = std::max(merged.back().last, part.last);
    } else {
      merged.push_back(part);
    }
  }
  ranges_ = std::move(merged);
  ascii_.fill(false);
  for (const range part : ranges_) {
    for (char32_t point = part.first; point <= part.last && point < ascii_.size(); ++point) ascii_[point] = true;
  }
}

void point_set::invert() {
  std::vector<range> inverted;
  char32_t next = 0;
  for (const range part : ranges_) {
    if (part.first > next) inverted.push_back({next, part.first - 1});
    next = part.last + 1;
  }
  if (next <= code_point_max) inverted.push_back({next, code_point_max});
  ranges_ = std::move(inverted);
  finish();
}

bool point_set::contains(char32_t point) const {
  if (point < ascii_.size()) return ascii_[point];
  const auto after = std::upper_bound(ranges_.begin(), ranges_.end(), point,
                                      [](char32_t wanted, range part) { return wanted < part.first; });
  return after != ranges_.begin() && point <= std::prev(after)->last;
}

}  // namespace hive::expr
