#pragma once

#include <cstdint>
#include <string_view>

#include "base/file_tree.hpp"
#include "core/records/file_rows.hpp"
#include "core/state/machine_state.hpp"

/// Internal to core: the life of pieces and trees.
namespace hive::core {

/// Changes the totals. `change` gets a v1::FileStoreStatus, and must not call a rule.
template <class Change>
void change_file_totals(context& on, const Change& change) {
  v1::FileLedger ledger = read_file_ledger(on.tables);
  change(*ledger.mutable_totals());
  put_message(on, table::meta, file_ledger_key, ledger);
}

/// For a tree or a cache key.
void arm_file_timer(context& on, std::int64_t due_unix_ms, file_timer kind, std::string_view hash);

/// Writes a tree whose pieces all have rows, unless it exists. `listing` is in its normal form. The caller stores a
/// value that names the tree, or a later tick collects it.
v1::FileRef put_tree(context& on, const v1::TreeListing& listing);
/// Erases the tree unless it is used or held, and marks the pieces that it alone used for removal.
void collect_tree(context& on, std::string_view tree);
/// Marks those of the pieces for removal that are neither used nor held.
void collect_pieces(context& on, std::string_view hashes);

v1::Outcome want_pieces(context& on, const v1::ChangeFiles& command);
v1::Outcome note_stored(context& on, const v1::ChangeFiles::Object& object);
v1::Outcome note_damaged(context& on, const v1::ChangeFiles::Object& object);
v1::Outcome note_removed(context& on, const v1::ChangeFiles::Removed& removed);
v1::Outcome add_tree(context& on, const v1::ChangeFiles& command);

}  // namespace hive::core
