#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <span>
#include <string>
#include <string_view>
#include <vector>

// Finds where a command line takes code. The rules depend on the answers, so changing them needs a new rules level.
namespace hive::expr {

inline bool is_among(std::string_view word, std::initializer_list<std::string_view> known) {
  return std::find(known.begin(), known.end(), word) != known.end();
}

/// Where a command takes its code from.
struct code_source {
  enum class place : std::uint8_t {
    none,
    word,       // the word at `index`
    remaining,  // all words from `index` on
    file,       // the file that the word at `index` names
    standard_input,
  };
  place from = place::none;
  std::size_t index = 0;
  bool is_shell = false;        // a POSIX shell reads the code exactly as it is given
  std::string program;          // without its folder
  std::size_t shell_index = 0;  // the word that names the program, if that is a shell
};

/// Recognizes shells behind options and wrappers (`timeout 5 bash -euo pipefail -c CODE`), other common interpreters,
/// and commands such as `eval` and `ssh`. O(words squared) at worst.
code_source find_code(std::span<const std::string> words);

/// The same for an interpreter, to whose words the worker appends the path of a script.
code_source find_script_code(std::vector<std::string> interpreter);

/// Whether the program, without its folder, is a POSIX shell.
bool is_shell_name(std::string_view name);

/// Whether a program that find_code() names reads its code as a shell does, or passes it on to one.
bool takes_shell_code(std::string_view program);

/// The words of a script's `#!` line, or /bin/sh if it has none.
std::vector<std::string> interpreter_words(std::string_view script);

}  // namespace hive::expr
