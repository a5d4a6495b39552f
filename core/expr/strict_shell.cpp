#include "core/expr/strict_shell.hpp"

#include <algorithm>
#include <cstddef>
#include <utility>
#include <vector>

#include "core/expr/process_words.hpp"
#include "core/expr/shell/command_words.hpp"

namespace hive::expr {
namespace {

/// A command line that starts a shell for the payload's code.
struct shell_command {
  std::string key;  // argv or interpreter; empty if the payload has no such command
  value words;
  code_source code;
};

error cannot_stop(const std::string& why) {
  return {errc::invalid_argument, "a strict plan must stop at the first failing command, but " + why, {}};
}

bool starts_shell(const code_source& code) { return code.is_shell && is_shell_name(code.program); }

shell_command shell_of_argv(const value& payload) {
  const value words = payload.member("argv");
  code_source code = find_code(words_of(words));
  const bool has_code = code.from == code_source::place::word ||
                        (code.from == code_source::place::standard_input && !payload.member("stdin").is_null());
  return has_code && starts_shell(code) ? shell_command{"argv", words, std::move(code)} : shell_command{};
}

result<shell_command> shell_of_script(const value& payload) {
  const std::vector<std::string> first_line = interpreter_words(to_text(payload.member("script")));
  const code_source own = find_script_code(first_line);
  const value interpreter = payload.member("interpreter");
  if (interpreter.is_null()) {
    if (!starts_shell(own)) return shell_command{};
    const auto has_syntax = [](const std::string& word) { return word.find_first_of("'\"\\$") != std::string::npos; };
    if (std::any_of(first_line.begin(), first_line.end(), has_syntax))
      return cannot_stop("hive cannot add options to this #! line; move its words to 'interpreter'");
    return shell_command{"interpreter", list(first_line.begin(), first_line.end()), own};
  }
  const std::vector<std::string> words = words_of(interpreter);
  code_source code = find_script_code(words);
  const bool runs_as_program = code.is_shell && code.from == code_source::place::word && code.index == words.size();
  if (runs_as_program && starts_shell(own))
    return cannot_stop("an interpreter that ends with -c starts another shell for the script; leave out -c");
  if (runs_as_program || !starts_shell(code)) return shell_command{};
  return shell_command{"interpreter", interpreter, std::move(code)};
}

result<shell_command> shell_of_payload(const value& payload) {
  return payload.member("script").is_null() ? result<shell_command>{shell_of_argv(payload)} : shell_of_script(payload);
}

/// The payload with its shell code replaced by `change(code, shell)`.
template <class Change>
std::string with_changed_shell_code(std::string_view payload, const Change& change) {
  const auto source = read_process_payload(payload);
  const auto shell = source ? shell_of_payload(*source) : source.failure();
  if (!shell || shell->key.empty()) return std::string{payload};
  const auto replace = [&](value& code) {
    if (code.is_string()) code = change(code.as_string(), *shell);
  };
  map changed = source->as_map();
  if (shell->code.from == code_source::place::word) {
    list words = shell->words.as_list();
    if (shell->code.index < words.size()) replace(words[shell->code.index]);
    changed[shell->key] = std::move(words);
  } else {
    replace(changed[shell->key == "argv" ? "stdin" : "script"]);
  }
  return write_json(value{std::move(changed)});
}

/// A `set` command that turns off the checks which the shell's own options do not ask for. Empty if they ask for all.
std::string undo_added_checks(const shell_command& shell) {
  const std::vector<std::string> words = words_of(shell.words);
  std::string letters = "eu";
  bool has_pipefail = false;
  for (std::size_t at = shell.code.shell_index + 1; at < std::min(shell.code.index, words.size()); ++at) {
    const std::string& word = words[at];
    const bool is_short = word.starts_with('-') && !word.starts_with("--");
    if (word == "errexit" || (is_short && word.contains('e'))) std::erase(letters, 'e');
    if (word == "nounset" || (is_short && word.contains('u'))) std::erase(letters, 'u');
    has_pipefail = has_pipefail || word == "pipefail";
  }
  const std::string options = (letters.empty() ? "" : " +" + letters) + (has_pipefail ? "" : " +o pipefail");
  return options.empty() ? "" : "set" + options + "; ";
}

/// bash takes long options only before all others.
std::size_t skip_long_options(const std::vector<std::string>& words, std::size_t at) {
  while (at < words.size() && words[at].starts_with("--") && words[at] != "--")
    at += is_among(words[at], {"--rcfile", "--init-file"}) ? 2 : 1;
  return std::min(at, words.size());
}

}  // namespace

result<std::string> with_strict_shell(std::string_view payload) {
  const auto source = read_process_payload(payload);
  if (!source) return source.failure();
  const auto shell = shell_of_payload(*source);
  if (!shell) return shell.failure();
  if (shell->key.empty()) return std::string{payload};
  const std::string& name = shell->code.program;
  if (is_among(name, {"dash", "posh"})) return cannot_stop(name + " has no pipefail; use bash");

  const std::vector<std::string> texts = words_of(shell->words);
  const std::size_t program = shell->code.shell_index;
  const bool becomes_bash = name == "sh" && (program == 0 || !texts[program - 1].ends_with("busybox"));
  std::vector<std::string> options{"-e", "-o", "pipefail"};
  // Otherwise bash turns -e off inside $( ).
  if (becomes_bash || name.ends_with("bash")) options.insert(options.end(), {"-O", "inherit_errexit"});
  // Unlike sh, `bash -c` reads ~/.bashrc if it believes that sshd has started it.
  if (becomes_bash) options.insert(options.begin(), "--norc");
  const auto at = static_cast<std::ptrdiff_t>(skip_long_options(texts, program + 1));
  const bool has_options =
      std::mismatch(options.begin(), options.end(), texts.begin() + at, texts.end()).first == options.end();
  if (has_options && !becomes_bash) return std::string{payload};

  list words = shell->words.as_list();
  if (becomes_bash) words[program] = "bash";
  words.insert(words.begin() + at, options.begin(), options.end());
  map changed = source->as_map();
  changed[shell->key] = std::move(words);
  return write_json(value{std::move(changed)});
}

// Neither adds a line, so that the shell's messages keep their line numbers.
std::string with_unset_check(std::string_view payload) {
  return with_changed_shell_code(payload, [](const std::string& code, const shell_command& /*shell*/) {
    constexpr std::string_view check = "set -u; ";
    return code.starts_with(check) ? code : std::string{check} + code;
  });
}

std::string with_lax_shell(std::string_view payload) {
  return with_changed_shell_code(payload, [](std::string code, const shell_command& shell) {
    const std::size_t line_end = code.find('\n');
    const std::size_t start = code.starts_with("#!") && line_end != std::string::npos ? line_end + 1 : 0;
    code.insert(start, undo_added_checks(shell));
    return code;
  });
}

}  // namespace hive::expr
