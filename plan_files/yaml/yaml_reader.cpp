#include "plan_files/yaml/yaml_reader.hpp"

#include <algorithm>
#include <array>
#include <cmath>
#include <sstream>

#include "base/count_text.hpp"
#include "base/duration.hpp"
#include "base/nearest_name.hpp"
#include "base/text.hpp"
#include "base/utf8.hpp"
#include "plan_files/plan_files.hpp"

namespace hive::plan_files {
namespace {

std::string path_below(const std::string& path, std::string_view key) {
  std::string below = path;
  if (!path.empty()) below += '.';
  below += key;
  return below;
}

void check_tag(const field& where) {
  const std::string& tag = where.node.tag();
  if (tag == "!") refuse(where, "begins with '!', which YAML reads as a tag and drops; quote it");
  if (!tag.empty()) refuse(where, "the tag " + tag + " is not supported; quote it to pass it as text");
}

/// Splits a mapping into text keys and values; keys that are not text or come twice are refused.
std::vector<std::pair<std::string, field>> split_mapping(const field& where) {
  if (!where.node.is_mapping()) refuse(where, "must be a mapping, not " + kind_of(where.node));
  check_tag(where);
  std::vector<std::pair<std::string, field>> entries;
  std::vector<std::string_view> seen;
  for (const auto& [name, value] : where.node.entries()) {
    const field key{where.file_name, where.path, name};
    if (!name.is_text()) refuse(key, "a key must be text, not " + kind_of(name));
    if (name.tag() == "!") check_tag(key);
    if (!is_utf8(name.text())) refuse(key, "a key is not valid UTF-8");
    entries.emplace_back(name.text(), field{where.file_name, path_below(where.path, name.text()), value, name.line()});
    seen.push_back(name.text());
  }
  std::sort(seen.begin(), seen.end());
  const auto twice = std::adjacent_find(seen.begin(), seen.end());
  if (twice == seen.end()) return entries;
  bool is_second = false;
  for (const auto& [name, value] : where.node.entries()) {
    if (name.text() != *twice) continue;
    if (is_second) refuse({where.file_name, path_below(where.path, name.text()), name}, "is given twice");
    is_second = true;
  }
  return entries;
}

struct other_word {
  std::string_view theirs;
  std::string_view ours;
};

/// What other systems call it.
constexpr std::array other_words{
    other_word{"if", "needs"},
    other_word{"depends_on", "needs"},
    other_word{"dependsOn", "needs"},
    other_word{"depends", "needs"},
    other_word{"dependencies", "needs"},
    other_word{"after", "needs"},
    other_word{"when", "needs"},
    other_word{"tasks", "steps"},
    other_word{"jobs", "steps"},
    other_word{"stages", "steps"},
    other_word{"id", "name"},
    other_word{"command", "run"},
    other_word{"cmd", "run"},
    other_word{"shell", "run"},
    other_word{"args", "argv"},
    other_word{"environment", "env"},
    other_word{"working_directory", "cwd"},
    other_word{"workdir", "cwd"},
    other_word{"timeout", "timeouts"},
    other_word{"retries", "retry"},
    other_word{"capabilities", "requires"},
};

std::string suggestion(const std::string& key, const std::vector<std::string>& known) {
  for (const auto& [theirs, ours] : other_words) {
    if (theirs != key || std::find(known.begin(), known.end(), ours) == known.end()) continue;
    return "; did you mean '" + std::string{ours} + "'?";
  }
  return did_you_mean(key, known);
}

}  // namespace

void refuse(const field& where, const std::string& message) {
  std::string text{where.file_name};
  const int line = where.node.is_null() && where.key_line > 0 ? where.key_line : where.node.line();
  if (line > 0) text += ":" + std::to_string(line);
  text += ": ";
  if (!where.path.empty()) text += where.path + ": ";
  throw refusal{{errc::invalid_argument, text + message, where.path}};
}

std::string kind_of(const yaml_node& node) {
  constexpr std::size_t shown_bytes_max = 64;
  switch (node.type()) {
    case yaml_node::kind::list:
      return "a list";
    case yaml_node::kind::mapping:
      return "a mapping";
    case yaml_node::kind::text:
      return "'" + as_utf8(std::string{cut_utf8(node.text(), shown_bytes_max)}) + "'";
    default:
      return "an empty value";
  }
}

void check_scalar(const field& where) {
  check_tag(where);
  if (!is_utf8(where.node.text())) refuse(where, "is not valid UTF-8");
}

map_reader::map_reader(field where, const std::vector<std::string>& known, std::string_view free_prefix,
                       const std::vector<std::string>& unlisted)
    : where_(std::move(where)), entries_(split_mapping(where_)) {
  for (const auto& [name, value] : entries_) {
    if (std::find(known.begin(), known.end(), name) != known.end()) continue;
    if (std::ranges::contains(unlisted, name)) continue;
    if (!free_prefix.empty() && name.starts_with(free_prefix)) continue;
    const std::string near = suggestion(name, known);
    field key = value;
    key.node = {};
    refuse(key, "unknown key" + (near.empty() ? "; valid keys: " + join(known) : near));
  }
}

std::optional<field> map_reader::find(std::string_view key) const {
  for (const auto& [name, value] : entries_) {
    if (name == key) return value;
  }
  return std::nullopt;
}

std::optional<field> map_reader::find_filled(std::string_view key) const {
  std::optional<field> found = find(key);
  if (!found) return found;
  const yaml_node& node = found->node;
  return node.is_null() || (node.is_text() && node.text().empty() && node.tag().empty()) ? std::nullopt : found;
}

field map_reader::require(std::string_view key) const {
  std::optional<field> found = find(key);
  if (!found) refuse({where_.file_name, path_below(where_.path, key), where_.node}, "is missing");
  return *found;
}

std::vector<std::pair<std::string, field>> read_entries(const field& where) { return split_mapping(where); }

std::vector<field> read_items(const field& where) {
  if (!where.node.is_list()) refuse(where, "must be a list, not " + kind_of(where.node));
  check_tag(where);
  std::vector<field> items;
  items.reserve(where.node.items().size());
  for (const auto& item : where.node.items()) {
    items.push_back({where.file_name, where.path + "[" + std::to_string(items.size()) + "]", item, 0});
  }
  return items;
}

std::string read_text(const field& where) {
  check_scalar(where);
  if (!where.node.is_text()) refuse(where, "must be text, not " + kind_of(where.node));
  return where.node.text();
}

std::string read_bounded(const field& where, std::size_t bytes_max) {
  std::string text = read_text(where);
  if (text.empty()) refuse(where, "must not be empty");
  if (text.size() > bytes_max) {
    refuse(where,
           "has " + std::to_string(text.size()) + " bytes; at most " + std::to_string(bytes_max) + " are allowed");
  }
  return text;
}

bool has_control_character(std::string_view text) {
  return std::any_of(text.begin(), text.end(), [](char letter) {
    const auto byte = static_cast<unsigned char>(letter);
    return byte < 0x20 || byte == 0x7F;
  });
}

std::string read_name(const field& where, std::size_t bytes_max) {
  std::string text = read_bounded(where, bytes_max);
  if (has_control_character(text)) refuse(where, "has a control character");
  return text;
}

std::int64_t read_integer(const field& where, std::int64_t lowest, std::int64_t highest) {
  check_scalar(where);
  const auto value = parse_number<std::int64_t>(without_zero_fraction(where.node.text()));
  if (!value || *value < lowest || *value > highest) {
    refuse(where, "must be a whole number from " + std::to_string(lowest) + " to " + std::to_string(highest) +
                      ", not " + kind_of(where.node));
  }
  return *value;
}

double read_number(const field& where, double lowest, double highest) {
  check_scalar(where);
  const auto value = parse_number<double>(where.node.text());
  if (!value || !std::isfinite(*value) || *value < lowest || *value > highest) {
    std::ostringstream range;
    range << lowest << " to " << highest;
    refuse(where, "must be a number from " + range.str() + ", not " + kind_of(where.node));
  }
  return *value;
}

std::int64_t read_duration_ms(const field& where) {
  if (!where.node.is_text()) refuse(where, "must be a duration such as 500ms, 2s or 5m, not " + kind_of(where.node));
  check_scalar(where);
  const result<std::int64_t> duration = parse_duration_ms(where.node.text());
  if (!duration) refuse(where, duration.failure().message);
  return *duration;
}

std::vector<std::string> read_texts(const field& where, std::size_t items_max, std::size_t bytes_max) {
  if (where.node.is_text()) return {read_name(where, bytes_max)};
  const std::vector<field> items = read_items(where);
  if (items.size() > items_max) {
    refuse(where,
           "has " + std::to_string(items.size()) + " items; at most " + std::to_string(items_max) + " are allowed");
  }
  std::vector<std::string> texts;
  for (const field& item : items) texts.push_back(read_name(item, bytes_max));
  return texts;
}

}  // namespace hive::plan_files
