#include <algorithm>
#include <array>
#include <utility>

#include "base/fnv.hpp"
#include "core/expr/notation/characters.hpp"
#include "core/expr/shell/shell_scanner.hpp"

namespace hive::expr {
namespace {

constexpr std::size_t kept_words_max = 64;
constexpr std::size_t open_documents_max = 16;  // as in bash
constexpr std::string_view word_ends = " \t\n;&|<>()";

bool is_variable_name(std::string_view text) {
  return !text.empty() && is_name_start(text.front()) && std::all_of(text.begin(), text.end(), is_name_part);
}

/// Whether the next word that is not an assignment names the command.
bool is_before_name(const std::vector<std::string>& words) {
  if (words.empty()) return true;
  const auto is_setting = [](const std::string& word) {
    return word.starts_with('-') || word.find('=') != std::string::npos;
  };
  return (words.front() == "env" || words.front() == "sudo") && std::all_of(words.begin() + 1, words.end(), is_setting);
}

std::string_view without_tabs(std::string_view line) {
  return line.substr(std::min(line.find_first_not_of('\t'), line.size()));
}

/// As bash compares lines with an end marker: continued lines are joined, and it uses two bytes for itself.
std::string joined_lines(std::string_view body) {
  std::string joined;
  for (std::size_t at = 0; at < body.size(); ++at) {
    if (body.substr(at, 2) == "\\\n") {
      ++at;
    } else if (body[at] != '\x01' && body[at] != '\x7F') {
      joined += body[at];
    }
  }
  return joined;
}

/// Inside $( ), bash also accepts a line that only begins with the marker.
bool has_marker_line(std::string_view body, std::string_view marker) {
  while (!body.empty()) {
    const std::string_view line = body.substr(0, body.find('\n'));
    for (const std::string_view form : {line, without_tabs(line)}) {
      if (form == marker || (form.starts_with(marker) && form.find(')') != std::string_view::npos)) return true;
    }
    body.remove_prefix(std::min(line.size() + 1, body.size()));
  }
  return false;
}

bool could_end_document(const std::string& body, const std::string& marker) {
  return has_marker_line(body, marker) || has_marker_line(joined_lines(body), marker);
}

}  // namespace

shell_scanner::operand shell_scanner::command_list::position() const {
  if (is_in(opened::pattern_start) || is_in(opened::pattern)) return operand::case_pattern;
  return is_in(opened::array) ? operand::array_element : test;
}

void shell_scanner::commands(bool is_substitution) {
  if (!enter()) {
    if (!is_substitution) fill_.failure = error{errc::invalid_argument, "the shell code is nested too deeply", {}};
    return;
  }
  command_list list;
  list.is_substitution = is_substitution;
  list.first_piped_value = list.first_own_value = fill_.next_value;
  bool is_closed = false;
  while (!is_closed && !is_done()) {
    const char letter = peek();
    if (take(" ") || take("\t") || take("\\\n")) continue;
    if (letter == '#') {
      command comment;
      while (!is_done() && peek() != '\n') {
        if (peek() == shell_hole) place_value(comment, shell_context::comment);
        if (!is_done() && peek() != '\n' && peek() != shell_hole) take();
      }
    } else if (is_one_of(letter, "\n;&|")) {
      separator(list);
    } else if (letter == '(') {
      open_parenthesis(list);
    } else if (letter == ')') {
      is_closed = close_parenthesis(list);
    } else if (letter == '<' || letter == '>') {
      redirection(list);
    } else {
      list.current.position = list.position();
      list.current.is_case_subject = list.is_in(opened::case_subject);
      word(list.current);
      const std::string& text = list.current.word;
      if (is_one_of(peek(), "<>") && std::all_of(text.begin(), text.end(), is_digit)) list.current.is_in_word = false;
      end_word(list);
    }
  }
  end_command(list, false);
  if (is_substitution && (!is_closed || !list.documents.empty())) fill_.is_uncertain = true;
  --fill_.depth;
}

void shell_scanner::separator(command_list& list) {
  if (list.test == operand::regex && (sees("||") || sees("&&"))) list.test = operand::test;
  const bool ends_branch = take(";;&") || take(";;") || take(";&");
  if (ends_branch && list.is_in(opened::case_body)) list.open.back() = opened::pattern_start;
  const char letter = ends_branch || take("||") || take("&&") ? ';' : take();
  if (letter == '|') take("&");
  if (letter != '\n' && sees("\\\n") && is_one_of(peek(2), ";&")) fill_.is_uncertain = true;
  const bool is_empty = list.current.words.empty() && !list.current.has_prefix && !list.current.group_reader;
  if (letter != '\n' || !is_empty) end_command(list, letter == '|');
  if (letter != '\n') return;
  const std::size_t first_piped_value = list.first_piped_value;
  document_bodies(list);
  if (fill_.follows_groups && list.is_piped) list.first_piped_value = first_piped_value;
}

void shell_scanner::open_parenthesis(command_list& list) {
  const std::vector<std::string>& words = list.current.words;
  if (list.is_in(opened::pattern_start)) {
    take();
    list.open.back() = opened::pattern;
  } else if ((words.empty() || words.front() == "for" || list.test == operand::none) && take("((")) {
    arithmetic('(', ')', shell_context::restricted);
  } else {
    list.open.push_back(out_.ends_with('=') && list.test == operand::none ? opened::array : opened::parenthesis);
    if (list.is_in(opened::parenthesis)) open_group(list, false);
    take();
  }
  end_command(list, false);
}

/// True if it ends the substitution.
bool shell_scanner::close_parenthesis(command_list& list) {
  take();
  end_command(list, false);
  if (list.open.empty()) return list.is_substitution;
  if (list.is_in(opened::pattern)) {
    list.open.back() = opened::case_body;
  } else if (list.is_in(opened::parenthesis) || list.is_in(opened::array)) {
    if (list.is_in(opened::parenthesis)) close_group(list);
    list.open.pop_back();
  } else {
    fill_.is_uncertain = true;
  }
  return false;
}

void shell_scanner::redirection(command_list& list) {
  command& in = list.current;
  if (take("<(") || take(">(")) return process_substitution(in);
  in.has_prefix = true;
  if (take("<<<")) {
    in.redirected = target::here_string;
  } else if (take("<<")) {
    open_document(list);
  } else if (take("<&") || take(">&")) {
    in.redirected = target::descriptor;
  } else {
    if (!take(">|")) take();
    in.redirected = target::file;
  }
  if (sees("\\\n") && is_one_of(peek(2), "<>&(")) fill_.is_uncertain = true;
}

void shell_scanner::process_substitution(const command& in) {
  const std::size_t first_value = fill_.next_value;
  commands(true);
  note_evaluator(in, first_value, true);
}

void shell_scanner::word(command& in) {
  // bash expands the word after >& twice, and evaluates subscripts as arithmetic.
  const std::size_t outer = restrictions_;
  bool may_be_name = true;
  while (!is_done() && !is_one_of(peek(), word_ends) && (in.is_in_word || peek() != '#')) {
    if (take("\\\n")) continue;
    restrictions_ = outer + in.subscripts + (in.redirected == target::descriptor ? 1 : 0);
    const bool is_single =
        (in.is_assignment && is_before_name(in.words)) || (in.words.empty() && in.redirected != target::none);
    const shell_context context = is_single       ? shell_context::single_word
                                  : in.is_in_word ? shell_context::word
                                                  : shell_context::word_start;
    const char letter = peek();
    if (letter == shell_hole) {
      place_value(in, context);
      continue;
    }
    const bool is_after_name = may_be_name && is_one_of(letter, "=+[") && is_variable_name(in.word);
    may_be_name = may_be_name && is_name_part(letter);
    in.is_assignment = in.is_assignment || is_after_name;
    if (letter == '[' && (in.subscripts > 0 || (is_after_name && in.words.empty()))) ++in.subscripts;
    if (letter == ']' && in.subscripts > 0) --in.subscripts;
    in.is_literal = in.is_literal && !is_one_of(letter, "'\"\\$`");
    in.is_in_word = true;
    word_part(in, context);
    // bash keeps the blanks of a[i - 1] in the word.
    if (in.subscripts > 0 && peek() == ' ' && take(peek_simple(0, " +-*/%") + ']')) --in.subscripts;
  }
  if (in.subscripts > 0) fill_.is_uncertain = true;  // bash reads on to the closing bracket
  restrictions_ = outer;
}

void shell_scanner::end_word(command_list& list) {
  command& in = list.current;
  std::string text = std::exchange(in.word, {});
  const bool is_literal = std::exchange(in.is_literal, true);
  const bool is_assignment = std::exchange(in.is_assignment, false);
  const std::string defaults = std::exchange(in.defaults, {});
  in.subscripts = 0;
  if (!std::exchange(in.is_in_word, false)) return;
  if (std::exchange(in.redirected, target::none) != target::none) return;
  const std::string_view keyword = is_literal ? std::string_view{text} : std::string_view{};
  const bool is_in_array = list.is_in(opened::array);
  follow_group(list, keyword);
  if (!is_in_array && follow_keyword(list, keyword)) return;
  if (in.words.empty() && is_among(keyword, {"time", "-p"})) return;
  const evaluated_words::place place{list.test != operand::none, is_in_array};
  if (in.evaluation.runs_code(text + defaults, place) && in.suspect != nullptr)
    return refuse_literal(*in.suspect, "where bash reads a number or a variable's name; convert a number with int()");
  if (keyword == "[[" && in.words.empty() && !is_in_array) list.test = operand::test;
  if (keyword == "=~" && list.test == operand::test) list.test = operand::regex;
  if (keyword == "]]") list.test = operand::none;
  if (is_assignment && in.words.empty()) {
    in.has_prefix = true;
  } else if (in.words.size() < kept_words_max) {
    in.words.push_back(std::move(text));
  }
}

/// True if the word belongs to the shell's grammar, and not to a simple command. `case` matters most, because its
/// patterns end with a parenthesis that closes nothing.
bool shell_scanner::follow_keyword(command_list& list, std::string_view keyword) {
  static constexpr std::array<std::string_view, 10> before_command{"!",    "{",  "if",    "then",  "elif",
                                                                   "else", "do", "while", "until", "coproc"};
  std::vector<std::string>& words = list.current.words;
  const bool is_first = words.empty() && !list.current.has_prefix;
  if (list.is_in(opened::case_subject)) {
    list.open.back() = opened::case_in;
  } else if (list.is_in(opened::case_in)) {
    list.open.back() = opened::pattern_start;
  } else if (keyword == "esac" && (list.is_in(opened::pattern_start) || (is_first && list.is_in(opened::case_body)))) {
    list.open.pop_back();
  } else if (list.is_in(opened::pattern_start) || list.is_in(opened::pattern)) {
    list.open.back() = opened::pattern;
  } else if (is_first && keyword == "case") {
    list.open.push_back(opened::case_subject);
  } else if (words.size() == 2 &&
             ((words[0] == "function" && keyword == "{") || (words[0] == "for" && keyword == "do"))) {
    list.current = {};
  } else {
    return is_first && std::find(before_command.begin(), before_command.end(), keyword) != before_command.end();
  }
  return true;
}

void shell_scanner::follow_group(command_list& list, std::string_view keyword) {
  const command& in = list.current;
  if (in.words.size() == 2 && in.words[0] == "function" && keyword == "{") return open_group(list, false);
  if (keyword == "esac" && list.is_in(opened::pattern_start)) return close_group(list);
  const bool is_in_case_head = list.is_in(opened::case_subject) || list.is_in(opened::case_in);
  if (!in.words.empty() || in.has_prefix || list.position() != operand::none || is_in_case_head) return;
  const bool is_loop = is_among(keyword, {"while", "until", "for", "select"});
  if (is_loop || is_among(keyword, {"{", "if", "case"})) open_group(list, is_loop);
  if (is_among(keyword, {"}", "fi", "esac", "done"})) close_group(list);
}

void shell_scanner::open_group(command_list& list, bool is_loop) {
  if (!fill_.follows_groups) return;
  list.groups.push_back({list.first_piped_value, list.first_own_value, list.first_piped_document, is_loop});
  list.first_piped_value = list.first_own_value = fill_.next_value;
  list.first_piped_document = list.documents.size();
  list.is_piped = false;
}

/// The group becomes the current command of the pipeline in which it opened.
void shell_scanner::close_group(command_list& list) {
  if (list.groups.empty()) return;
  const group& closed = list.groups.back();
  list.first_piped_value = closed.first_piped_value;
  list.first_own_value = closed.first_own_value;
  list.first_piped_document = closed.first_piped_document;
  // In `{ (sh) }`, no separator has ended the inner group.
  std::optional<code_source>& reader = list.current.group_reader;
  if (!reader || reader->program.empty()) reader = closed.reader;
  list.groups.pop_back();
}

/// Only now is it known whether the command runs what it reads.
void shell_scanner::end_command(command_list& list, bool is_piped) {
  const bool has_input = list.first_piped_value < list.first_own_value || !list.documents.empty();
  code_source reader = has_input || !list.groups.empty() ? find_code(list.current.words) : code_source{};
  if (reader.from != code_source::place::standard_input && reader.program != "ssh") reader = {};
  if (reader.program.empty()) reader = list.current.group_reader.value_or(code_source{});
  const bool runs_input = !reader.program.empty();
  if (runs_input && !list.groups.empty() && !list.groups.back().is_loop) list.groups.back().reader = reader;
  for (std::size_t i = list.first_piped_document; i < list.documents.size(); ++i) {
    std::optional<code_source>& known = list.documents[i].reader;
    if (known && runs_input) reader.is_shell = false;  // earlier commands of the pipeline may change the text
    if (!known || runs_input) known = reader;
  }
  for (; runs_input && list.first_piped_value < list.first_own_value; ++list.first_piped_value)
    fill_.values[list.first_piped_value].evaluator = reader.program;
  list.current = {};
  list.first_own_value = fill_.next_value;
  list.is_piped = is_piped;
  if (is_piped) return;
  list.first_piped_value = fill_.next_value;
  list.first_piped_document = list.documents.size();
}

void shell_scanner::open_document(command_list& list) {
  here_document document;
  document.strips_tabs = take("-");
  while (take(" ") || take("\t")) {
  }
  char quote = 0;
  while (!is_done() && (quote != 0 || !is_one_of(peek(), word_ends))) {
    if (peek() == shell_hole)
      return refuse_literal(fill_.values[fill_.next_value], "in the end marker of a here-document");
    const char letter = take();
    if (is_one_of(letter, "$`\n") || (letter == '\\' && (quote != 0 || peek() == '\n'))) fill_.is_uncertain = true;
    document.is_literal = document.is_literal || is_one_of(letter, "'\"\\");
    if (quote == 0 ? is_one_of(letter, "'\"") : letter == quote) {
      quote = quote == 0 ? letter : '\0';
    } else if (letter != '\\') {
      document.marker += letter;
    } else if (!is_done() && peek() != shell_hole) {
      document.marker += take();
    }
  }
  document.marker_end = out_.size();
  const bool is_usable = list.documents.size() < open_documents_max && !document.marker.empty() &&
                         !document.marker.starts_with('#') && !document.marker.starts_with('\t');
  if (is_usable) list.documents.push_back(std::move(document));
  fill_.is_uncertain = fill_.is_uncertain || !is_usable;
}

void shell_scanner::document_bodies(command_list& list) {
  std::size_t inserted = 0;
  for (const here_document& document : std::exchange(list.documents, {})) {
    std::string body = drop_body(document, list.is_substitution);
    const std::size_t first_value = fill_.next_value;
    if (body.find(shell_hole) != std::string::npos) body = fill_body(body, document);
    std::string suffix;
    if (fill_.next_value > first_value && could_end_document(body, document.marker)) {
      suffix = "_" + std::to_string(fnv1a(body));
      if (could_end_document(body, document.marker + suffix)) refuse_in_document(fill_.values[first_value]);
      out_.insert(document.marker_end + inserted, suffix);
      inserted += suffix.size();
    }
    out_ += body;
    if (is_done()) break;
    while (!is_done() && peek() != '\n') take();  // the marker
    out_ += suffix;
    take("\n");
  }
  list.first_piped_document = 0;
  for (group& open : list.groups) open.first_piped_document = 0;
  list.first_piped_value = list.first_own_value = fill_.next_value;
}

/// Removes the lines before the end marker from the text, and returns them.
std::string shell_scanner::drop_body(const here_document& document, bool is_in_substitution) {
  std::string body;
  std::string continued;  // the earlier parts of a line that ends with a backslash
  bool is_continued = false;
  while (!is_done()) {
    std::string line;
    while (!rest_.empty() && peek() != '\n') line += drop();
    const std::string_view compared = document.strips_tabs ? without_tabs(line) : std::string_view{line};
    if (!is_continued && compared == document.marker) {
      put_back(line);
      break;
    }
    const std::size_t backslashes = line.size() - (line.find_last_not_of('\\') + 1);
    const bool was_continued = std::exchange(is_continued, !document.is_literal && backslashes % 2 == 1);
    continued += compared.substr(0, compared.size() - (is_continued ? 1 : 0));
    // Lines that end the document for bash, but not for dash.
    if (!is_continued && (was_continued || is_in_substitution) && has_marker_line(continued, document.marker))
      fill_.is_uncertain = true;
    if (!is_continued) continued.clear();
    body += line;
    if (!rest_.empty()) body += drop();
  }
  return body;
}

std::string shell_scanner::fill_body(const std::string& body, const here_document& document) {
  if (!fill_.cost.spend_bytes(2 * body.size())) fill_.failure = out_of_work(fill_.cost);
  shell_scanner lines{body, fill_};
  command in;
  in.reader = document.reader.value_or(code_source{});
  lines.restrictions_ = restrictions_;
  const bool strips_outer_tabs = std::exchange(fill_.strips_tabs, document.strips_tabs);
  ++fill_.open_documents;
  if (!document.is_literal) lines.expanded_text(in, shell_context::here_document);
  while (!lines.is_done()) {
    if (lines.peek() == shell_hole) {
      lines.place_value(in, shell_context::literal_lines);
    } else {
      in.word += lines.take();
    }
  }
  --fill_.open_documents;
  fill_.strips_tabs = strips_outer_tabs;
  return std::move(lines.out_);
}

}  // namespace hive::expr
