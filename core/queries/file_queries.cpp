#include "core/queries/file_queries.hpp"

#include <algorithm>
#include <map>
#include <utility>

#include "base/file_tree.hpp"
#include "base/ids.hpp"
#include "core/listing/scope_view.hpp"
#include "core/records/file_rows.hpp"
#include "core/records/hold_rows.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

constexpr int missing_files_max = 1'000;
constexpr std::size_t cache_page_bytes_max = 16UL << 20U;  // of the rows that are read

bool has_piece(const v1::TreeEntry& entry, const std::string& hash) {
  return std::find(entry.pieces().begin(), entry.pieces().end(), hash) != entry.pieces().end();
}

/// `made_by` is a task's id, or a step's name with its id in parentheses. Returns 0 if it is empty.
std::uint64_t id_of_maker(std::string_view made_by) {
  if (made_by.ends_with(')')) {
    made_by.remove_suffix(1);
    made_by.remove_prefix(made_by.rfind('(') + 1);
  }
  const auto id = parse_task_id(made_by);
  return id ? id->value : 0;
}

/// The scope of a purged task is not known.
bool may_see_maker(const table_reader& tables, const v1::Caller& caller, std::string_view made_by) {
  return !caller.has_scope() || scope_view{tables, caller.scope()}.has_task(id_of_maker(made_by));
}

bool is_made_in_plan_of(const table_reader& tables, std::uint64_t task, std::string_view made_by) {
  const auto reader = views::read_status(tables, task);
  const auto maker = views::read_status(tables, id_of_maker(made_by));
  return reader && maker && reader->plan_id() != 0 && reader->plan_id() == maker->plan_id();
}

}  // namespace

error no_such_tree(const std::string& tree) { return {errc::not_found, "there is no file " + in_quotes(tree), "tree"}; }

result<v1::GetTreeResponse> get_tree(const table_reader& tables, const std::string& tree, bool accepts_parts,
                                     const v1::Caller& caller) {
  const auto record = read_tree(tables, tree);
  if (!record) return no_such_tree(tree);
  if (record->has_parts() && !accepts_parts) {
    return error{errc::failed_precondition,
                 "folder " + tree + " exceeds 10000 paths or 100 GiB, so it is listed in parts: set accepts_parts",
                 "accepts_parts"};
  }
  v1::GetTreeResponse response;
  v1::TreeListing listing = require_listing(tables, tree);
  response.mutable_entries()->Swap(listing.mutable_entries());
  response.mutable_parts()->Swap(listing.mutable_parts());
  response.set_bytes(record->bytes());
  if (may_see_maker(tables, caller, record->made_by())) response.set_made_by(record->made_by());
  return response;
}

result<v1::PieceRecord> find_piece(const table_reader& tables, const std::string& tree, const std::string& hash) {
  if (!read_tree(tables, tree)) return no_such_tree(tree);
  const auto piece = read_piece(tables, hash);
  if (!piece || !tables.get(table::file_piece_use, joined(hash, tree)))
    return error{errc::not_found, "the file has no piece " + in_quotes(hash), "hash"};
  return *piece;
}

std::optional<v1::PieceRecord> read_needed_piece(const table_reader& tables, const std::string& hash) {
  auto piece = read_piece(tables, hash);
  if (piece && !piece->is_stored() && !has_key_with(tables, table::file_piece_use, hash)) return std::nullopt;
  return piece;
}

std::vector<std::string> list_pieces(const table_reader& tables, const std::string& after, std::size_t count_max) {
  std::vector<std::string> hashes;
  tables.scan(table::file_piece, after + '\0', [&](std::string_view hash, std::string_view) {
    hashes.emplace_back(hash);
    return hashes.size() < count_max;
  });
  return hashes;
}

