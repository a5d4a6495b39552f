#pragma once

#include <array>
#include <cstdint>
#include <vector>

namespace hive::expr {

/// A set of code points.
class point_set {
 public:
  struct range {
    char32_t first = 0;
    char32_t last = 0;
  };

  void add(char32_t first, char32_t last) { ranges_.push_back({first, last}); }
  void add(const point_set& other) { ranges_.insert(ranges_.end(), other.ranges_.begin(), other.ranges_.end()); }

  /// The other case of each ASCII letter in it.
  void add_other_case();

  /// Sorts it; must stand before contains() and invert().
  void finish();
  void invert();

  [[nodiscard]] bool contains(char32_t point) const;

 private:
  std::vector<range> ranges_;
  std::array<bool, 128> ascii_{};  // the same for the most frequent ones
};

enum class regex_operation : std::uint8_t {
  point,  // takes the code point `operand`
  set,    // takes one of the set number `operand`
  split,  // goes on at `first` and at `second`
  jump,   // goes on at `first`, and so do the following if they hold here
  text_begin,
  text_end,
  line_begin,
  line_end,
  match,  // last: what stands before it and behind jump is an anchor
};

/// Targets are relative to the instruction itself, so that a piece of code can be copied and moved.
struct regex_instruction {
  regex_operation operation = regex_operation::match;
  std::int32_t first = 1;
  std::int32_t second = 0;
  std::uint32_t operand = 0;
};

using regex_code = std::vector<regex_instruction>;

struct regex_program {
  regex_code code;
  std::vector<point_set> sets;
  /// The ASCII characters that a match can begin with, and whether it can begin with another one; both true for all if
  /// it can be empty.
  std::array<bool, 128> starts{};
  bool has_other_start = false;
};

}  // namespace hive::expr
