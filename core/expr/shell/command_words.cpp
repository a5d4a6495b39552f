#include "core/expr/shell/command_words.hpp"

#include <algorithm>
#include <initializer_list>

#include "base/text.hpp"
#include "core/expr/notation/characters.hpp"

namespace hive::expr {
namespace {

using code_place = code_source::place;
using word_span = std::span<const std::string>;

constexpr std::size_t searched_words_max = 256;

std::string_view program_of(std::string_view word) { return word.substr(word.rfind('/') + 1); }

bool is_interpreter_name(std::string_view name) {
  name = name.substr(0, name.find_last_not_of("0123456789.") + 1);  // python3.12
  return is_among(name, {"python", "pypy", "perl", "ruby", "node", "nodejs", "php", "lua", "Rscript", "R", "julia",
                         "fish", "csh", "tcsh", "pwsh", "psql", "mysql", "sqlite", "duckdb"});
}

/// Runs the command that follows its options.
bool is_wrapper_name(std::string_view name) {
  return is_among(
      name, {"env",  "timeout", "nice",    "ionice", "nohup",   "sudo", "doas",      "setsid",  "stdbuf",  "time",
             "exec", "command", "busybox", "chrt",   "taskset", "tini", "dumb-init", "unshare", "nsenter", "srun"});
}

bool is_environment_manager(std::string_view name) { return is_among(name, {"conda", "mamba", "micromamba", "pixi"}); }

/// Runs a command that follows operands of its own, such as an image or a lock file.
bool is_launcher_name(std::string_view name) {
  return is_among(name, {"docker", "podman", "kubectl", "apptainer", "singularity", "chroot", "flock", "gosu",
                         "su-exec", "conda", "uv", "poetry", "xargs"}) ||
         is_environment_manager(name);
}

bool is_option(std::string_view word) { return word.size() > 1 && word.front() == '-'; }

bool names_standard_input(word_span words, std::size_t at) {
  return at >= words.size() || is_among(words[at], {"-", "/dev/stdin", "/dev/fd/0"});
}

code_source code_of_shell(word_span words, std::size_t shell) {
  bool has_command = false;
  bool reads_input = false;
  std::size_t at = shell + 1;
  while (at < words.size() && (words[at].starts_with('-') || words[at].starts_with('+'))) {
    const std::string& option = words[at++];
    if (option == "--" || option == "-") break;
    if (option.starts_with("--")) {
      at += is_among(option, {"--rcfile", "--init-file"}) ? 1 : 0;
      continue;
    }
    for (const char letter : option) {
      has_command = has_command || letter == 'c';
      reads_input = reads_input || letter == 's';
      at += letter == 'o' || letter == 'O' ? 1 : 0;
    }
  }
  const bool is_input = reads_input || names_standard_input(words, at);
  const code_place from = has_command ? code_place::word : is_input ? code_place::standard_input : code_place::file;
  return {from, at, true, std::string{program_of(words[shell])}, shell};
}

code_source code_of_interpreter(word_span words, std::size_t interpreter) {
  const std::string name{program_of(words[interpreter])};
  const bool is_database = name.find("sql") != std::string::npos || name == "duckdb";
  for (std::size_t at = interpreter + 1; at < words.size() && words[at] != "-"; ++at) {
    const std::string& word = words[at];
    const bool is_short = is_option(word) && word[1] != '-' && word.size() <= 5;
    const bool takes_code =
        is_short && std::string_view{name == "php" ? "r" : "ceE"}.find(word.back()) != std::string::npos;
    if (takes_code || is_among(word, {"--eval", "--command", "--execute", "-Command"}))
      return {code_place::word, at + 1, false, name};
    if (!is_option(word) && !is_database) return {code_place::file, at, false, name};
  }
  return {code_place::standard_input, 0, false, name};
}

/// The index of the word after the first of `options`; words.size() if there is none.
std::size_t after_option(word_span words, std::size_t from, std::initializer_list<std::string_view> options) {
  for (std::size_t at = from; at < words.size(); ++at) {
    if (is_among(words[at], options)) return at + 1;
  }
  return words.size();
}

code_source code_of_program(word_span words, std::size_t at) {
  const std::string name{program_of(words[at])};
  if (is_shell_name(name)) return code_of_shell(words, at);
  if (is_interpreter_name(name)) return code_of_interpreter(words, at);
  if (name == "builtin" && at == 0 && words.size() > 1 && words[1] == "eval")
    return {code_place::remaining, 2, false, "eval"};
  if (is_among(name, {"eval", "trap", "let", "alias", "watch", "parallel", "ssh"}))
    return {code_place::remaining, at + 1, false, name};
  if (at == 0 && is_among(name, {".", "source"}))
    return {names_standard_input(words, 1) ? code_place::standard_input : code_place::file, 1, true, name};
  if (at == 0 && is_among(name, {"at", "batch", "crontab", "qsub", "sbatch"})) {
    const std::size_t code = after_option(words, 1, {"--wrap"});
    const bool is_wrapped = code < words.size();
    return {is_wrapped ? code_place::word : code_place::standard_input, code, is_wrapped, name};
  }
  if (is_among(name, {"awk", "gawk", "mawk"})) {
    std::size_t code = at + 1;
    while (code < words.size() && is_option(words[code]) && words[code] != "-f")
      code += is_among(words[code], {"-v", "-F"}) ? 2 : 1;
    return {code_place::word, code, false, name};
  }
  if (name == "env" && at + 2 < words.size() && words[at + 1] == "-S" && words[at + 2].find(' ') != std::string::npos)
    return {code_place::word, at + 2, false, "env -S"};
  const bool has_command_option =
      is_among(name, {"su", "runuser", "script"}) ||
      (name == "flock" && std::none_of(words.begin(), words.end(),
                                       [](const std::string& word) { return is_shell_name(program_of(word)); }));
  const std::size_t code = has_command_option ? after_option(words, at + 1, {"-c", "-lc", "--command"}) : words.size();
  if (code < words.size()) return {code_place::word, code, true, name};
  return name == "su" ? code_source{code_place::standard_input, code, true, name} : code_source{};
}

/// Behind a wrapper that is not listed above, only `SHELL -c` is unmistakable.
code_source find_shell_command(word_span words, std::size_t from) {
  for (std::size_t at = from; at < std::min(words.size(), searched_words_max); ++at) {
    if (!is_shell_name(program_of(words[at]))) continue;
    if (code_source found = code_of_shell(words, at); found.from == code_place::word) return found;
  }
  return {};
}

}  // namespace

code_source find_code(std::span<const std::string> words) {
  const std::size_t searched = std::min(words.size(), searched_words_max);
  bool is_launched = false;
  bool has_manager = false;
  for (std::size_t at = 0; at < searched; ++at) {
    // An environment or an image can have the name of a program, such as R or python.
    if (has_manager && is_among(words[at - 1], {"-n", "--name", "-p", "--prefix"})) {
      has_manager = false;
      continue;
    }
    code_source found = code_of_program(words, at);
    if (is_launched && found.from == code_place::file) {
      if (code_source shell = find_shell_command(words, at + 1); shell.is_shell) return shell;
    }
    if (found.from != code_place::none) return found;
    const std::string& word = words[at];
    has_manager = has_manager || is_environment_manager(program_of(word));
    is_launched = is_launched || is_launcher_name(program_of(word));
    const bool is_setting =
        at > 0 && (is_option(word) || is_option(words[at - 1]) || word.find('=') != std::string::npos ||
                   (!word.empty() && is_digit(word.front())));
    if (!is_launched && !is_setting && !is_wrapper_name(program_of(word))) break;
  }
  return find_shell_command(words, 1);
}

code_source find_script_code(std::vector<std::string> interpreter) {
  const std::size_t script = interpreter.size();
  interpreter.emplace_back("script");
  // A shell that is followed only by its options runs the script, whatever starts that shell.
  const std::size_t searched = std::min(script, searched_words_max);
  for (std::size_t at = script; at > script - searched; --at) {
    if (!is_shell_name(program_of(interpreter[at - 1]))) continue;
    code_source found = code_of_shell(interpreter, at - 1);
    // In `sh -c CODE sh SCRIPT`, the second sh is only a name.
    if (found.index == script && !find_shell_command(word_span{interpreter}.first(at - 1), 0).is_shell) return found;
    break;
  }
  return find_code(interpreter);
}

bool is_shell_name(std::string_view name) {
  return is_among(name, {"sh", "bash", "dash", "ash", "ksh", "ksh93", "mksh", "zsh", "posh", "yash", "rbash"});
}

bool takes_shell_code(std::string_view program) {
  return is_shell_name(program) ||
         is_among(program, {"eval",    "trap",   "let",   "alias",   "watch", "parallel", "ssh",    ".",
                            "source",  "at",     "batch", "crontab", "qsub",  "sbatch",   "env -S", "su",
                            "runuser", "script", "flock", "fish",    "csh",   "tcsh"});
}

std::vector<std::string> interpreter_words(std::string_view script) {
  std::vector<std::string> words;
  const std::string_view line = script.starts_with("#!") ? script.substr(2, script.find('\n') - 2) : "";
  for (const std::string_view word : split_words(line, " \t\r")) words.emplace_back(word);
  if (words.empty()) words.emplace_back("/bin/sh");
  return words;
}

}  // namespace hive::expr
