// The scanner's rules for values. A literal value never changes how the code around it is read, so it goes
// straight to the output. Submit can therefore judge each place without knowing the value.
#include <algorithm>
#include <utility>

#include "core/expr/notation/characters.hpp"
#include "core/expr/shell/shell_scanner.hpp"

namespace hive::expr {
namespace {

/// What the scanner sees in place of a text. evaluated_words finds code in it wherever bash would evaluate the word.
constexpr std::string_view worst_text = "(a[$(x)])";

error not_literal(const std::string& source, std::string_view why) {
  return {errc::invalid_argument,
          "${{ " + source + " }}: a strict plan cannot keep this value literal " + std::string{why},
          {}};
}

std::string literal_form(const shell_value& value, shell_context context) {
  if (context > shell_context::dollar_quotes) return as_shell_text(value.text, context);
  const bool is_quoted = value.is_quote && context != shell_context::dollar_quotes;
  std::string word = with_quoted_apostrophes(is_quoted ? value.text : as_shell_text(value.text, shell_context::word));
  if (context == shell_context::single_quotes) return word.substr(1, word.size() - 2);
  // An escape such as \x4 must not continue into the value.
  if (context == shell_context::dollar_quotes) return '\'' + word + "$'";
  return word;
}

}  // namespace

bool is_plain_integer(std::string_view text) {
  if (text == "0") return true;
  if (text.starts_with('-')) text.remove_prefix(1);
  return !text.empty() && text.front() != '0' && std::all_of(text.begin(), text.end(), is_digit);
}

error not_literal_for(const std::string& program, const std::string& source) {
  return not_literal(source,
                     "in code for " + program +
                         "; pass it through env or as an argument, or quote it yourself and mark it with raw()");
}

void shell_scanner::refuse_literal(const shell_value& value, std::string_view why) {
  fill_.failure = not_literal(value.source, why);
}

/// For a value that could end its here-document even with another end marker.
void shell_scanner::refuse_in_document(const shell_value& value) {
  const std::string problem =
      value.is_quote ? "quote() cannot protect a value" : "the value contains shell syntax, and cannot be quoted";
  fill_.failure = error{errc::invalid_argument,
                        "${{ " + value.source + " }}: " + problem + " at this place in the script; pass it through env",
                        {}};
}

/// In `{1..N}`, quotes would turn the range off.
bool shell_scanner::is_in_range(const command& in, shell_context context) const {
  if (context != shell_context::word || (!out_.ends_with("..") && !sees(".."))) return false;
  const std::size_t brace = in.word.find_last_of("{},/");
  return brace != std::string::npos && in.word[brace] == '{';
}

/// Whether several words, or none, can stand in the place of the current value.
bool shell_scanner::is_whole_argument(const command& in, shell_context context) const {
  constexpr std::string_view argument_ends = " \t\n;&|<>)";
  const bool takes_words = in.position == operand::none || in.position == operand::array_element;
  return context == shell_context::word_start && argument_ends.find(peek()) != std::string_view::npos && takes_words &&
         in.redirected == target::none && !in.is_at_name() && !in.is_case_subject;
}

std::string shell_scanner::literal_words(const shell_value& value) {
  std::string form;
  for (const std::string& text : value.words) {
    if (text.find(shell_hole) != std::string::npos || text.find('\x01') != std::string::npos)
      refuse_literal(value, "because it has the control character 0x00 or 0x01; pass it through env");
    form += (form.empty() ? "" : " ") + with_quoted_apostrophes(as_shell_text(text, shell_context::word));
  }
  return form;
}

/// The program that runs the current word as code, if there is one.
code_source shell_scanner::reader_of(const command& in) {
  using place = code_source::place;
  if (in.reader) return *in.reader;
  if (in.group_reader && in.redirected == target::here_string) return *in.group_reader;
  if (in.words.empty() || in.redirected == target::file) return {};
  if (in.redirected == target::here_string) {
    code_source found = find_code(in.words);
    return found.from == place::standard_input ? found : code_source{};
  }
  std::vector<std::string> words = in.words;
  words.emplace_back("x");
  code_source found = find_code(words);
  const bool is_code = (found.from == place::word && found.index == in.words.size()) || found.from == place::remaining;
  return is_code ? found : code_source{};
}

/// The values from `first_value` on are inside an expansion. Notes if a program runs the result as code.
void shell_scanner::note_evaluator(const command& in, std::size_t first_value, bool is_file) {
  if (first_value == fill_.next_value || !pay_for_words(in)) return;
  code_source reader = is_file ? find_code(in.words) : reader_of(in);
  if (is_file && reader.from != code_source::place::standard_input) return;
  for (shell_value& value : fill_.values.subspan(first_value, fill_.next_value - first_value)) {
    if (value.evaluator.empty()) value.evaluator = reader.program;
  }
}

/// Finding the reader of a word copies all words before it.
bool shell_scanner::pay_for_words(const command& in) {
  std::size_t bytes = 0;
  for (const std::string& one : in.words) bytes += one.size();
  if (!fill_.cost.spend_bytes(bytes)) fill_.failure = out_of_work(fill_.cost);
  return !fill_.failure;
}

void shell_scanner::place_value(command& in, shell_context context) {
  drop();
  shell_value& value = fill_.values[fill_.next_value++];
  if (fill_.is_uncertain || (fill_.differs_in_dash && !fill_.is_bash))
    return refuse_literal(value, "after code that hive cannot follow; pass it through env");
  // bash marks quoted text with these bytes, and in some places it doubles or drops them.
  if (value.text.find_first_of("\x01\x7F") != std::string::npos)
    return refuse_literal(value, "because it has the control character 0x01 or 0x7F; pass it through env");
  if (!pay_for_words(in)) return;
  const bool is_integer = is_plain_integer(value.text);
  const bool is_document = context == shell_context::here_document || context == shell_context::literal_lines;
  std::string form;
  if (restrictions_ > 0 || !has_quoting(context) || is_in_range(in, context)) {
    if (!is_integer) {
      return refuse_literal(value,
                            "in arithmetic, a subscript, a range or ${...}, or after >&; convert a number with int(), "
                            "or assign the value to a variable first");
    }
    // The sign must not become part of `x--1` or `${x:-1}`.
    const bool joins = out_.ends_with(has_quoting(context) ? ':' : '-') && value.text.starts_with('-');
    form = joins ? ' ' + value.text : value.text;
  } else if (!is_integer && fill_.strips_tabs) {
    return refuse_literal(value, "after <<-, which removes tabs; use <<");
  } else if (!is_integer && fill_.open_documents > (is_document ? 1U : 0U)) {
    return refuse_literal(value, "in a command inside a here-document; assign it to a variable first");
  } else if (value.is_list && is_whole_argument(in, context)) {
    form = literal_words(value);
  } else {
    form = literal_form(value, context);
  }
  if (!fill_.cost.spend_bytes(form.size() + in.word.size())) fill_.failure = out_of_work(fill_.cost);
  value.evaluator = reader_of(in).program;
  value.is_command = context <= shell_context::word && in.is_at_name();
  out_ += form;
  in.word += is_integer ? "+1" : worst_text;
  in.is_in_word = true;
  in.is_literal = false;
  if (!is_integer) in.suspect = &value;
}

/// After a `$`: puts braces around a variable's name that a value would otherwise continue.
void shell_scanner::end_name_before_value() {
  std::string name;
  std::size_t length = 0;
  while (is_name_part(peek(length)) || (peek(length) == '\\' && peek(length + 1) == '\n')) {
    if (peek(length) == '\\') {
      length += 2;
    } else {
      name += peek(length++);
    }
  }
  if (name.empty() || !is_name_start(name.front()) || peek(length) != shell_hole) return;
  rest_.resize(rest_.size() - length);
  put_back('{' + name + '}');
}

result<std::string> fill_literal_script(std::string_view script, std::span<shell_value> values, budget& cost,
                                        std::string_view shell, bool follows_groups) {
  if (values.empty()) return std::string{script};
  if (!cost.spend_bytes(script.size())) return out_of_work(cost);
  shell_fill fill{values, cost};
  fill.is_bash = shell == "bash";
  fill.follows_groups = follows_groups;
  std::string filled = shell_scanner{script, fill}.script();
  if (fill.failure) return *std::move(fill.failure);
  for (const shell_value& value : values) {
    if (takes_shell_code(value.evaluator) && !is_plain_integer(value.text))
      return not_literal_for(value.evaluator, value.source);
  }
  return filled;
}

}  // namespace hive::expr
