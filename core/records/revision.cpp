#include "core/records/revision.hpp"

#include "core/tables/content_hash.hpp"
#include "core/tables/keys.hpp"
#include "core/tables/worded_rows.hpp"

namespace hive::core {
std::string revision_of(const table_reader& tables, table where, std::string_view key_bytes) {
  const auto record = tables.get(where, key_bytes);
  if (!record) return {};
  content_hash hash;
  hash.add(without_wording(where, *record));
  return std::to_string(hash.value());
}

}  // namespace hive::core
