#pragma once

#include <string>

#include "base/result.hpp"
#include "core/tables/table.hpp"
#include "hive/v1/files.pb.h"

namespace hive::core {

/// Adds the entries of the listing's parts. resource_exhausted if one command cannot turn them into items.
result<void> read_parts_for_items(const table_reader& tables, v1::TreeListing& listing);

/// Whether the entry's name, or that of a folder above it, begins with a dot.
inline bool is_hidden_entry(const v1::TreeEntry& entry) {
  return entry.path().starts_with('.') || entry.path().find("/.") != std::string::npos;
}

}  // namespace hive::core
