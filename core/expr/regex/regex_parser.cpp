#include "core/expr/regex/regex_parser.hpp"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/utf8.hpp"
#include "core/expr/notation/characters.hpp"
#include "core/expr/regex/regex_classes.hpp"

namespace hive::expr {
namespace {

constexpr std::size_t pattern_bytes_max = 4096;
constexpr std::size_t instructions_max = 10'000;
constexpr std::size_t depth_max = 64;
constexpr std::uint32_t repetitions_max = 1000;  // as in RE2

using operation = regex_operation;

std::int32_t distance(std::size_t instructions) { return static_cast<std::int32_t>(instructions); }

void append(regex_code& code, const regex_code& more) { code.insert(code.end(), more.begin(), more.end()); }

/// `once` or nothing.
regex_code optional_code(const regex_code& once) {
  regex_code code{{operation::split, 1, distance(once.size() + 1)}};
  append(code, once);
  return code;
}

/// `once`, any number of times.
regex_code star_code(const regex_code& once) {
  regex_code code = optional_code(once);
  code.front().second += 1;
  code.push_back({operation::jump, -distance(once.size() + 1)});
  return code;
}

struct repetition {
  std::uint32_t least = 0;
  std::optional<std::uint32_t> most;
};

struct regex_flags {
  bool ignores_case = false;
  bool has_lines = false;          // (?m)
  bool dot_takes_newline = false;  // (?s)
};

class regex_parser {
 public:
  explicit regex_parser(std::string_view pattern) : text_(pattern) {}

  result<regex_program> program() {
    auto code = alternatives();
    if (!code) return code.failure();
    if (offset_ < text_.size()) return refuse("a ')' without '('");
    code->push_back({operation::match});
    program_.code = std::move(*code);
    return std::move(program_);
  }

 private:
  [[nodiscard]] error refuse(const std::string& what) const {
    return {errc::invalid_argument, "the regular expression '" + std::string{text_} + "' has " + what, {}};
  }
  [[nodiscard]] bool sees(std::string_view wanted) const { return text_.substr(offset_, wanted.size()) == wanted; }
  bool take(std::string_view wanted) {
    if (!sees(wanted)) return false;
    offset_ += wanted.size();
    return true;
  }

  result<regex_code> alternatives() {
    if (++depth_ > depth_max) return refuse("groups nested more than 64 levels deep");
    std::vector<regex_code> choices;
    do {
      auto choice = sequence();
      if (!choice) return choice;
      choices.push_back(std::move(*choice));
    } while (!is_quoted_ && take("|"));
    --depth_;
    return choose(choices);
  }

  /// Each but the last: a split to it or to the next one, and behind it a jump to the end.
  result<regex_code> choose(std::vector<regex_code>& choices) {
    if (choices.size() == 1) return std::move(choices.front());
    std::size_t size = 2 * (choices.size() - 1);
    for (const regex_code& choice : choices) size += choice.size();
    if (size > instructions_max) return too_long();
    regex_code code;
    code.reserve(size);
    for (std::size_t i = 0; i + 1 < choices.size(); ++i) {
      code.push_back({operation::split, 1, distance(choices[i].size() + 2)});
      append(code, choices[i]);
      code.push_back({operation::jump, distance(size - code.size())});
    }
    append(code, choices.back());
    return code;
  }

  result<regex_code> sequence() {
    regex_code code;
    while (offset_ < text_.size() && (is_quoted_ || (!sees("|") && !sees(")")))) {
      auto next = repeated();
      if (!next) return next;
      if (code.empty()) {
        code = std::move(*next);
      } else {
        append(code, *next);
      }
      if (code.size() > instructions_max) return too_long();
    }
    return code;
  }

  [[nodiscard]] error too_long() const { return refuse("more than 10,000 instructions"); }

  result<regex_code> repeated() {
    auto once = atom();
    if (!once || is_quoted_) return once;
    const auto times = repetition_sign();
    if (!times) return times.failure();
    if (!*times) return once;
    take("?");  // the shortest match is a match too
    const auto again = repetition_sign();
    if (!again) return again.failure();
    if (*again) return refuse("two repetitions in a row");
    return repeat(*once, **times);
  }

  result<std::optional<repetition>> repetition_sign() {
    if (take("*")) return std::optional{repetition{0, {}}};
    if (take("+")) return std::optional{repetition{1, {}}};
    if (take("?")) return std::optional{repetition{0, 1}};
    const std::size_t begin = offset_;
    if (take("{")) {
      const auto least = count();
      auto most = least;
      if (take(",")) most = count();
      if (least && take("}")) {
        const bool is_open = text_[offset_ - 2] == ',';
        if (*least > repetitions_max || (!is_open && *most > repetitions_max)) {
          return refuse("more than 1000 repetitions");
        }
        if (!is_open && *most < *least) return refuse("a repetition whose maximum is below its minimum");
        return std::optional{repetition{*least, is_open ? std::nullopt : most}};
      }
    }
    offset_ = begin;  // any other { is itself
    return std::optional<repetition>{};
  }

  std::optional<std::uint32_t> count() {
    const std::size_t begin = offset_;
    std::uint32_t number = 0;
    for (; offset_ < text_.size() && is_digit(text_[offset_]); ++offset_) {
      number = std::min(repetitions_max + 1, number * 10 + static_cast<std::uint32_t>(text_[offset_] - '0'));
    }
    return offset_ > begin ? std::optional{number} : std::nullopt;
  }

