#include "core/expr/shell/evaluated_words.hpp"

#include "core/expr/shell/command_words.hpp"

namespace hive::expr {
namespace {

bool has_any_after(std::string_view text, std::string_view start, std::string_view letters) {
  return text.find_first_of(letters, text.find(start)) != std::string_view::npos;
}

bool has_subscript_code(std::string_view word) { return has_any_after(word, "[", "$`"); }

bool is_numeric_comparison(std::string_view word) { return is_among(word, {"-eq", "-ne", "-lt", "-le", "-gt", "-ge"}); }

}  // namespace

bool evaluated_words::runs_code(std::string_view word, const place& at) {
  const bool has_code = has_subscript_code(word);
  bool runs = false;
  if (at.is_in_test) {
    runs =
        (follows_code_ && is_numeric_comparison(word)) || (has_code && (follows_comparison_ || follows_name_option_));
  } else if (at.is_in_array) {
    runs = has_code && word.starts_with('[') && has_any_after(word, "]", "=");
  } else {
    runs = evaluates(word);
  }
  follows_code_ = has_code;
  note(word);
  return runs;
}

bool evaluated_words::evaluates(std::string_view word) const {
  const bool has_code = has_subscript_code(word);
  if (is_among(program_, {"[", "test", "printf"})) return has_code && (follows_name_option_ || word.starts_with("-v"));
  if (is_among(program_, {"let", "read", "unset", "wait"})) return has_code;
  if (!is_among(program_, {"declare", "typeset", "local", "readonly", "export"})) return false;
  if (assigns_arrays_ && has_any_after(word, "=(", "$`<>")) return true;
  return has_code && (evaluates_values_ || word.find('[') < word.find('='));
}

void evaluated_words::note(std::string_view word) {
  follows_comparison_ = is_numeric_comparison(word);
  follows_name_option_ = word == "-v";
  if (word.starts_with('-')) {
    evaluates_values_ = evaluates_values_ || has_any_after(word, "-", "in");
    assigns_arrays_ = assigns_arrays_ || has_any_after(word, "-", "aA");
  } else if (program_.empty() && word.find('=') == std::string_view::npos && !is_among(word, {"builtin", "command"})) {
    program_ = word;
  }
}

}  // namespace hive::expr
