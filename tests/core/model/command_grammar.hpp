#pragma once

#include <cstdint>
#include <filesystem>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "hive/v1/command.pb.h"
#include "tests/core/model/random_source.hpp"

namespace hive::test {

/// Generates commands from a grammar whose sentences are protobuf text format. Expansion runs from left to right, so a
/// seed gives the same commands with every compiler.
///
///     name:                 starts a rule; the rule `command` is the root
///       text                an alternative, indented by two spaces; deeper lines continue it
///       [24] 3* text        exists from rules level 24 on, and has weight 3; both are optional
///       -                   the empty alternative
///
///     @name@                expands a rule, or else asks for a variable, such as @task.id@
///     @name*8@              expands a rule 8 times
///     @name+500@            adds to a numeric variable
///     <<text>>              a string literal without escapes
///
/// A field that is set twice keeps its last value.
class command_grammar {
 public:
  /// Returns a variable's value, or nothing if the state has no such record.
  using variables = std::function<std::optional<std::string>(const std::string& name)>;

  /// Reads the files in tests/core/model/grammar. Throws std::runtime_error for a malformed file.
  command_grammar();

  /// Returns nothing if the chosen alternatives need a record that does not exist. Throws std::runtime_error if the
  /// sentence is not a command.
  std::optional<v1::Command> generate(random_source& random, std::uint32_t level, const variables& lookup);

  /// The alternatives that no generated command has used so far.
  [[nodiscard]] std::vector<std::string> unused_alternatives() const;

 private:
  struct alternative {
    std::string text;
    std::uint32_t level = 0;
    std::uint64_t weight = 1;
    bool is_used = false;
  };
  struct sentence;

  void read(const std::filesystem::path& file);
  bool expand(std::string_view text, sentence& out);
  bool expand_reference(std::string_view reference, sentence& out);

  std::map<std::string, std::vector<alternative>> rules_;
};

}  // namespace hive::test
