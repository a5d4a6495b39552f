#include "tests/core/model/command_grammar.hpp"

#include <fstream>
#include <stdexcept>

#include <google/protobuf/text_format.h>

namespace hive::test {
namespace {

/// Removes a leading number between `before` and `after` from `text`, and returns it.
std::optional<std::uint32_t> take_marked_number(std::string& text, std::string_view before, std::string_view after) {
  if (!text.starts_with(before)) return std::nullopt;
  const std::size_t end = text.find_first_not_of("0123456789", before.size());
  if (end == before.size() || end == std::string::npos || text.compare(end, after.size(), after) != 0)
    return std::nullopt;
  const auto number = static_cast<std::uint32_t>(std::stoul(text.substr(before.size())));
  text.erase(0, end + after.size());
  return number;
}

/// Turns each <<text>> into a string literal of the text format.
std::string quote_raw_strings(std::string_view text) {
  std::string quoted;
  bool is_raw = false;
  for (std::size_t i = 0; i < text.size(); ++i) {
    if (text.substr(i, 2) == (is_raw ? ">>" : "<<")) {
      is_raw = !is_raw;
      quoted += '"';
      ++i;
      continue;
    }
    if (is_raw && (text[i] == '"' || text[i] == '\\')) quoted += '\\';
    quoted += text[i];
  }
  return quoted;
}

}  // namespace

struct command_grammar::sentence {
  random_source& random;
  std::uint32_t level;
  const variables& lookup;
  std::string text = {};
  std::vector<alternative*> choices = {};
};

command_grammar::command_grammar() {
  for (const auto& file : std::filesystem::directory_iterator{HIVE_COMMAND_GRAMMAR}) read(file.path());
}

void command_grammar::read(const std::filesystem::path& file) {
  std::ifstream lines{file};
  std::vector<alternative>* rule = nullptr;
  for (std::string line; std::getline(lines, line);) {
    if (line.empty() || line.starts_with('#')) continue;
    const std::size_t indent = line.find_first_not_of(' ');
    if (indent == 0 && line.ends_with(':') && !rules_.contains(line.substr(0, line.size() - 1))) {
      rule = &rules_[line.substr(0, line.size() - 1)];
    } else if (indent == 2 && rule != nullptr) {
      alternative& added = rule->emplace_back();
      added.text = line.substr(indent);
      added.level = take_marked_number(added.text, "[", "] ").value_or(0);
      added.weight = take_marked_number(added.text, "", "* ").value_or(1);
      if (added.text == "-") added.text.clear();
    } else if (indent == 4 && rule != nullptr && !rule->empty()) {
      rule->back().text += line.substr(indent - 1);
    } else {
      throw std::runtime_error{file.string() + ": malformed line or duplicate rule: " + line};
    }
  }
}

std::optional<v1::Command> command_grammar::generate(random_source& random, std::uint32_t level,
                                                     const variables& lookup) {
  sentence made{random, level, lookup};
  if (!expand("@command@", made)) return std::nullopt;
  v1::Command command;
  // Unlike parsing, merging allows a field to be set twice.
  if (!google::protobuf::TextFormat::MergeFromString(quote_raw_strings(made.text), &command))
    throw std::runtime_error{"not a command: " + made.text};
  for (alternative* const chosen : made.choices) chosen->is_used = true;
  return command;
}

bool command_grammar::expand(std::string_view text, sentence& out) {
  for (std::size_t begin = text.find('@'); begin != std::string_view::npos; begin = text.find('@')) {
    const std::size_t end = text.find('@', begin + 1);
    if (end == std::string_view::npos) throw std::runtime_error{"unclosed reference: " + std::string{text}};
    out.text += text.substr(0, begin);
    if (!expand_reference(text.substr(begin + 1, end - begin - 1), out)) return false;
    text.remove_prefix(end + 1);
  }
  out.text += text;
  return true;
}

bool command_grammar::expand_reference(std::string_view reference, sentence& out) {
  const std::string name{reference.substr(0, reference.find_first_of("*+"))};
  std::optional<std::int64_t> operand;
  if (name.size() < reference.size()) operand = std::stoll(std::string{reference.substr(name.size() + 1)});

  const auto rule = rules_.find(name);
  if (rule == rules_.end()) {
    const auto value = out.lookup(name);
    if (value) out.text += operand ? std::to_string(std::stoll(*value) + *operand) : *value;
    return value.has_value();
  }
  std::vector<alternative*> tickets;
  for (alternative& candidate : rule->second) {
    if (candidate.level <= out.level) tickets.insert(tickets.end(), candidate.weight, &candidate);
  }
  for (std::int64_t i = 0; i < operand.value_or(1); ++i) {
    alternative* const chosen = tickets.at(out.random.below(tickets.size()));
    out.choices.push_back(chosen);
    if (!expand(chosen->text, out)) return false;
  }
  return true;
}

std::vector<std::string> command_grammar::unused_alternatives() const {
  std::vector<std::string> unused;
  for (const auto& [name, alternatives] : rules_) {
    for (const alternative& candidate : alternatives) {
      if (!candidate.is_used) unused.push_back(name + ": " + candidate.text);
    }
  }
  return unused;
}

}  // namespace hive::test
