#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/result.hpp"
#include "plan_files/yaml/yaml_tree.hpp"

// Reading a YAML tree strictly: every refusal names file, line and path. For plan_files and `hivectl apply`.

namespace hive::plan_files {

/// Thrown inside this folder only and turned into a value at its edge.
struct refusal {
  error failure;
};

/// A node together with where it came from.
struct field {
  std::string_view file_name;
  std::string path;
  yaml_node node;
  int key_line = 0;  // line of the key, counted from 1; an empty value has no place of its own. 0: not known
};

/// Throws the refusal "file:line: path: message".
[[noreturn]] void refuse(const field& where, const std::string& message);

/// A mapping whose keys are known: unknown and repeated keys are refused with the nearest known name.
class map_reader {
 public:
  /// `known` is in the order that messages list it. With a `free_prefix`, keys that begin with it are nobody's
  /// business. `unlisted` keys are allowed too, but no message suggests them.
  map_reader(field where, const std::vector<std::string>& known, std::string_view free_prefix = {},
             const std::vector<std::string>& unlisted = {});

  /// The value of a key, or nothing when the key is absent.
  [[nodiscard]] std::optional<field> find(std::string_view key) const;
  /// The same, but a key whose value is empty counts as absent.
  [[nodiscard]] std::optional<field> find_filled(std::string_view key) const;
  /// Refused when absent.
  [[nodiscard]] field require(std::string_view key) const;
  [[nodiscard]] const field& where() const { return where_; }

 private:
  field where_;
  std::vector<std::pair<std::string, field>> entries_;
};

/// The keys and values of a mapping with free keys, in the file's order; repeated keys are refused.
std::vector<std::pair<std::string, field>> read_entries(const field& where);
/// The items of a sequence.
std::vector<field> read_items(const field& where);

/// UTF-8 without a tag.
std::string read_text(const field& where);
/// As read_text, and refuses "" and texts longer than `bytes_max`.
std::string read_bounded(const field& where, std::size_t bytes_max);
/// As read_bounded, and refuses control characters.
std::string read_name(const field& where, std::size_t bytes_max);
bool has_control_character(std::string_view text);
std::int64_t read_integer(const field& where, std::int64_t lowest, std::int64_t highest);
double read_number(const field& where, double lowest, double highest);
std::int64_t read_duration_ms(const field& where);
/// A list of names; a single one stands for a list of one.
std::vector<std::string> read_texts(const field& where, std::size_t items_max, std::size_t bytes_max);
/// What a value is, for messages: "a list", "a mapping", "'its text'", "an empty value".
std::string kind_of(const yaml_node& node);
/// Refuses a tag that says more than the value does by itself, and bytes that are not UTF-8.
void check_scalar(const field& where);

}  // namespace hive::plan_files
