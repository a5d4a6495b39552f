#include "core/records/file_rows.hpp"

#include <utility>

#include "base/file_tree.hpp"
#include "core/tables/scans.hpp"

namespace hive::core {

v1::FileLedger read_file_ledger(const table_reader& tables) {
  return views::read_record<v1::FileLedger>(tables, table::meta, file_ledger_key).value_or(v1::FileLedger{});
}

std::optional<v1::PieceRecord> read_piece(const table_reader& tables, std::string_view hash) {
  if (!is_sha256_hex(hash)) return std::nullopt;
  return views::read_record<v1::PieceRecord>(tables, table::file_piece, hash);
}

std::optional<v1::TreeRecord> read_tree(const table_reader& tables, std::string_view hash) {
  if (!is_sha256_hex(hash)) return std::nullopt;
  return views::read_record<v1::TreeRecord>(tables, table::file_tree, hash);
}

std::optional<v1::CacheEntry> read_cache_entry(const table_reader& tables, std::string_view cache_key) {
  if (!is_sha256_hex(cache_key)) return std::nullopt;
  return views::read_record<v1::CacheEntry>(tables, table::cache, cache_row_key(cache_row::entry, cache_key));
}

v1::TreeListing require_listing(const table_reader& tables, std::string_view hash) {
  auto listing = views::read_record<v1::TreeListing>(tables, table::file_listing, hash);
  if (!listing) throw broken_invariant{"tree " + std::string{hash} + " has no listing"};
  return *std::move(listing);
}

std::uint64_t read_cache_runner(const table_reader& tables, std::string_view cache_key) {
  return read_u64(tables.get(table::cache, cache_row_key(cache_row::runner, cache_key)).value_or(""), 0);
}

std::map<std::string, std::uint32_t> pieces_of(const v1::TreeListing& listing) {
  std::map<std::string, std::uint32_t> pieces;
  for (const v1::TreeEntry& entry : listing.entries()) {
    for (int i = 0; i < entry.pieces_size(); ++i) pieces.emplace(entry.pieces(i), piece_bytes(entry, i));
  }
  return pieces;
}

std::vector<std::string> keys_after(const table_reader& tables, table where, std::string_view prefix,
                                    std::size_t count_max) {
  std::vector<std::string> rests;
  scan_prefix(tables, where, prefix, [&](std::string_view at, std::string_view) {
    rests.emplace_back(at.substr(prefix.size()));
    return rests.size() < count_max;
  });
  return rests;
}

bool is_entry_of_step(const v1::CacheEntry& entry, std::string_view step_name) {
  const std::string_view name = entry.step_name();
  // Only an entry of level 21, whose parts end with a dot, can be of a named item. Such a name may contain '['.
  if (entry.key_parts().ends_with('.') && name.ends_with(']') && name.starts_with(joined(step_name, "["))) return true;
  return name == step_name || (name.ends_with(']') && name.substr(0, name.rfind('[')) == step_name);
}

}  // namespace hive::core
