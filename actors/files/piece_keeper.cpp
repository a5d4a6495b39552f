#include "actors/files/piece_keeper.hpp"

#include <chrono>
#include <utility>
#include <vector>

#include <spdlog/logger.h>

#include "base/store_names.hpp"
#include "config/logging.hpp"
#include "core/queries/file_queries.hpp"
#include "core/records/file_rows.hpp"

namespace hive {
namespace {

constexpr std::size_t removals_a_batch = 500;
constexpr std::size_t unrecorded_losses_max = 100'000;
constexpr std::size_t pieces_a_look = 10'000;
constexpr std::chrono::seconds look_time{1};

v1::ChangeFiles::Object object_of(const std::string& hash, const v1::PieceRecord& piece) {
  v1::ChangeFiles::Object object;
  object.set_hash(hash);
  object.set_generation(piece.generation());
  return object;
}

/// Other objects may belong to the cluster that a backup was taken from.
bool was_written_by_this_cluster(const core::table_reader& tables, const v1::ChangeFiles::Object& object) {
  const v1::FileLedger ledger = core::read_file_ledger(tables);
  return object.generation() > first_store_generation(ledger.mark()) && object.generation() <= ledger.generations();
}

}  // namespace

piece_keeper::piece_keeper(service_context& context, marked_store& store, commit_function commit)
    : context_(context), store_(store), commit_(std::move(commit)) {}

bool piece_keeper::is_stored(const std::string& hash, const v1::PieceRecord& piece) {
  const std::lock_guard lock(mutex_);
  return piece.is_stored() && !unrecorded_losses_.contains(hash);
}

bool piece_keeper::is_in_store(const std::string& hash, const v1::PieceRecord& piece) {
  return is_stored(hash, piece) && store_.has_size(object_of(hash, piece), piece.bytes());
}

v1::WantPiecesResponse piece_keeper::find_missing(const v1::WantPiecesRequest& request,
                                                  std::chrono::milliseconds time_max) {
  v1::WantPiecesResponse response;
  const auto deadline = std::chrono::steady_clock::now() + time_max;
  bool has_found_loss = false;
  for (const v1::WantedPiece& wanted : request.pieces()) {
    const auto piece = core::read_piece(*context_.store->read(), wanted.hash());
    bool is_missing = !piece || !is_stored(wanted.hash(), *piece);
    if (!is_missing) {
      const bool has_time = std::chrono::steady_clock::now() < deadline;
      is_missing = has_time ? !is_in_store(wanted.hash(), *piece) : has_found_loss;
      has_found_loss = has_found_loss || is_missing;
    }
    if (is_missing) response.add_missing(wanted.hash());
  }
  return response;
}

result<bool> piece_keeper::record_stored(const v1::ChangeFiles::Object& object) {
  const auto piece = core::read_piece(*context_.store->read(), object.hash());
  if (!piece || !piece->is_stored() || piece->generation() != object.generation()) {
    v1::ChangeFiles change;
    *change.mutable_stored() = object;
    const auto done = commit_(std::move(change));
    if (!done) return done.failure();
    if (!done->missing().empty()) return false;
  }
  const std::lock_guard lock(mutex_);
  unrecorded_losses_.erase(object.hash());
  return true;
}

result<bool> piece_keeper::write(const std::string& hash, const v1::PieceRecord& piece, std::string_view bytes) {
  const v1::ChangeFiles::Object object = object_of(hash, piece);
  if (auto written = store_.put(object, bytes); !written) return written.failure();
  return record_stored(object);
}

result<std::string> piece_keeper::recover(const std::string& hash, const v1::PieceRecord& piece) {
  const v1::ChangeFiles::Object object = object_of(hash, piece);
  auto found = store_.find(object);
  if (!found) return found.failure();
  const bool is_in_place = found->object.generation() == object.generation();
  if ((is_in_place && is_stored(hash, piece)) || !leadership_of(context_).is_leader()) return std::move(found->bytes);
  // The reader gets its bytes even if this fails. The next read tries again.
  if (const auto done = is_in_place ? record_stored(object) : write(hash, piece, found->bytes); done && *done) {
    config::logger("files")->info("a piece of a file was found again hash={}", hash);
    // The rules mark an object for removal if its piece has another name.
    if (!is_in_place && was_written_by_this_cluster(*context_.store->read(), found->object))
      static_cast<void>(record_stored(found->object));
  }
  return std::move(found->bytes);
}

result<void> piece_keeper::report_loss(const v1::ChangeFiles::Object& object, const std::string& why) {
  if (const v1::Leadership known = leadership_of(context_); !known.is_leader())
    return error{errc::not_leader, "this node is not the leader", known.endpoint()};
  // A store that has not been adopted may be incomplete, so its losses stay out of the log.
  if (store_.is_foreign()) {
    const std::lock_guard lock(mutex_);
    if (unrecorded_losses_.size() == unrecorded_losses_max) unrecorded_losses_.erase(unrecorded_losses_.begin());
    unrecorded_losses_.insert(object.hash());
    return {};
  }
  v1::ChangeFiles change;
  *change.mutable_damaged() = object;
  if (const auto done = commit_(std::move(change)); !done) return done.failure();
  config::logger("files")->error("a piece of a file is lost hash={}: {}", object.hash(), why);
  return {};
}

result<std::string> piece_keeper::recover_or_report(const std::string& hash, const v1::PieceRecord& piece) {
  auto bytes = recover(hash, piece);
  if (bytes || bytes.failure().code != errc::data_loss || !piece.is_stored()) return bytes;
  const auto now = core::read_piece(*context_.store->read(), hash);
  if (!now || now->generation() != piece.generation())
    return error{errc::unavailable, "the piece was removed or replaced while it was read", {}};
  if (auto reported = report_loss(object_of(hash, piece), bytes.failure().message); !reported)
    return reported.failure();
  return bytes;
}

result<std::string> piece_keeper::read(const std::string& hash, const v1::PieceRecord& piece) {
  auto bytes = recover_or_report(hash, piece);
  if (bytes || bytes.failure().code != errc::data_loss || !piece.is_stored() || !store_.is_foreign()) return bytes;
  return error{
      errc::unavailable,
      "piece " + hash + " is not in the file store yet: finish copying the store, and then run hivectl file adopt",
      "files.store"};
}

result<bool> piece_keeper::check(const std::string& hash, const v1::PieceRecord& piece, bool sizes_only) {
  if (sizes_only && is_in_store(hash, piece)) return true;
  const auto bytes = recover_or_report(hash, piece);
  if (!bytes && bytes.failure().code != errc::data_loss) return bytes.failure();
  return bytes.has_value();
}

result<bool> piece_keeper::discard(const v1::ChangeFiles::Object& object) {
  if (const auto piece = core::read_needed_piece(*context_.store->read(), object.hash())) {
    const auto bytes = recover(object.hash(), *piece);
    // The object may be half copied, so it stays. It is found by its hash once it is whole.
    if (!bytes && bytes.failure().code == errc::data_loss) return true;
    if (!bytes) return bytes.failure();
    const auto now = core::read_piece(*context_.store->read(), object.hash());
    if (!now || !now->is_stored() || !store_.get(object_of(object.hash(), *now))) return false;
  }
  if (auto removed = store_.remove(object); !removed) return removed.failure();
  return true;
}

bool piece_keeper::remove_unused() {
  const auto objects = core::list_trash(*context_.store->read(), removals_a_batch);
  // Read after the list: a backup that opens later does not name these objects.
  if (context_.backups_with_files != 0) return false;
  v1::ChangeFiles change;
  for (const auto& object : objects) {
    if (context_.is_stopping) break;
    const auto is_gone = discard(object);
    if (!is_gone) break;
    if (*is_gone) change.mutable_removed()->add_generations(object.generation());
  }
  const auto count = static_cast<std::size_t>(change.removed().generations_size());
  return count != 0 && commit_(std::move(change)) && count == removals_a_batch;
}

void piece_keeper::look_for_lost() {
  if (const std::lock_guard lock(mutex_);
      unrecorded_losses_.empty() && core::read_file_ledger(*context_.store->read()).totals().pieces_damaged() == 0)
    return;
  const auto deadline = std::chrono::steady_clock::now() + look_time;
  const auto hashes = core::list_pieces(*context_.store->read(), look_after_, pieces_a_look);
  for (const std::string& hash : hashes) {
    if (context_.is_stopping || std::chrono::steady_clock::now() > deadline) return;
    look_after_ = hash;
    const auto piece = core::read_needed_piece(*context_.store->read(), hash);
    if (piece && !is_stored(hash, *piece) && !check(hash, *piece, /*sizes_only=*/false)) return;
  }
  if (hashes.size() < pieces_a_look) look_after_.clear();
}

}  // namespace hive