result<std::uint64_t> check_wanted(const table_reader& tables, const v1::WantPiecesRequest& wanted, int count_max) {
  if (wanted.pieces().empty() || wanted.pieces_size() > count_max)
    return out_of_range("pieces", wanted.pieces_size(), 1, count_max);
  std::map<std::string_view, std::uint32_t> added;
  std::uint64_t bytes = 0;
  for (int i = 0; i < wanted.pieces_size(); ++i) {
    const v1::WantedPiece& one = wanted.pieces(i);
    const std::string field = "pieces" + index_path(i);
    if (!is_sha256_hex(one.hash())) return invalid(field + ".hash", "must be 64 lower-case hexadecimal digits");
    if (one.bytes() == 0 || one.bytes() > piece_bytes_max)
      return out_of_range(field + ".bytes", one.bytes(), 1, piece_bytes_max);
    const auto known = read_piece(tables, one.hash());
    if (!known && added.emplace(one.hash(), one.bytes()).second) bytes += one.bytes();
    // The size of a piece that nobody has uploaded is only a claim, which a later one replaces.
    if (known && known->bytes() != one.bytes() && read_needed_piece(tables, one.hash()))
      return invalid(field + ".bytes", "the piece with this hash has " + std::to_string(known->bytes()) + " bytes");
  }
  return bytes;
}

error lost_piece(const table_reader& tables, const std::string& tree, const std::string& hash, const v1::Caller& caller,
                 std::uint64_t task) {
  const auto found = get_tree(tables, tree);
  if (!found) return found.failure();
  const auto entry = std::find_if(found->entries().begin(), found->entries().end(),
                                  [&](const v1::TreeEntry& one) { return has_piece(one, hash); });
  const bool has_path = entry != found->entries().end() && !entry->path().empty();
  // The error becomes the task's message, whose readers may have a narrower scope than its worker.
  const bool names_maker = may_see_maker(tables, caller, found->made_by()) &&
                           (task == 0 || is_made_in_plan_of(tables, task, found->made_by()));
  const std::string maker = names_maker ? found->made_by() + ", which made it" : "the task that made it";
  return {errc::data_loss,
          "a piece of " + (has_path ? in_quotes(entry->path()) + " in " : std::string{"file "}) + tree +
              " is missing or damaged in the file store: put it back from a copy of the store, or " +
              (found->made_by().empty() ? "upload it again" : "rerun " + maker),
          {}};
}

void add_files_with_piece(const table_reader& tables, const std::string& hash, v1::CheckFilesResponse& to) {
  for (const std::string& tree : keys_after(tables, table::file_piece_use, hash, missing_files_max)) {
    const auto found = get_tree(tables, tree);
    for (int i = 0; found && i < found->entries_size(); ++i) {
      if (to.missing_size() == missing_files_max) return;
      if (!has_piece(found->entries(i), hash)) continue;
      v1::MissingFile& missing = *to.add_missing();
      missing.set_tree(tree);
      missing.set_path(found->entries(i).path());
      missing.set_made_by(found->made_by());
    }
  }
}

std::vector<v1::ChangeFiles::Object> list_trash(const table_reader& tables, std::size_t count_max) {
  std::vector<v1::ChangeFiles::Object> objects;
  tables.scan(table::file_trash, {}, [&](std::string_view at, std::string_view hash) {
    v1::ChangeFiles::Object& object = objects.emplace_back();
    object.set_hash(std::string{hash});
    object.set_generation(read_u64(at, 0));
    return objects.size() < count_max;
  });
  return objects;
}

result<v1::ListCacheResponse> list_cache(const table_reader& tables, const v1::ListCacheRequest& request) {
  const auto limit = views::checked_limit(request.limit(), 100, 1'000);
  if (!limit) return limit.failure();
  if (!request.after_key().empty() && !is_sha256_hex(request.after_key()))
    return invalid("after_key", "must be a cache key");
  v1::ListCacheResponse response;
  const std::string first = cache_row_key(cache_row::entry, request.after_key()) + '\0';
  std::size_t bytes = 0;
  std::string last;
  tables.scan(table::cache, first, [&](std::string_view at, std::string_view value) {
    if (at.front() != first.front()) return false;
    if (static_cast<std::uint32_t>(response.entries_size()) == *limit || bytes > cache_page_bytes_max) {
      response.set_next_after_key(last);
      return false;
    }
    bytes += value.size();
    last = at.substr(1);
    v1::CacheEntry entry = views::parse_record<v1::CacheEntry>(table::cache, value).value_or(v1::CacheEntry{});
    entry.mutable_result()->clear_payload();
    entry.clear_key_parts();
    if (request.step_name().empty() || is_entry_of_step(entry, request.step_name()))
      *response.add_entries() = std::move(entry);
    return true;
  });
  return response;
}

}  // namespace hive::core
