#pragma once

#include <string_view>

#include "base/result.hpp"
#include "core/expr/budget.hpp"
#include "core/expr/regex/regex_program.hpp"

namespace hive::expr {

/// A regular expression in RE2's syntax without \p, \b, \B and \C; (?i) is about ASCII letters. It is matched by
/// following all its possibilities at once (Thompson 1968, as in Cox, "Regular Expression Matching: the Virtual Machine
/// Approach"), so that no expression takes more than text * expression. Immutable.
class regex {
 public:
  /// invalid_argument: no such expression, or one that is longer than 4 KiB or needs more than 10,000 instructions.
  static result<regex> parse(std::string_view pattern);

  /// Whether some part of the text, which must be UTF-8, matches. resource_exhausted: more steps than `cost` allows.
  [[nodiscard]] result<bool> matches(std::string_view text, budget& cost) const;

  /// What making it costs, in units of work.
  [[nodiscard]] std::uint64_t work() const { return program_.code.size() / 4 + 4 * program_.sets.size(); }
  static constexpr std::uint64_t work_max = 8'000;

 private:
  explicit regex(regex_program program) : program_(std::move(program)) {}

  regex_program program_;
};

}  // namespace hive::expr
