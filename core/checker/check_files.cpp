#include <algorithm>
#include <string>

#include "base/file_tree.hpp"
#include "core/checker/check_lineage.hpp"
#include "core/checker/check_run.hpp"
#include "core/checker/timed_files.hpp"
#include "core/records/file_rows.hpp"
#include "core/records/hold_rows.hpp"
#include "core/records/uploader_rows.hpp"

namespace hive::core::views {
namespace {

struct file_walk {
  check_run& run;
  timed_files timers{run.tables};
  v1::FileStoreStatus counted = {};
};

void check_uploaders(check_run& run) {
  run.tables.scan(table::file_uploader, {}, [&run](std::string_view at, std::string_view) {
    const std::string_view hash = at.substr(0, hash_digits);
    const bool is_tree = at.starts_with(uploaders_prefix(upload_kind::tree, hash));
    run.expect(run.has(is_tree ? table::file_tree : table::file_piece, hash), "table file_uploader",
               "has a row of no tree or piece");
    return true;
  });
}

void check_pieces(file_walk& on) {
  const check_run& run = on.run;
  run.for_each<v1::PieceRecord>(table::file_piece, [&](std::string_view hash, const v1::PieceRecord& piece) {
    const std::string subject = joined("piece ", hash);
    on.counted.set_pieces(on.counted.pieces() + 1);
    on.counted.set_bytes(on.counted.bytes() + piece.bytes());
    run.expect(has_key_with(run.tables, table::file_piece_use, hash) || on.timers.contains(file_timer::pieces, hash),
               subject, "has neither a use nor a timer");
    run.expect(!run.has(table::file_trash, key{}.u64(piece.generation())), subject, "its object is marked for removal");
  });
  on.counted.set_pieces_to_remove(run.tables.size(table::file_trash));
}

void check_trees(file_walk& on) {
  const check_run& run = on.run;
  std::uint64_t piece_uses = 0;
  run.for_each<v1::TreeRecord>(table::file_tree, [&](std::string_view hash, const v1::TreeRecord& tree) {
    const std::string subject = joined("tree ", hash);
    on.counted.set_trees(on.counted.trees() + 1);
    const v1::TreeListing listing = require_listing(run.tables, hash);
    const v1::FileRef file = reference_to(listing);
    run.expect(file.tree() == hash && file.bytes() == tree.bytes(), subject, "its listing has another hash or size");
    run.expect(has_key_with(run.tables, table::file_tree_use, hash) || on.timers.contains(file_timer::tree, hash),
               subject, "has neither a use nor a timer");
    std::uint32_t missing = 0;
    run.expect(tree.has_parts() == file.has_parts(), subject, "its record and its listing disagree about parts");
    for (const v1::TreePart& part : listing.parts()) {
      const auto stored = read_tree(run.tables, part.file().tree());
      run.expect(stored && !stored->has_parts() && stored->bytes() == part.file().bytes(), subject,
                 "a part is not an ordinary tree of its size");
      if (stored && stored->pieces_missing() != 0) ++missing;
    }
    for (const auto& [name, bytes] : pieces_of(listing)) {
      const auto piece = read_piece(run.tables, name);
      run.expect(piece && piece->bytes() == bytes, subject, "a piece has no record, or another size");
      run.expect(run.has(table::file_piece_use, joined(name, hash)), subject, "its use of a piece is not recorded");
      if (piece && !piece->is_stored()) ++missing;
      ++piece_uses;
    }
    run.expect(missing == tree.pieces_missing(), subject, "its count of missing pieces is wrong");
  });
  if (run.is_full()) return;
  run.expect(run.tables.size(table::file_piece_use) == piece_uses, "table file_piece_use", "has rows of no tree");
  run.expect(run.tables.size(table::file_listing) == on.counted.trees(), "table file_listing", "has rows of no tree");
}

/// Each row holds the trees that it names, and there are no other holds.
void check_holds_follow_rows(const file_walk& on) {
  const check_run& run = on.run;
  for (const table where : holding_tables) {
    on.run.for_each_row(where, [&](std::string_view at, std::string_view row) {
      for (const std::string& tree : files_named_by(where, at, row)) {
        if (!run.has(table::file_owner, joined(owner_of_row(where, at), tree)))
          run.violate(check_run::row_name(where, at) + ": does not hold file " + tree + ", which it names");
      }
    });
  }
  std::string owner;
  tree_set named;
  on.run.for_each_row(table::file_owner, [&](std::string_view at, std::string_view) {
    const std::string_view next = at.substr(0, at.size() - std::min(at.size(), hash_digits));
    if (next != owner) {
      owner = next;
      named = files_named_by_owner(run.tables, owner);
    }
    if (!named.contains(at.substr(owner.size())))
      run.violate(check_run::row_name(table::file_owner, at) + ": its owner does not name this file");
  });
}

void check_uses(file_walk& on) {
  const check_run& run = on.run;
  check_holds_follow_rows(on);
  on.run.for_each_row(table::file_tree_use, [&](std::string_view at, std::string_view) {
    const std::string subject = check_run::row_name(table::file_tree_use, at);
    if (at.size() <= hash_digits) return run.violate(subject + ": names no owner");
    const std::string_view tree = at.substr(0, hash_digits);
    const std::string_view owner = at.substr(hash_digits);
    run.expect(run.has(table::file_owner, joined(owner, tree)), subject, "is missing in table file_owner");
  });
  run.expect(run.tables.size(table::file_owner) == run.tables.size(table::file_tree_use), "table file_owner",
             "has rows that table file_tree_use lacks");
}

void check_cache_entry(file_walk& on, std::string_view cache_key, const std::string& subject) {
  const auto entry = read_cache_entry(on.run.tables, cache_key);
  if (!entry || entry->key() != cache_key) return on.run.violate(subject + ": its record has a different key");
  on.counted.set_cache_entries(on.counted.cache_entries() + 1);
  on.run.expect(on.timers.contains(file_timer::cache_entry, cache_key), subject, "expires without a timer");
  for (const v1::NamedFile& one : entry->result().files()) {
    const auto tree = read_tree(on.run.tables, one.file().tree());
    const bool is_held = on.run.has(table::file_owner, joined(cache_owner_bytes(cache_key), one.file().tree()));
    on.run.expect(is_held && tree && tree->pieces_missing() == 0, subject, "a hit would not have its files");
  }
}

void check_cache_row(file_walk& on, std::string_view at, std::string_view value) {
  const check_run& run = on.run;
  const std::string subject = check_run::row_name(table::cache, at);
  const std::string_view rest = at.substr(1);
  const std::string_view cache_key = rest.substr(0, hash_digits);
  switch (static_cast<cache_row>(at.front())) {
    case cache_row::entry:
      return check_cache_entry(on, cache_key, subject);
    case cache_row::by_age:
      return run.expect(rest.size() > hash_digits && read_cache_entry(run.tables, rest.substr(8)), subject,
                        "points to no entry");
    case cache_row::by_name:
      return run.expect(read_cache_entry(run.tables, value).has_value(), subject, "points to no entry");
    case cache_row::runner: {
      const auto status = read_status(run.tables, read_u64(value, 0));
      run.expect(!status || !status->has_lineage() || status->worker_id() != 0 || status->journal().is_active(),
                 subject, "its task keeps the key without running");
      return run.expect(status && !is_final_state(status->state()) && status->cache().key() == cache_key, subject,
                        "its task is not under way with this key");
    }
    case cache_row::waiter: {
      const auto status = read_status(run.tables, read_u64(rest, hash_digits));
      run.expect(status && status->reason() == v1::REASON_SAME_KEY_RUNNING, subject, "its task does not wait");
      return run.expect(
          read_cache_runner(run.tables, cache_key) != 0 || on.timers.contains(file_timer::cache_waiters, cache_key),
          subject, "nothing will wake its task");
    }
    case cache_row::candidate: {
      const auto status = read_status(run.tables, read_u64(rest, hash_digits));
      return run.expect(
          status && !is_final_state(status->state()) && status->worker_id() == 0 && status->cache().key() == cache_key,
          subject, "its task is not waiting to run with this key");
    }
    case cache_row::share_sum:
      return;  // see check_lineage()
  }
  run.violate(subject + ": not a row that this version knows");
}

}  // namespace

void check_files(check_run& run) {
  file_walk on{run};
  check_pieces(on);
  check_uploaders(run);
  check_trees(on);
  check_uses(on);
  check_lineage(run);
  on.run.for_each_row(table::cache,
                      [&](std::string_view at, std::string_view value) { check_cache_row(on, at, value); });
  if (run.is_full()) return;
  const v1::FileStoreStatus totals = read_file_ledger(run.tables).totals();
  run.expect(totals.bytes() == on.counted.bytes() && totals.pieces() == on.counted.pieces() &&
                 totals.trees() == on.counted.trees() && totals.pieces_to_remove() == on.counted.pieces_to_remove() &&
                 totals.cache_entries() == on.counted.cache_entries(),
             "meta files", "its totals contradict the tables");
}

}  // namespace hive::core::views
