#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

// A YAML file as a tree that is not there all at once. Private to plan_files.

namespace hive::plan_files {

/// One value of the file. Copies share what it holds, as does an alias with what it names. Nothing (null) by default.
class yaml_node {
 public:
  enum class kind : std::uint8_t { null, text, list, mapping };
  struct content;

  yaml_node() = default;
  explicit yaml_node(std::shared_ptr<const content> held) : held_(std::move(held)) {}

  [[nodiscard]] kind type() const;
  [[nodiscard]] bool is_null() const { return type() == kind::null; }
  [[nodiscard]] bool is_text() const { return type() == kind::text; }
  [[nodiscard]] bool is_list() const { return type() == kind::list; }
  [[nodiscard]] bool is_mapping() const { return type() == kind::mapping; }
  /// A text without quotes.
  [[nodiscard]] bool is_plain() const;
  /// Of a text; else "".
  [[nodiscard]] const std::string& text() const;
  /// A tag that says something else than what the value is anyway; else "".
  [[nodiscard]] const std::string& tag() const;
  /// Counted from 1; 0: not known.
  [[nodiscard]] int line() const;
  /// Of a list; else none.
  [[nodiscard]] const std::vector<yaml_node>& items() const;
  /// Of a mapping, in the file's order, then those of merged mappings (`<<`) that it does not have itself; else none.
  [[nodiscard]] const std::vector<std::pair<yaml_node, yaml_node>>& entries() const;

 private:
  std::shared_ptr<const content> held_;
};

struct yaml_node::content {
  kind type = kind::null;
  bool is_plain = false;
  int line = 0;
  std::string text;
  std::string tag;
  std::vector<yaml_node> items;
  std::vector<std::pair<yaml_node, yaml_node>> entries;
};

/// What is looked at while the file is read.
struct tree_visitor {
  /// A key of the file's own mapping and its value, which is an empty list for `steps`.
  std::function<void(const yaml_node& key, const yaml_node& value)> on_entry;
  /// An item of the list `steps`, which is dropped behind this call unless an anchor names it.
  std::function<void(std::size_t index, const yaml_node& step)> on_step;
};

/// Whether the file has only comments, blank lines and document markers. May throw refusal, as read_tree() does.
bool has_no_values(std::string_view text, std::string_view file_name);

/// Reads the one document of the file and answers its root, without the items of `steps`. Throws refusal, with file and
/// line, for what is no YAML, for control characters, and for more than one document. What the visitor throws passes
/// through.
yaml_node read_tree(std::string_view text, std::string_view file_name, const tree_visitor& visitor);

}  // namespace hive::plan_files
