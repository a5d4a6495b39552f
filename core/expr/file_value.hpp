#pragma once

#include <string>

#include "core/expr/value.hpp"

namespace hive::expr {

/// Whether the value refers to a stored file or folder.
inline bool is_file(const value& what) { return what.member("$file").is_string(); }

/// The part of a path after its last slash.
inline std::string base_name(const std::string& path) { return path.substr(path.rfind('/') + 1); }

/// A file's own name, or empty if it has none. It comes from a user, so check it before you use it in a path.
inline std::string file_name_of(const value& file) {
  if (!is_file(file)) return {};
  for (const char* member : {"name", "path"}) {
    if (const value text = file.member(member); text.is_string()) return base_name(text.as_string());
  }
  return {};
}

}  // namespace hive::expr
