#include "core/files/trees.hpp"

#include <algorithm>
#include <charconv>
#include <string>

#include "base/file_tree.hpp"
#include "core/files/cache_entries.hpp"
#include "core/queries/file_queries.hpp"
#include "core/records/hold_rows.hpp"
#include "core/records/uploader_rows.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

void note_uploader(context& on, upload_kind kind, std::string_view hash) {
  if (on.scope != nullptr) on.tables.put(table::file_uploader, uploader_row(kind, hash, *on.caller), {});
}

void forget_uploaders(context& on, upload_kind kind, std::string_view hash) {
  const std::string prefix = uploaders_prefix(kind, hash);
  for (const std::string& name : keys_after(on.tables, table::file_uploader, prefix))
    on.tables.erase(table::file_uploader, joined(prefix, name));
}

/// The ledger, read once for a change of many pieces.
class piece_edit {
 public:
  explicit piece_edit(context& on) : on_(on), ledger_(read_file_ledger(on.tables)) {}

  v1::FileStoreStatus& totals() { return *ledger_.mutable_totals(); }
  std::uint64_t take_generation() {
    ledger_.set_generations(ledger_.generations() + 1);
    return ledger_.generations();
  }
  void trash(std::string_view hash, std::uint64_t generation) {
    const key row = key{}.u64(generation);
    if (on_.tables.get(table::file_trash, row)) return;
    on_.tables.insert(table::file_trash, row, hash);
    totals().set_pieces_to_remove(totals().pieces_to_remove() + 1);
  }
  void collect(std::string_view hash) {
    const auto piece = read_piece(on_.tables, hash);
    if (!piece || piece->held_until_unix_ms() > on_.now || has_key_with(on_.tables, table::file_piece_use, hash))
      return;
    forget_uploaders(on_, upload_kind::piece, hash);
    on_.tables.erase(table::file_piece, hash);
    trash(hash, piece->generation());
    totals().set_pieces(totals().pieces() - 1);
    totals().set_bytes(totals().bytes() - piece->bytes());
  }
  void store() { put_message(on_, table::meta, file_ledger_key, ledger_); }

 private:
  context& on_;
  v1::FileLedger ledger_;
};

/// One more or one fewer of the tree's pieces or parts is missing.
void count_missing(context& on, const std::string& hash, bool is_missing) {
  auto tree = read_tree(on.tables, hash);
  if (!tree) throw broken_invariant{"a piece is used by tree " + hash + ", which does not exist"};
  tree->set_pieces_missing(is_missing ? tree->pieces_missing() + 1 : one_less(tree->pieces_missing()));
  put_message(on, table::file_tree, hash, *tree);
  if (is_missing) drop_entries_with_tree(on, hash);
  if (tree->pieces_missing() != (is_missing ? 1U : 0U)) return;
  for (const std::string& folder : folders_with_part(on.tables, hash)) count_missing(on, folder, is_missing);
}

void count_missing_piece(context& on, std::string_view piece, bool is_missing) {
  for (const std::string& hash : keys_after(on.tables, table::file_piece_use, piece))
    count_missing(on, hash, is_missing);
}

std::optional<error> check_pieces_stored(const context& on, const v1::TreeListing& listing) {
  for (const v1::TreeEntry& entry : listing.entries()) {
    for (int i = 0; i < entry.pieces_size(); ++i) {
      const auto piece = read_piece(on.tables, entry.pieces(i));
      if (!piece || !piece->is_stored()) {
        return error{errc::failed_precondition,
                     "piece " + entry.pieces(i) + " of " + in_quotes(entry.path()) + " is not stored: upload it first",
                     "entries"};
      }
      if (piece->bytes() != piece_bytes(entry, i))
        return invalid_field("entries", "the size of " + in_quotes(entry.path()) + " does not match its pieces");
    }
  }
  return std::nullopt;
}

