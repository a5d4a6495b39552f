#include "apps/command_line/command_line.hpp"

#include <algorithm>
#include <cctype>
#include <cmath>
#include <cstdint>
#include <string_view>
#include <system_error>

#include "base/count_text.hpp"
#include "base/nearest_name.hpp"
#include "base/text.hpp"
#include "base/utf8.hpp"

namespace hive::command_line {
namespace {

std::string explain_empty(const std::string& text) { return text.empty() ? "must not be empty" : ""; }

/// "07" is not: the parser would read it as octal.
bool is_begun_as_octal(std::string_view text) {
  if (text.starts_with('-')) text.remove_prefix(1);
  return text.size() > 1 && text.front() == '0';
}

std::string explain_unsigned(const std::string& text) {
  if (parse_number<std::uint64_t>(text) && !is_begun_as_octal(text)) return {};
  return "must be a non-negative whole number, not '" + text + "'";
}

std::string explain_signed(const std::string& text) {
  if (parse_number<std::int64_t>(text) && !is_begun_as_octal(text)) return {};
  return "must be a whole number, not '" + text + "'";
}

std::string explain_decimal(const std::string& text) {
  if (const auto value = parse_number<double>(text); value && std::isfinite(*value)) return {};
  return "must be a number, not '" + text + "'";
}

/// The option of that name of the command or, as they are taken behind a command too, of those above it.
const CLI::Option* find_option(const CLI::App* command, const std::string& name) {
  for (; command != nullptr; command = command->get_parent()) {
    if (const auto* found = command->get_option_no_throw(name)) return found;
  }
  return nullptr;
}

std::string describe_unknown_option(const CLI::App* command, const std::string& name) {
  std::vector<std::string> known;
  for (const auto* from = command; from != nullptr; from = from->get_parent()) {
    for (const auto* option : from->get_options()) {
      for (const auto& one : option->get_lnames()) known.push_back("--" + one);
    }
  }
  return "there is no option '" + name + "'" + did_you_mean(name, known);
}

std::string describe_unknown_command(const std::string& word, const std::vector<std::string>& known) {
  const std::string near = did_you_mean(word, known);
  return "there is no command '" + word + "'" + (near.empty() ? "; the commands are " + join(known) : near);
}

/// "--name" of "--name=value", "-o" of "-ojson".
std::string name_of_option(const std::string& word) {
  return word.starts_with("--") ? word.substr(0, word.find('=')) : word.substr(0, 2);
}

}  // namespace

std::string find_bad_argument(int count, const char* const* arguments) {
  if (const int at = find_argument_not_utf8(count, arguments); at > 0)
    return "argument " + std::to_string(at) + " is not UTF-8 text";
  for (int i = 1; i < count; ++i) {
    const std::string_view word{arguments[i]};
    if (word == "--") break;
    if (word.starts_with("--") && word.find('=') == word.size() - 1) return std::string{word} + " has no value";
  }
  return {};
}

void refuse_nonsense(CLI::App& command, const std::vector<std::string>& may_be_empty) {
  for (CLI::Option* option : command.get_options()) {
    if (option->get_items_expected_max() == 0) continue;  // a flag
    const std::string type = option->get_type_name();
    if (type.starts_with("UINT") || type.starts_with("INT"))
      option->transform([](const std::string& text) { return std::string{without_zero_fraction(text)}; });
    // With a name of its own such a validator would stand in the help.
    if (type.starts_with("UINT"))
      option->check(CLI::Validator(explain_unsigned, ""));
    else if (type.starts_with("INT"))
      option->check(CLI::Validator(explain_signed, ""));
    else if (type.starts_with("FLOAT"))
      option->check(CLI::Validator(explain_decimal, ""));
    else if (std::find(may_be_empty.begin(), may_be_empty.end(), option->get_name()) == may_be_empty.end())
      option->check(CLI::Validator(explain_empty, ""));
  }
  for (CLI::App* inner : command.get_subcommands({})) refuse_nonsense(*inner, may_be_empty);
}

std::string describe_unknown_word(const CLI::App& root, const std::vector<std::string>& words) {
  const CLI::App* command = &root;
  for (std::size_t i = 0; i < words.size(); ++i) {
    const std::string& word = words[i];
    if (word == "--") break;
    if (word.size() > 1 && word.starts_with("-") && std::isdigit(static_cast<unsigned char>(word[1])) == 0) {
      const std::string name = name_of_option(word);
      const CLI::Option* const option = find_option(command, name);
      if (option == nullptr) return describe_unknown_option(command, name);
      if (option->get_items_expected_max() > 0 && name == word) ++i;  // its value follows
      continue;
    }
    std::vector<std::string> known;
    const CLI::App* found = nullptr;
    for (const CLI::App* inner : command->get_subcommands({})) {
      if (!inner->get_group().empty()) known.push_back(inner->get_name());
      if (inner->get_name() == word) found = inner;
    }
    if (found != nullptr)
      command = found;
    else if (!known.empty())
      return describe_unknown_command(word, known);
  }
  return {};
}

}  // namespace hive::command_line
