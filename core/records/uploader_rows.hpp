#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "base/sha256.hpp"
#include "core/records/file_rows.hpp"
#include "core/tables/table.hpp"

/// The rows of table::file_uploader: which callers with a scope have shown that they have a piece or a tree. Knowing a
/// hash shows nothing. A row lasts as long as its piece or tree.
namespace hive::core {

enum class upload_kind : char { piece = 'p', tree = 't' };

/// `hash` is in hexadecimal.
inline std::string uploaders_prefix(upload_kind kind, std::string_view hash) {
  return std::string{hash} + static_cast<char>(kind);
}

inline std::string uploader_row(upload_kind kind, std::string_view hash, const v1::Caller& caller) {
  return uploaders_prefix(kind, hash) + sha256_bytes(caller.name());
}

inline bool has_uploaded(const table_reader& tables, const v1::Caller& caller, upload_kind kind,
                         std::string_view hash) {
  return hash.size() == hash_digits && tables.get(table::file_uploader, uploader_row(kind, hash, caller)).has_value();
}

}  // namespace hive::core
