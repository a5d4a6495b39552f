#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/expr/shell/command_words.hpp"
#include "core/expr/shell/evaluated_words.hpp"
#include "core/expr/shell/shell_context.hpp"
#include "core/expr/shell/shell_script.hpp"

// Private to this folder: the scanner behind fill_literal_script().
namespace hive::expr {

/// Shared by the scanner of a script and the scanners of its parts.
struct shell_fill {
  std::span<shell_value> values;
  budget& cost;
  std::size_t depth = 0;
  std::size_t next_value = 0;
  /// Set where shells would read the script in different ways, or the scanner cannot follow it. All later values are
  /// refused.
  bool is_uncertain = false;
  /// Set where only dash would read the script in another way. All later values are refused, unless the shell is
  /// known to be bash.
  bool differs_in_dash = false;
  bool is_bash = false;
  bool follows_groups = false;     // see fill_literal_script()
  std::size_t open_documents = 0;  // here-documents around the text that is being read
  bool strips_tabs = false;        // the innermost of them began with <<-
  std::optional<error> failure = {};
};

/// Copies a script from left to right, as a shell would read it. At each hole it writes the form of the value that is
/// literal there.
class shell_scanner {
 public:
  shell_scanner(std::string_view text, shell_fill& fill) : rest_(text.rbegin(), text.rend()), fill_(fill) {}

  /// Scans all of the text as commands, and returns it with its values.
  std::string script() &&;

 private:
  enum class target : std::uint8_t { none, file, descriptor, here_string };

  /// Places where a word is not part of a command, so that some operators start nothing.
  enum class operand : std::uint8_t { none, case_pattern, array_element, test, regex };

  /// The simple command that is being read.
  struct command {
    std::vector<std::string> words;  // without assignments and redirections
    std::string word;                // the current word, after quote removal
    bool is_in_word = false;
    bool is_literal = true;      // the current word has no quotes or expansions
    bool is_assignment = false;  // the current word begins with NAME=
    bool has_prefix = false;     // assignments or redirections came before the name
    std::size_t subscripts = 0;  // open brackets of NAME[
    target redirected = target::none;
    std::optional<code_source> reader;        // of a here-document: known beforehand
    std::optional<code_source> group_reader;  // set if the command is a group that has just closed
    operand position = operand::none;         // of the current word
    std::string defaults;                     // of ${NAME:-...} in the current word, after quote removal
    evaluated_words evaluation;
    const shell_value* suspect = nullptr;  // the last value that could be part of a subscript with code
    bool is_case_subject = false;          // the current word follows `case`

    /// Whether the current word names the program.
    [[nodiscard]] bool is_at_name() const {
      return words.empty() && redirected == target::none && position == operand::none && !is_case_subject;
    }
  };

  struct here_document {
    std::string marker;
    std::size_t marker_end = 0;  // in out_
    bool is_literal = false;
    bool strips_tabs = false;
    std::optional<code_source> reader;  // set at the end of its command
  };

  enum class opened : std::uint8_t { parenthesis, array, case_subject, case_in, pattern_start, pattern, case_body };

  /// A compound command, such as `( )`, `{ }`, `if` or a loop. Its commands share its input and its output.
  struct group {
    std::size_t first_piped_value = 0;  // these three are those of the list where it opened
    std::size_t first_own_value = 0;
    std::size_t first_piped_document = 0;
    bool is_loop = false;     // its input is for `read`
    code_source reader = {};  // a command in it that runs its input
  };

  /// A list of commands: the script, or the inside of $( ).
  struct command_list {
    bool is_substitution = false;
    command current;
    std::vector<opened> open;
    std::vector<group> groups;             // only in a check
    bool is_piped = false;                 // the current command follows a pipe
    std::vector<here_document> documents;  // their bodies begin at the next line
    std::size_t first_piped_value = 0;     // of the current pipeline
    std::size_t first_own_value = 0;       // of the current command
    std::size_t first_piped_document = 0;
    operand test = operand::none;  // test or regex between [[ and ]]

    [[nodiscard]] bool is_in(opened what) const { return !open.empty() && open.back() == what; }
    [[nodiscard]] operand position() const;
  };

  // shell_scanner.cpp: characters, quotes and expansions.
  [[nodiscard]] bool is_done() const { return rest_.empty() || fill_.failure.has_value(); }
  [[nodiscard]] char peek(std::size_t ahead = 0) const;
  [[nodiscard]] bool sees(std::string_view text) const;
  char take();
  bool take(std::string_view text);
  char drop();
  void put_back(std::string_view text);
  bool enter();
  void word_part(command& in, shell_context context);
  void single_quotes(command& in, shell_context context);
  void expanded_text(command& in, shell_context context);
  bool expansion(command& in, shell_context context);
  void backslash(command& in, shell_context context);
  void dollar(command& in, shell_context context);
  bool take_shell_variable();
  void braces(command& in, shell_context outside);
  void apostrophe_in_quoted_braces();
  void arithmetic(char opening, char closing, shell_context context);
  [[nodiscard]] std::string peek_simple(std::size_t ahead, std::string_view others) const;
  bool take_quoted_operand();
  void backticks(shell_context outside);

  // shell_commands.cpp: commands, redirections and here-documents.
  void commands(bool is_substitution);
  void separator(command_list& list);
  void open_parenthesis(command_list& list);
  bool close_parenthesis(command_list& list);
  void redirection(command_list& list);
  void process_substitution(const command& in);
  void word(command& in);
  void end_word(command_list& list);
  static bool follow_keyword(command_list& list, std::string_view keyword);
  void follow_group(command_list& list, std::string_view keyword);
  void open_group(command_list& list, bool is_loop);
  static void close_group(command_list& list);
  void end_command(command_list& list, bool is_piped);
  void open_document(command_list& list);
  void document_bodies(command_list& list);
  std::string drop_body(const here_document& document, bool is_in_substitution);
  std::string fill_body(const std::string& body, const here_document& document);

  // literal_values.cpp: values.
  void place_value(command& in, shell_context context);
  [[nodiscard]] static code_source reader_of(const command& in);
  bool pay_for_words(const command& in);
  void note_evaluator(const command& in, std::size_t first_value, bool is_file);
  [[nodiscard]] bool is_in_range(const command& in, shell_context context) const;
  [[nodiscard]] bool is_whole_argument(const command& in, shell_context context) const;
  std::string literal_words(const shell_value& value);
  void end_name_before_value();
  void refuse_literal(const shell_value& value, std::string_view why);
  void refuse_in_document(const shell_value& value);

  std::string rest_;  // reversed, so that text can be put in front
  std::string out_;
  shell_fill& fill_;
  std::size_t restrictions_ = 0;  // open constructs whose contents bash evaluates even if they are quoted
};

}  // namespace hive::expr
