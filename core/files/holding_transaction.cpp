#include "core/files/holding_transaction.hpp"

#include <string>

#include "core/files/trees.hpp"

namespace hive::core {

void set_holds(context& on, std::string_view owner, const tree_set& trees) {
  tree_set added = trees;
  for (const std::string& tree : keys_after(on.tables, table::file_owner, owner)) {
    if (added.erase(tree) != 0) continue;
    on.tables.erase(table::file_owner, joined(owner, tree));
    on.tables.erase(table::file_tree_use, joined(tree, owner));
    if (!has_key_with(on.tables, table::file_tree_use, tree) && on.tables.get(table::file_tree, tree))
      arm_file_timer(on, on.now, file_timer::tree, tree);
  }
  for (const std::string& tree : added) {
    on.tables.insert(table::file_owner, joined(owner, tree), {});
    on.tables.insert(table::file_tree_use, joined(tree, owner), {});
  }
}

void holding_transaction::put(table where, std::string_view key, std::string_view value) {
  if (!is_holding_table(where)) return below_.tables.put(where, key, value);
  write(&table_transaction::put, where, key, value, is_put_once(where));
}

void holding_transaction::insert(table where, std::string_view key, std::string_view value) {
  if (where == table::file_owner) has_holds_ = true;
  if (!is_holding_table(where)) return below_.tables.insert(where, key, value);
  write(&table_transaction::insert, where, key, value, /*is_new=*/true);
}

void holding_transaction::append(table where, std::string_view key, std::string_view value) {
  if (!is_holding_table(where)) return below_.tables.append(where, key, value);
  write(&table_transaction::append, where, key, value, /*is_new=*/true);
}

void holding_transaction::replace(table where, std::string_view key, std::string_view value) {
  if (!is_holding_table(where)) return below_.tables.replace(where, key, value);
  write(&table_transaction::replace, where, key, value, /*is_new=*/false);
}

bool holding_transaction::erase(table where, std::string_view key) {
  if (!is_holding_table(where) || !names_files(where, key)) return below_.tables.erase(where, key);
  const std::string owner = owner_of_row(where, key);
  below_.tables.erase(where, key);
  set_holds(below_, owner, {});
  return true;
}

void holding_transaction::write(writer how, table where, std::string_view key, std::string_view value, bool is_new) {
  const tree_set trees = files_named_by(where, key, value);
  if (trees.empty() && (is_new || !names_files(where, key))) return (below_.tables.*how)(where, key, value);
  const std::string owner = owner_of_row(where, key);  // the write may invalidate `key`
  (below_.tables.*how)(where, key, value);
  set_holds(below_, owner, trees);
  has_holds_ = true;
}

bool holding_transaction::names_files(table where, std::string_view key) {
  if (!has_holds_) has_holds_ = has_key_with(below_.tables, table::file_owner, {});
  const auto row = *has_holds_ ? below_.tables.get(where, key) : std::nullopt;
  return row && !files_named_by(where, key, *row).empty();
}

}  // namespace hive::core