  result<regex_code> repeat(const regex_code& once, repetition times) {
    const std::size_t copies = std::max<std::size_t>(times.least + 1, times.most.value_or(0));
    if (copies * (once.size() + 1) > instructions_max) return too_long();
    regex_code code;
    for (std::uint32_t i = 0; i < times.least; ++i) append(code, once);
    if (!times.most) {
      append(code, star_code(once));
      return code;
    }
    // a{0,3} is (a(a(a)?)?)?: each may leave to the end.
    const std::size_t optional = *times.most - times.least;
    for (std::size_t i = 0; i < optional; ++i) {
      code.push_back({operation::split, 1, distance((optional - i) * (once.size() + 1))});
      append(code, once);
    }
    return code;
  }

  result<regex_code> atom() {
    if (is_quoted_ || take("\\Q")) return quoted();
    if (take("(")) return group();
    if (take("[")) {
      auto members = parse_class(text_, offset_, flags_.ignores_case);
      return members ? set_code(std::move(*members)) : result<regex_code>{refuse(members.failure().message)};
    }
    if (take(".")) return dot();
    if (take("^")) return regex_code{{flags_.has_lines ? operation::line_begin : operation::text_begin}};
    if (take("$")) return regex_code{{flags_.has_lines ? operation::line_end : operation::text_end}};
    if (take("\\A")) return regex_code{{operation::text_begin}};
    if (take("\\z")) return regex_code{{operation::text_end}};
    if (sees("*") || sees("+") || sees("?")) return refuse("nothing to repeat");
    if (!sees("\\")) return point_code(next_code_point(text_, offset_));
    auto escape = parse_escape(text_, offset_);
    if (!escape) return refuse(escape.failure().message);
    if (const auto* point = std::get_if<char32_t>(&*escape)) return point_code(*point);
    return set_code(std::get<point_set>(std::move(*escape)));
  }

  /// One character of \Q...\E; nothing at its end.
  result<regex_code> quoted() {
    is_quoted_ = !take("\\E") && offset_ < text_.size();
    if (!is_quoted_) return regex_code{};
    auto code = point_code(next_code_point(text_, offset_));
    // What follows \E repeats the last character.
    if (take("\\E")) is_quoted_ = false;
    return code;
  }

  result<regex_code> group() {
    const regex_flags outer = flags_;
    if (take("?")) {
      if (take("P<") || take("<")) {
        while (offset_ < text_.size() && is_name_part(text_[offset_])) ++offset_;
        if (text_[offset_ - 1] == '<' || !take(">")) return refuse("a group with a bad name");
      } else {
        const auto has_contents = flags();
        if (!has_contents) return has_contents.failure();
        if (!*has_contents) return regex_code{};
      }
    }
    auto code = alternatives();
    if (code && !take(")")) return refuse("a '(' without ')'");
    flags_ = outer;
    return code;
  }

  /// What follows "(?": true if it ends with ':', so that a group begins; false if the flags hold for the rest.
  result<bool> flags() {
    bool is_on = true;
    for (; offset_ < text_.size(); ++offset_) {
      switch (text_[offset_]) {
        case 'i':
          flags_.ignores_case = is_on;
          break;
        case 'm':
          flags_.has_lines = is_on;
          break;
        case 's':
          flags_.dot_takes_newline = is_on;
          break;
        case 'U':
          break;  // which match is found does not matter
        case '-':
          if (!is_on) return refuse("an unknown kind of group");
          is_on = false;
          break;
        case ':':
          ++offset_;
          return true;
        case ')':
          ++offset_;
          return false;
        default:
          return refuse("an unknown kind of group");
      }
    }
    return refuse("a '(' without ')'");
  }

  regex_code dot() {
    point_set members;
    if (!flags_.dot_takes_newline) members.add(U'\n', U'\n');
    members.finish();
    members.invert();
    return set_code(std::move(members));
  }

  regex_code set_code(point_set members) {
    program_.sets.push_back(std::move(members));
    return {{operation::set, 1, 0, static_cast<std::uint32_t>(program_.sets.size() - 1)}};
  }

  regex_code point_code(char32_t point) {
    const bool has_case = point < 0x80 && is_name_start(static_cast<char>(point)) && point != U'_';
    if (!flags_.ignores_case || !has_case) return {{operation::point, 1, 0, static_cast<std::uint32_t>(point)}};
    point_set both;
    both.add(point, point);
    both.add_other_case();
    both.finish();
    return set_code(std::move(both));
  }

  std::string_view text_;
  std::size_t offset_ = 0;
  std::size_t depth_ = 0;
  bool is_quoted_ = false;
  regex_flags flags_;
  regex_program program_;
};

}  // namespace

result<regex_program> parse_regex(std::string_view pattern) {
  if (pattern.size() > pattern_bytes_max) {
    return error{errc::invalid_argument, "the regular expression is longer than 4096 bytes", {}};
  }
  if (!is_utf8(pattern)) return error{errc::invalid_argument, "the regular expression is not UTF-8", {}};
  return regex_parser{pattern}.program();
}

}  // namespace hive::expr