/// False if the tree exists already.
bool write_tree(context& on, const v1::FileRef& file, const v1::TreeListing& listing) {
  if (on.tables.get(table::file_tree, file.tree())) return false;
  v1::TreeRecord record;
  record.set_bytes(file.bytes());
  record.set_has_parts(file.has_parts());
  for (const v1::TreePart& part : listing.parts()) {
    const auto tree = read_tree(on.tables, part.file().tree());
    if (!tree) throw broken_invariant{"part " + part.file().tree() + " has no record"};
    if (tree->pieces_missing() != 0) record.set_pieces_missing(record.pieces_missing() + 1);
  }
  for (const auto& [hash, bytes] : pieces_of(listing)) {
    const auto piece = read_piece(on.tables, hash);
    if (!piece) throw broken_invariant{"piece " + hash + " has no record"};
    if (!piece->is_stored()) record.set_pieces_missing(record.pieces_missing() + 1);
    on.tables.insert(table::file_piece_use, joined(hash, file.tree()), {});
  }
  put_message(on, table::file_tree, file.tree(), record);
  put_message(on, table::file_listing, file.tree(), listing);
  change_file_totals(on, [](v1::FileStoreStatus& totals) { totals.set_trees(totals.trees() + 1); });
  return true;
}

}  // namespace

void arm_file_timer(context& on, std::int64_t due_unix_ms, file_timer kind, std::string_view hash) {
  constexpr std::size_t id_digits = 16;
  std::uint64_t id = 0;
  std::from_chars(hash.data(), hash.data() + id_digits, id, 16);
  arm_timer(on, due_unix_ms, timer_kind::files, id + static_cast<std::uint64_t>(kind),
            static_cast<char>(kind) + std::string{hash});
}

v1::FileRef put_tree(context& on, const v1::TreeListing& listing) {
  v1::FileRef file = reference_to(listing);
  // The caller may fail before it stores a value that names the tree.
  if (write_tree(on, file, listing)) arm_file_timer(on, on.now, file_timer::tree, file.tree());
  return file;
}

void collect_tree(context& on, std::string_view tree) {
  const auto record = read_tree(on.tables, tree);
  if (!record || record->held_until_unix_ms() > on.now || has_key_with(on.tables, table::file_tree_use, tree)) return;
  piece_edit edit{on};
  const v1::TreeListing listing = require_listing(on.tables, tree);
  // Paths without pieces of their own write no rows, yet one tick must not read all parts of a large folder.
  for (int i = 1; i < listing.entries_size(); ++i) on.state.undo.count_row();
  for (const auto& [hash, bytes] : pieces_of(listing)) {
    on.tables.erase(table::file_piece_use, joined(hash, tree));
    edit.collect(hash);
  }
  forget_uploaders(on, upload_kind::tree, tree);
  on.tables.erase(table::file_tree, tree);
  on.tables.erase(table::file_listing, tree);
  edit.totals().set_trees(edit.totals().trees() - 1);
  edit.store();
}

void collect_pieces(context& on, std::string_view hashes) {
  piece_edit edit{on};
  for (std::size_t at = 0; at < hashes.size(); at += hash_digits) edit.collect(hashes.substr(at, hash_digits));
  edit.store();
}

v1::Outcome want_pieces(context& on, const v1::ChangeFiles& command) {
  const result<std::uint64_t> added = check_wanted(on.tables, command.want(), wanted_pieces_max);
  if (!added) return refuse(added.failure());
  v1::Outcome outcome;
  const std::uint64_t bytes_max = command.bytes_max();
  if (bytes_max != 0 && *added != 0 && (*added > bytes_max || !evict_cache_until(on, bytes_max - *added))) {
    outcome.mutable_files()->set_is_full(true);
    return outcome;
  }
  const std::int64_t held_until = due_after(on.now, command.hold_ms());
  piece_edit edit{on};
  std::string timer{static_cast<char>(file_timer::pieces)};
  for (const v1::WantedPiece& wanted : command.want().pieces()) {
    v1::PieceRecord piece = read_piece(on.tables, wanted.hash()).value_or(v1::PieceRecord{});
    if (piece.bytes() == 0) {
      piece.set_generation(edit.take_generation());
      edit.totals().set_pieces(edit.totals().pieces() + 1);
    }
    edit.totals().set_bytes(edit.totals().bytes() - piece.bytes() + wanted.bytes());
    piece.set_bytes(wanted.bytes());
    piece.set_held_until_unix_ms(std::max(piece.held_until_unix_ms(), held_until));
    put_message(on, table::file_piece, wanted.hash(), piece);
    if (!piece.is_stored()) outcome.mutable_files()->add_missing(wanted.hash());
    timer += wanted.hash();
  }
  arm_timer(on, held_until, timer_kind::files, edit.take_generation(), timer);
  edit.store();
  return outcome;
}

