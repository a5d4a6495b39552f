#pragma once

#include <cstdint>
#include <string>
#include <string_view>

// How a value is escaped at each kind of place in a shell script. Follows the Shell Command
// Language of POSIX, and takes the stricter reading where dash and bash differ.
namespace hive::expr {

enum class shell_context : std::uint8_t {
  word_start,     // unquoted, where `#` would begin a comment
  word,           // unquoted, inside a word
  single_word,    // unquoted, where a second word would be the command: X=VALUE, >VALUE
  single_quotes,  // '...'
  dollar_quotes,  // $'...'
  double_quotes,  // "..."
  braces,         // ${NAME:-...}
  quoted_braces,  // "${NAME:-...}"
  inner_quotes,   // "${NAME:-"..."}"
  here_document,  // <<END
  literal_lines,  // <<'END'
  comment,        // # ...
  arithmetic,     // $((...))
  restricted,     // no quoting is known to work
};

/// Stands for a value that is not known yet.
constexpr char shell_hole = '\0';

/// Whether `text` means the same with and without quotes, in every context.
bool is_simple_word(std::string_view text);

/// False for the contexts in which as_shell_text() must not be used.
constexpr bool has_quoting(shell_context context) {
  return context != shell_context::arithmetic && context != shell_context::restricted;
}

/// Shell code that stands for exactly `value` in this context. Not for the contexts inside single quotes or braces.
std::string as_shell_text(std::string_view value, shell_context context);

/// Rewrites one single-quoted text, so that its apostrophes stand in double quotes and need no backslash. bash 5.2
/// misreads an unquoted backslash in `$(list=(...))`.
std::string with_quoted_apostrophes(std::string_view quoted);

/// Puts a backslash before each character of `text` that is in `special`.
std::string with_backslashes(std::string_view text, std::string_view special);

}  // namespace hive::expr
