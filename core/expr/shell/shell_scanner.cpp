#include "core/expr/shell/shell_scanner.hpp"

#include <algorithm>
#include <utility>

#include "core/expr/notation/characters.hpp"

namespace hive::expr {
namespace {

constexpr std::size_t shell_depth_max = 64;
constexpr std::size_t simple_text_bytes_max = 64;

bool is_quoted_context(shell_context context) {
  return context == shell_context::double_quotes || context == shell_context::quoted_braces ||
         context == shell_context::inner_quotes || context == shell_context::here_document || !has_quoting(context);
}

/// Whether each `${` in a text of names, `$` and braces begins a whole `${NAME}`.
bool has_only_names_in_braces(std::string_view text) {
  for (std::size_t at = text.find("${"); at != std::string_view::npos; at = text.find("${", at + 2)) {
    const std::size_t end = text.find_first_of("${}", at + 2);
    if (end == at + 2 || end == std::string_view::npos || text[end] != '}') return false;
  }
  return true;
}

}  // namespace

std::string shell_scanner::script() && {
  commands(false);
  return std::move(out_);
}

char shell_scanner::peek(std::size_t ahead) const {
  return ahead < rest_.size() ? rest_[rest_.size() - 1 - ahead] : '\n';
}

bool shell_scanner::sees(std::string_view text) const {
  return text.size() <= rest_.size() && std::equal(text.begin(), text.end(), rest_.rbegin());
}

char shell_scanner::drop() {
  const char letter = rest_.back();
  rest_.pop_back();
  return letter;
}

char shell_scanner::take() {
  out_ += drop();
  return out_.back();
}

bool shell_scanner::take(std::string_view text) {
  if (!sees(text)) return false;
  out_ += text;
  rest_.resize(rest_.size() - text.size());
  return true;
}

void shell_scanner::put_back(std::string_view text) { rest_.append(text.rbegin(), text.rend()); }

/// Bounds the recursion. After true, the caller decrements the depth when it is done.
bool shell_scanner::enter() {
  const bool has_room = fill_.depth < shell_depth_max;
  fill_.depth += has_room ? 1 : 0;
  fill_.is_uncertain = fill_.is_uncertain || !has_room;
  return has_room;
}

/// One character or construct of an unquoted word.
void shell_scanner::word_part(command& in, shell_context context) {
  if (take("'")) return single_quotes(in, shell_context::single_quotes);
  if (take("$'")) return single_quotes(in, shell_context::dollar_quotes);
  if (take("\"")) return expanded_text(in, shell_context::double_quotes);
  if (!expansion(in, context)) in.word += take();
}

void shell_scanner::single_quotes(command& in, shell_context context) {
  while (!is_done()) {
    if (take("'")) return;
    if (peek() == shell_hole) {
      place_value(in, context);
      continue;
    }
    in.word += take();
    if (context != shell_context::dollar_quotes || out_.back() != '\\' || is_done()) continue;
    if (peek() == '\'') fill_.differs_in_dash = true;  // dash would end the quotes here
    if (peek() == shell_hole) fill_.is_uncertain = true;
    if (peek() != shell_hole) take();
  }
  fill_.is_uncertain = true;
}

/// Double quotes up to the closing one, or a here-document up to the end of the text.
void shell_scanner::expanded_text(command& in, shell_context context) {
  const bool is_document = context == shell_context::here_document;
  while (!is_done()) {
    if (!is_document && take("\"")) return;
    if (!expansion(in, context)) in.word += take();
  }
  if (!is_document) fill_.is_uncertain = true;
}

/// False if the next character stands for itself.
bool shell_scanner::expansion(command& in, shell_context context) {
  const char letter = peek();
  const std::size_t first_value = fill_.next_value;
  if (letter == shell_hole) {
    place_value(in, context);
  } else if (take_shell_variable()) {
    in.word += "sh";
  } else if (is_one_of(letter, "\\$") && peek(1) == shell_hole) {  // the character would combine with the value
    refuse_literal(fill_.values[fill_.next_value], "directly after $ or a backslash; escape that character");
  } else if (letter == '\\') {
    backslash(in, context);
  } else if (letter == '$') {
    dollar(in, context);
    note_evaluator(in, first_value, false);
  } else if (letter == '`') {
    backticks(context);
    in.word += 'x';
    note_evaluator(in, first_value, false);
  } else {
    return false;
  }
  return true;
}

void shell_scanner::backslash(command& in, shell_context context) {
  take();
  if (is_done()) return;
  const char escaped = take();
  const bool is_special = is_one_of(escaped, context == shell_context::here_document ? "$`\\" : "$`\\\"");
  if (escaped == '\n') return;
  if (is_quoted_context(context) && !is_special) in.word += '\\';
  in.word += escaped;
}

void shell_scanner::dollar(command& in, shell_context context) {
  take();
  in.word += 'x';  // for whatever it expands to
  end_name_before_value();
  if (sees("\\\n")) fill_.is_uncertain = true;
  if (take("$")) {
    if (peek() == shell_hole || is_one_of(peek(), "({['")) fill_.is_uncertain = true;  // bash may look at the second $
    return;
  }
  if (!is_one_of(peek(), "({[") || !enter()) return;
  if (take("((")) {
    arithmetic('(', ')', shell_context::arithmetic);
  } else if (take("(")) {
    commands(true);
  } else if (take("[")) {
    arithmetic('[', ']', shell_context::restricted);
  } else {
    braces(in, context);
  }
  --fill_.depth;
}

bool shell_scanner::take_shell_variable() {
  if (peek() != '$') return false;
  for (const std::string_view name : {"$SHELL", "$BASH"}) {
    const char after = peek(name.size());
    if (!is_name_part(after) && after != shell_hole && take(name)) return true;
  }
  return take("${SHELL}") || take("${BASH}");
}

void shell_scanner::braces(command& in, shell_context outside) {
  take();
  if (is_one_of(peek(), " \t\n|")) fill_.is_uncertain = true;  // a command substitution in some shells
  for (bool has_name = false; is_name_part(peek()) || (!has_name && is_one_of(peek(), "@*")); has_name = true) take();
  const bool is_quoted = is_quoted_context(outside);
  ++restrictions_;
  command inside;
  while (!is_done() && peek() != '}') {
    if (!is_quoted) {
      word_part(inside, shell_context::braces);
    } else if (take("\"")) {
      expanded_text(inside, shell_context::inner_quotes);
    } else if (take("'")) {
      apostrophe_in_quoted_braces();
    } else if (!expansion(inside, shell_context::quoted_braces)) {
      take();
    }
  }
  --restrictions_;
  if (inside.suspect != nullptr) {
    in.suspect = inside.suspect;
    in.defaults += inside.word + inside.defaults;
  }
  if (!take("}")) fill_.is_uncertain = true;
}

/// Some shells take it for a quote and others do not. That makes no difference if a second one follows simple text.
void shell_scanner::apostrophe_in_quoted_braces() {
  while (!is_done() && peek() != shell_hole && !is_one_of(peek(), "'\"}$`\\")) take();
  if (!take("'")) fill_.is_uncertain = true;
}

/// The letters, digits and `others` that begin `ahead` characters from here.
std::string shell_scanner::peek_simple(std::size_t ahead, std::string_view others) const {
  std::string text;
  for (; text.size() < simple_text_bytes_max && (is_name_part(peek(ahead)) || is_one_of(peek(ahead), others)); ++ahead)
    text += peek(ahead);
  return text;
}

/// "$NAME" ends at the same place for every shell, whether or not it takes the quotes for quotes.
bool shell_scanner::take_quoted_operand() {
  if (peek() != '"') return false;
  const std::string inside = peek_simple(1, "${}");
  return has_only_names_in_braces(inside) && take('"' + inside + '"');
}

/// Scans to the end of `$((`, `((` or `$[`, which has been taken.
void shell_scanner::arithmetic(char opening, char closing, shell_context context) {
  command inside;
  std::size_t depth = 0;
  ++restrictions_;
  while (!is_done() && (peek() != closing || depth > 0)) {
    if (take_quoted_operand()) continue;
    // Shells disagree on quotes here, and dash reads `((` and `$[` as commands.
    if (is_one_of(peek(), "'\"") || (context == shell_context::restricted && sees(" #"))) fill_.is_uncertain = true;
    if (context == shell_context::restricted && sees("<<")) fill_.differs_in_dash = true;
    if (expansion(inside, context)) continue;
    const char letter = take();
    if (letter == opening) ++depth;
    if (letter == closing) --depth;
  }
  --restrictions_;
  if (!take(closing == ')' ? "))" : "]")) fill_.is_uncertain = true;
}

/// A shell finds the closing backtick first, removes one layer of backslashes, and then reads the commands.
void shell_scanner::backticks(shell_context outside) {
  take();
  std::string written;
  std::string code;
  while (!is_done() && peek() != '`') {
    written += drop();
    const bool is_escape = written.back() == '\\' && !is_done() && peek() != shell_hole;
    if (!is_escape) {
      code += written.back();
      continue;
    }
    const char escaped = drop();
    written += escaped;
    const bool is_quote = escaped == '"' && is_quoted_context(outside);
    if (is_quote && outside != shell_context::double_quotes) fill_.is_uncertain = true;
    if (escaped == '\n') continue;
    if (!is_quote && !is_one_of(escaped, "$`\\")) code += '\\';
    code += escaped;
  }
  if (code.find(shell_hole) == std::string::npos) {
    out_ += written;
  } else {
    // Quoting inside backticks inside "${ }" differs between shells.
    const bool is_unclear =
        outside == shell_context::quoted_braces || outside == shell_context::inner_quotes || restrictions_ > 0;
    fill_.is_uncertain = fill_.is_uncertain || is_unclear;
    if (!fill_.cost.spend_bytes(2 * code.size())) fill_.failure = out_of_work(fill_.cost);
    const std::string filled = shell_scanner{code, fill_}.script();
    // bash looks for $( in the whole word before it runs the backticks, and does not see the quotes inside them.
    out_ += with_backslashes(filled, outside == shell_context::double_quotes ? "\\`$\"" : "\\`$");
    if (!fill_.cost.spend_bytes(2 * filled.size())) fill_.failure = out_of_work(fill_.cost);
  }
  if (!take("`")) fill_.is_uncertain = true;
}

}  // namespace hive::expr
