#include "core/expr/shell/shell_script.hpp"

#include <algorithm>
#include <utility>

#include "core/expr/shell/shell_scanner.hpp"

namespace hive::expr {
namespace {

bool is_unquoted_context(shell_context context) {
  return context <= shell_context::single_word || context == shell_context::braces;
}

/// For the result of quote().
std::string_view without_quotes(const shell_value& value) {
  return std::string_view{value.text}.substr(1, value.text.size() - 2);
}

/// Whether results of quote() have anything that a second expansion could turn into a command.
bool could_be_expanded(std::string text) {
  constexpr std::string_view apostrophe = R"('\'')";
  for (std::size_t at = text.find(apostrophe); at != std::string::npos; at = text.find(apostrophe, at))
    text.replace(at, apostrophe.size(), apostrophe.size(), '_');
  return text.find_first_of("$`\\<>[]") != std::string::npos;
}

/// For text in single quotes. The result stays one word even for a shell that takes these quotes for closing ones.
std::string with_blanks_escaped(std::string_view text) {
  std::string out;
  for (const char letter : text) {
    const bool is_blank = letter == ' ' || letter == '\t';
    out += is_blank ? std::string{'\'', '\\', letter, '\''} : std::string{letter};
  }
  return out;
}

/// The shell splits the variables in `env NAME=VALUE`, and a second word would be the command.
bool is_split_setting(const shell_value& value, shell_context context, const std::vector<std::string>& words_before) {
  return context == shell_context::single_word && !words_before.empty() && !value.has_quote &&
         value.text.find('$') != std::string::npos;
}

/// The form of a value that only this shell reads.
std::string form_of(const shell_value& value, shell_context context, char next, bool keeps_quotes) {
  if (value.has_quote && value.is_trusted && is_unquoted_context(context)) return value.text;
  // The script's own quotes take the place of those that quote() has added.
  if (value.is_quote && context == shell_context::single_quotes && !keeps_quotes)
    return std::string{without_quotes(value)};
  const bool may_expand = !value.has_quote || is_unquoted_context(context);
  return may_expand && is_harmless(value.text, context, next) ? value.text : as_shell_text(value.text, context);
}

}  // namespace

/// The program that runs the current word as code, if there is one.
code_source shell_scanner::reader_of(const command& in) {
  using place = code_source::place;
  if (in.reader) return *in.reader;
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

/// A safe form with the usual meaning of a bare value, in the places that have rules of their own.
std::optional<std::string> shell_scanner::equivalent_form(const command& in, const shell_value& value,
                                                          shell_context context, char next) {
  if (value.has_quote || context > shell_context::single_word || in.redirected != target::none) return std::nullopt;
  const std::string& text = value.text;
  const bool has_quotes = text.find_first_of("'\"\\") != std::string::npos;
  const auto is_harmless_without = [&](char letter) {
    std::string rest = text;
    std::replace(rest.begin(), rest.end(), letter, ' ');
    return !has_quotes && is_harmless(rest, context, next) ? std::optional{rest} : std::nullopt;
  };
  if (in.position == operand::array_element) return is_harmless_without('\n');
  if (in.position == operand::case_pattern && text.find("esac") == std::string::npos)
    return is_harmless_without('|') ? std::optional{text} : std::nullopt;
  // bash reads the result of a substitution as a regular expression, and a quoted one as fixed text.
  if (in.position == operand::regex && context != shell_context::single_word && !is_harmless(text, context, next))
    return "$(printf %s " + as_shell_text(text, context) + ")";
  if (is_split_setting(value, context, in.words) && !has_quotes && is_harmless(text, context, next))
    return '"' + text + '"';
  return std::nullopt;
}

/// The form that a nested shell needs for a value that follows `code`.
std::optional<std::string> shell_scanner::nested_form(const std::string& code, shell_value& value, bool is_bash) {
  if (!fill_.cost.spend_bytes(4 * code.size())) fill_.failure = out_of_work(fill_.cost);
  if (fill_.failure) return std::nullopt;
  shell_fill inner{{&value, 1}, fill_.cost, fill_.depth + 1};
  inner.is_bash = is_bash;
  const std::string filled = shell_scanner{code + shell_hole, inner, shell_hole}.script();
  if (inner.failure) fill_.failure = std::move(inner.failure);
  if (!fill_.failure && !filled.starts_with(code)) refuse_value(value, shell_context::restricted);
  return fill_.failure ? std::nullopt : std::optional{filled.substr(code.size())};
}

void shell_scanner::place_value(command& in, shell_context context) {
  drop();
  shell_value& value = fill_.values[fill_.next_value++];
  if (fill_.has_literal_values) return place_literal(in, value, context);
  value.may_expand = context != shell_context::single_quotes && context != shell_context::dollar_quotes &&
                     context != shell_context::literal_lines && context != shell_context::comment;
  const char next = rest_.empty() ? after_end_ : peek();
  if (value.text.find_first_of("[$`<>") != std::string::npos) in.suspect = &value;
  // A simple word needs none of the quotes that quote() has added, and they would end the script's own.
  if (value.is_quote && context == shell_context::single_quotes && is_simple_word(without_quotes(value))) {
    value.text = std::string{without_quotes(value)};
    value.has_quote = value.is_quote = false;
  }
  const bool is_restricted =
      fill_.is_uncertain || fill_.differs_in_dash || (restrictions_ > 0 && context != shell_context::arithmetic);
  const shell_context limit = is_restricted ? shell_context::restricted : context;
  if (!has_quoting(limit) && is_harmless(value.text, limit, next)) return put_back(value.text);
  const auto form =
      has_quoting(limit) ? ordinary_form(in, value, context, next) : restricted_quote(in, value, context, next);
  if (form) return put_back(*form);
  if (!fill_.failure) refuse_value(value, limit);
}

/// The form of quote()'s result where not every value can be protected. None if this value cannot be.
std::optional<std::string> shell_scanner::restricted_quote(command& in, shell_value& value, shell_context context,
                                                           char next) {
  if (!value.has_quote) return std::nullopt;
  // In arithmetic, quotes are an error except around the key of an associative array.
  if (!has_quoting(context) && !out_.ends_with('[')) return std::nullopt;
  const bool is_uncertain = fill_.is_uncertain || (fill_.differs_in_dash && !fill_.is_bash);
  const bool is_in_command = has_quoting(context) && restrictions_ == outer_restrictions_;
  // A command reads its words as usual, but bash evaluates its output if there is a restriction around it.
  if (!is_uncertain && is_in_command && (restrictions_ == 0 || !could_be_expanded(value.text)))
    return ordinary_form(in, value, context, next);

  if (!value.is_quote || !is_harmless(without_quotes(value), shell_context::restricted, next)) return std::nullopt;
  std::optional<std::string> form{context == shell_context::single_quotes ? without_quotes(value) : value.text};
  if (is_in_command) form = ordinary_form(in, value, context, next);
  if (!form || !is_uncertain || form->find_first_of(" \t") == std::string::npos) return form;
  if (!is_unquoted_context(context) && context != shell_context::single_quotes) return std::nullopt;
  form = with_blanks_escaped(*form);
  if (!fill_.cost.spend_bytes(form->size())) fill_.failure = out_of_work(fill_.cost);
  return form;
}

/// The form of a value where quoting works. None after a failure.
std::optional<std::string> shell_scanner::ordinary_form(command& in, shell_value& value, shell_context context,
                                                        char next) {
  if (!pay_for_words(in)) return std::nullopt;
  const code_source reader = reader_of(in);
  value.is_command = context <= shell_context::word && in.is_at_name();
  std::string form;
  // A value that is the start of a nested shell's code is meant as code. $'...' has escapes that are not followed here.
  if (reader.is_shell && (in.reader || !in.word.empty()) && context != shell_context::dollar_quotes) {
    const auto inner = nested_form(in.word, value, reader.program == "bash");
    if (!inner) return std::nullopt;
    // This shell must hand the text on unchanged. If it expanded a variable, such as IFS, that would become code.
    const bool is_pasted =
        *inner == value.text && !value.has_quote &&
        inner->find_first_of(is_unquoted_context(context) ? "\\$'\"{}*?[ \t\n" : "\\$") == std::string::npos &&
        is_harmless(*inner, context, next);
    form = is_pasted ? *inner : as_shell_text(*inner, context);
  } else if (auto same = reader.program.empty() ? equivalent_form(in, value, context, next) : std::nullopt) {
    if (!fill_.cost.spend_bytes(same->size())) fill_.failure = out_of_work(fill_.cost);
    return same;
  } else {
    value.evaluator = reader.program;
    form = is_split_setting(value, context, in.words) ? as_shell_text(value.text, context)
                                                      : form_of(value, context, next, !reader.program.empty());
  }
  const bool is_in_inner_array = in.position == operand::array_element && fill_.depth > 1 && reader.program.empty();
  if (is_in_inner_array && context <= shell_context::single_quotes && form.find('\\') != std::string::npos &&
      (value.is_quote || !value.has_quote))
    form = with_quoted_apostrophes(value.is_quote ? form : as_shell_text(value.text, context));
  value.was_escaped = value.was_escaped || (form != value.text && !value.is_trusted);
  if (!fill_.cost.spend_bytes(form.size())) fill_.failure = out_of_work(fill_.cost);
  return form;
}

void shell_scanner::refuse_value(const shell_value& value, shell_context context) {
  const std::string place =
      context == shell_context::arithmetic ? "in shell arithmetic" : "at this place in the script";
  const std::string problem = value.has_quote ? "quote() cannot protect a value " + place
                                              : "the value contains shell syntax, and cannot be quoted " + place;
  // bash also evaluates the text of a variable in arithmetic.
  const std::string advice = context == shell_context::arithmetic ? "; convert it with int()" : "; pass it through env";
  fill_.failure = error{errc::invalid_argument, "${{ " + value.source + " }}: " + problem + advice, {}};
}

result<std::string> fill_shell_script(std::string_view script, std::span<shell_value> values, budget& cost,
                                      std::string_view shell) {
  if (values.empty()) return std::string{script};
  if (!cost.spend_bytes(script.size())) return out_of_work(cost);
  shell_fill fill{values, cost};
  fill.is_bash = shell == "bash";
  std::string filled = shell_scanner{script, fill}.script();
  if (fill.failure) return *std::move(fill.failure);
  return filled;
}

shell_outline outline_shell_script(std::string_view script) {
  if (script.find(shell_hole) != std::string_view::npos) return {};
  budget cost;
  shell_fill fill{{}, cost};
  shell_scanner{script, fill}.script();
  return fill.failure || fill.is_uncertain ? shell_outline{} : fill.outline;
}

}  // namespace hive::expr