v1::Outcome note_stored(context& on, const v1::ChangeFiles::Object& object) {
  if (!is_sha256_hex(object.hash())) return refuse(invalid("hash", "must be 64 lower-case hexadecimal digits"));
  auto piece = read_piece(on.tables, object.hash());
  const bool is_current = piece && piece->generation() == object.generation();
  // A restored cluster counts from a new random start, which may be below the generations of its older pieces.
  if (!is_current && object.generation() > read_file_ledger(on.tables).generations())
    return refuse(invalid("generation", "has not been handed out"));
  v1::Outcome outcome;
  if (is_current) note_uploader(on, upload_kind::piece, object.hash());
  if (!is_current) {  // its hold ended during the upload
    piece_edit edit{on};
    edit.trash(object.hash(), object.generation());
    edit.store();
    outcome.mutable_files()->add_missing(object.hash());
  } else if (!piece->is_stored()) {
    piece->set_is_stored(true);
    put_message(on, table::file_piece, object.hash(), *piece);
    count_missing_piece(on, object.hash(), /*is_missing=*/false);
  }
  return outcome;
}

v1::Outcome note_damaged(context& on, const v1::ChangeFiles::Object& object) {
  auto piece = read_piece(on.tables, object.hash());
  if (!piece || piece->generation() != object.generation() || !piece->is_stored()) return {};
  piece_edit edit{on};
  // The object keeps its name and is not removed, because it may come back.
  piece->set_is_stored(false);
  put_message(on, table::file_piece, object.hash(), *piece);
  edit.totals().set_pieces_damaged(edit.totals().pieces_damaged() + 1);
  edit.store();
  count_missing_piece(on, object.hash(), /*is_missing=*/true);
  return {};
}

v1::Outcome note_removed(context& on, const v1::ChangeFiles::Removed& removed) {
  std::uint64_t count = 0;
  for (const std::uint64_t generation : removed.generations()) {
    if (on.tables.erase(table::file_trash, key{}.u64(generation))) ++count;
  }
  change_file_totals(
      on, [count](v1::FileStoreStatus& totals) { totals.set_pieces_to_remove(totals.pieces_to_remove() - count); });
  return {};
}

v1::Outcome add_tree(context& on, const v1::ChangeFiles& command) {
  v1::TreeListing listing = command.add_tree();
  if (const auto normal = normalize_listing(listing, listing_bytes_max); !normal) return refuse(normal.failure());
  if (const auto failure = check_pieces_stored(on, listing)) return refuse(*failure);
  v1::Outcome outcome;
  const v1::FileRef& file = *outcome.mutable_files()->mutable_file() = reference_to(listing);
  write_tree(on, file, listing);
  note_uploader(on, upload_kind::tree, file.tree());
  v1::TreeRecord record = read_tree(on.tables, file.tree()).value_or(v1::TreeRecord{});
  record.set_held_until_unix_ms(std::max(record.held_until_unix_ms(), due_after(on.now, command.hold_ms())));
  put_message(on, table::file_tree, file.tree(), record);
  arm_file_timer(on, record.held_until_unix_ms(), file_timer::tree, file.tree());
  return outcome;
}

}  // namespace hive::core
