#include "persistence/recent/overlay.hpp"

#include <memory>

#include "persistence/lmdb/lmdb_tables.hpp"

namespace hive::persistence {

overlay::overlay(const core::table_reader& below) : view_({{std::make_shared<memtable>(), {}, 0}, {}}, below, &gaps_) {}

void overlay::put(core::table where, std::string_view key, std::string_view value) {
  check_key(where, key);
  view_.put(where, key, value);
}

void overlay::insert(core::table where, std::string_view key, std::string_view value) {
  check_key(where, key);
  view_.put(where, key, value, /*is_new=*/true);
}

void overlay::write_to(core::table_transaction& target) const {
  for (std::size_t i = 0; i < core::table_count; ++i) {
    const auto where = static_cast<core::table>(i);
    auto cursor = recent_cursor::from(view_.newer().rows.root(where), std::string_view{});
    for (const recent_row* row = cursor.row(); row != nullptr; cursor.next(), row = cursor.row()) {
      if (row->is_erased) {
        target.erase(where, row->key());
      } else if (row->hides_nothing) {
        target.insert(where, row->key(), row->value());
      } else {
        target.put(where, row->key(), row->value());
      }
    }
  }
}

}  // namespace hive::persistence
