#pragma once

#include <string>
#include <string_view>

#include <yaml.h>

namespace hive::plan_files {

/// A YAML text whose anchor names are rewritten for libyaml. YAML allows names such as `&build.env`, but libyaml
/// accepts only letters, digits, '-' and '_'. Telling an anchor from a word inside a scalar (`ls *.csv`) takes a
/// parser, so every word after '&' or '*' is escaped, and restore() undoes that in scalars. Line numbers stay the same.
/// Tabs are repaired in the same pass (tab_repair.hpp).
class anchor_escapes {
 public:
  explicit anchor_escapes(std::string_view original);

  [[nodiscard]] std::string_view text() const { return text_; }
  /// Gives a scalar that was parsed from text() its original bytes. Leaves other events alone.
  void restore(yaml_event_t& event) const;

 private:
  std::string marker_;  // precedes the two hex digits of an escaped byte; derived from the original, so not part of it
  std::string text_;
};

}  // namespace hive::plan_files
