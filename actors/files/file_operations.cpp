#include "actors/files/file_operations.hpp"

#include <algorithm>
#include <set>
#include <type_traits>
#include <utility>
#include <vector>

#include <caf/scoped_actor.hpp>

#include "actors/front/ledger_facade.hpp"
#include "base/file_tree.hpp"
#include "base/store_mark.hpp"
#include "core/queries/file_queries.hpp"
#include "core/queries/scoped_reads.hpp"
#include "core/records/file_rows.hpp"
#include "core/records/uploader_rows.hpp"

namespace hive {
namespace {

constexpr std::chrono::seconds commit_patience{10};
/// Enough for the largest tree.
constexpr int announced_pieces_max = 36'000;
static_assert(announced_pieces_max >= tree_bytes_max / piece_bytes_max + tree_paths_max);
// A page of a check has to end well within a client's timeout.
constexpr std::size_t checks_a_page = 1'000;
constexpr std::chrono::seconds check_page_time{2};
constexpr std::chrono::seconds announcement_look_time{2};

error no_file_store() {
  return {errc::failed_precondition,
          "this cluster has no file store: set files.store on every member to a shared folder or an S3 bucket",
          "files.store"};
}

error not_announced(const std::string& hash) {
  return {errc::failed_precondition, "piece " + hash + " has not been announced, or its hold has ended", "hash"};
}

error over_limit(const service_context& context, std::uint64_t bytes) {
  if (bytes > context.file_bytes_max)
    return {errc::resource_exhausted,
            "the upload needs " + std::to_string(bytes) + " bytes, but the whole store holds only " +
                std::to_string(context.file_bytes_max) + "; raise files.bytes_max, or store less",
            {}};
  return {errc::resource_exhausted,
          "the upload needs " + std::to_string(bytes) + " bytes, and " +
              std::to_string(core::read_file_ledger(*context.store->read()).totals().bytes()) + " of " +
              std::to_string(context.file_bytes_max) + " are in use; purge tasks with files, or raise files.bytes_max",
          {}};
}

/// As many pieces from `first` on as one command takes.
v1::WantPiecesRequest part_of_announcement(const v1::WantPiecesRequest& whole, int first) {
  const int end = std::min(first + wanted_pieces_max, whole.pieces_size());
  v1::WantPiecesRequest part;
  part.mutable_pieces()->Add(whole.pieces().begin() + first, whole.pieces().begin() + end);
  return part;
}

}  // namespace

file_operations::file_operations(caf::actor_system& system, service_context_ptr context, ledger_actor writer,
                                 replicator_actor member)
    : system_(system), context_(std::move(context)), writer_(std::move(writer)), member_(std::move(member)) {
  if (context_->pieces) {
    store_.emplace(*context_);
    keeper_.emplace(*context_, *store_, [this](v1::ChangeFiles change) { return commit(std::move(change)); });
  }
  context_->file_bytes_max = context_->config.files.bytes_max;
}

result<v1::Outcome> file_operations::submit(v1::ChangeFiles change, const v1::CallIdentity& call, bool is_lookup,
                                            const v1::Caller& caller) {
  auto request = std::make_shared<ledger_request>();
  if (!call.id().empty()) request->call = call;
  request->has_idempotency_key = is_lookup;
  // A listing may be larger than other messages: the pools bound what waits here.
  const std::uint64_t bytes = std::min<std::uint64_t>(change.ByteSizeLong(), message_overhead_bytes);
  *request->commands.emplace_back().mutable_change_files() = std::move(change);
  if (caller.has_scope()) *request->commands.back().mutable_caller() = caller;
  if (auto admitted = admit(*context_, *request, bytes, /*is_ending_work=*/true); !admitted) return admitted.failure();
  result<v1::Outcome> done = v1::Outcome{};
  const caf::scoped_actor self{system_, /*hide=*/true};
  self->request(writer_, commit_patience, std::move(request))
      .receive(
          [&done](const ledger_reply_ptr& reply) {
            v1::Outcome& outcome = reply->outcomes.front();
            done = is_ok(outcome.status()) ? result<v1::Outcome>{std::move(outcome)} : to_error(outcome.status());
          },
          [&done](const caf::error& failure) { done = to_error(failure); });
  return done;
}

result<v1::FilesOutcome> file_operations::commit(v1::ChangeFiles change, const v1::Caller& caller) {
  auto done = submit(std::move(change), {}, /*is_lookup=*/false, caller);
  if (!done) return done.failure();
  return std::move(*done->mutable_files());
}

result<void> file_operations::prepare_change() {
  if (!store_) return no_file_store();
  if (const v1::Leadership known = leadership_of(*context_); !known.is_leader())
    return error{errc::not_leader, "this node is not the leader", known.endpoint()};
  if (!core::read_file_ledger(*context_->store->read()).mark().empty()) return {};
  v1::ChangeFiles change;
  change.set_set_mark(new_store_mark());
  const auto done = commit(std::move(change));
  return done ? result<void>{} : done.failure();
}

result<void> file_operations::catch_up() {
  result<void> done;
  if (!member_) return done;
  const caf::scoped_actor self{system_, /*hide=*/true};
  self->request(member_, commit_patience, v1::ReadBarrierRequest{})
      .receive([](const v1::ReadBarrierResponse&) {}, [&done](const caf::error& failure) { done = to_error(failure); });
  return done;
}

template <class Request, class Read>
auto file_operations::read_current(const Request& request, Read read) {
  using answer = std::invoke_result_t<Read, const core::table_reader&>;
  const auto look = [&]() -> answer {
    const auto tables = context_->store->read();
    if (request.caller().has_scope()) {
      if (auto refusal = core::check_scoped_request(*tables, request.caller(), request)) return *std::move(refusal);
    }
    return read(*tables);
  };
  answer found = look();
  if (found || !member_) return found;
  if (found.failure().code != errc::not_found && found.failure().code != errc::permission_denied) return found;
  if (auto current = catch_up(); !current) return answer{current.failure()};
  return look();
}

result<bool> file_operations::hold_pieces(v1::WantPiecesRequest pieces, std::uint64_t later_bytes) {
  const std::uint64_t limit = context_->file_bytes_max;
  if (limit != 0 && later_bytes >= limit) return false;
  v1::ChangeFiles change;
  *change.mutable_want() = std::move(pieces);
  change.set_hold_ms(context_->config.files.hold_ms);
  change.set_bytes_max(limit == 0 ? 0 : limit - later_bytes);
  const auto done = commit(std::move(change));
  if (!done) return done.failure();
  return !done->is_full();
}

void file_operations::renew_upload(const std::string& hash) {
  const std::chrono::milliseconds interval{context_->config.files.hold_ms / 3};
  const auto due = uploads_.note_arrival(hash, std::chrono::steady_clock::now(), interval);
  // After a failure, there is time for one more renewal before the hold ends.
  for (int first = 0; due && first < due->pieces_size(); first += wanted_pieces_max) {
    if (!hold_pieces(part_of_announcement(*due, first), 0)) return;
  }
}

result<v1::WantPiecesResponse> file_operations::serve(v1::WantPiecesRequest& request) {
  if (auto ready = prepare_change(); !ready) return ready.failure();
  std::unique_lock alone(long_announcement_, std::defer_lock);
  if (request.pieces_size() > wanted_pieces_max) alone.lock();
  const auto new_bytes = core::check_wanted(*context_->store->read(), request, announced_pieces_max);
  if (!new_bytes) return new_bytes.failure();
  if (auto reachable = store_->check_reachable(); !reachable) return reachable.failure();
  if (auto room = store_->check_room(*new_bytes); !room) return room.failure();
  const auto held_at = std::chrono::steady_clock::now();
  // Each command leaves room for the later ones, so an upload that does not fit is refused before it holds anything.
  std::uint64_t later_bytes = *new_bytes;
  for (int first = 0; first < request.pieces_size(); first += wanted_pieces_max) {
    v1::WantPiecesRequest part = part_of_announcement(request, first);
    const bool is_last = first + part.pieces_size() == request.pieces_size();
    const auto part_bytes = core::check_wanted(*context_->store->read(), part, wanted_pieces_max);
    if (!part_bytes) return part_bytes.failure();
    later_bytes = is_last ? 0 : later_bytes - std::min(later_bytes, *part_bytes);
    const auto is_held = hold_pieces(std::move(part), later_bytes);
    if (!is_held) return is_held.failure();
    if (!*is_held) return store_->note_write_failure(over_limit(*context_, *new_bytes));
  }
  if (alone) alone.unlock();
  v1::WantPiecesResponse response = keeper_->find_missing(request, announcement_look_time);
  if (request.caller().has_scope()) add_unproven(request, response);
  uploads_.add(request, response, held_at);
  return response;
}

void file_operations::add_unproven(const v1::WantPiecesRequest& request, v1::WantPiecesResponse& response) const {
  const auto tables = context_->store->read();
  std::set<std::string> listed{response.missing().begin(), response.missing().end()};
  for (const v1::WantedPiece& piece : request.pieces()) {
    if (core::has_uploaded(*tables, request.caller(), core::upload_kind::piece, piece.hash())) continue;
    if (listed.insert(piece.hash()).second) response.add_missing(piece.hash());
  }
}

result<v1::PutPieceResponse> file_operations::note_upload(const v1::PutPieceRequest& request) {
  if (!request.caller().has_scope()) return v1::PutPieceResponse{};
  const auto piece = core::read_piece(*context_->store->read(), request.hash());
  if (!piece || !piece->is_stored()) return not_announced(request.hash());
  v1::ChangeFiles change;
  change.mutable_stored()->set_hash(request.hash());
  change.mutable_stored()->set_generation(piece->generation());
  const auto done = commit(std::move(change), request.caller());
  if (!done) return done.failure();
  if (!done->missing().empty()) return not_announced(request.hash());
  return v1::PutPieceResponse{};
}

result<v1::PutPieceResponse> file_operations::serve(v1::PutPieceRequest& request) {
  if (auto ready = prepare_change(); !ready) return ready.failure();
  if (sha256_hex(request.data()) != request.hash())
    return error{errc::invalid_argument, "the data does not have this SHA-256", "hash"};
  auto piece = core::read_piece(*context_->store->read(), request.hash());
  const auto is_announced = [&] { return piece && piece->bytes() == request.data().size(); };
  if (!is_announced()) {
    // A new leader may not have applied the announcement yet, and a deposed one never saw it.
    if (auto current = catch_up(); !current) return current.failure();
    piece = core::read_piece(*context_->store->read(), request.hash());
  }
  if (!is_announced()) return not_announced(request.hash());
  renew_upload(request.hash());
  if (keeper_->is_in_store(request.hash(), *piece)) return note_upload(request);
  const auto is_kept = keeper_->write(request.hash(), *piece, request.data());
  if (!is_kept) return is_kept.failure();
  if (!*is_kept) return not_announced(request.hash());
  return note_upload(request);
}

result<v1::AddTreeResponse> file_operations::serve(v1::AddTreeRequest& request) {
  if (auto ready = prepare_change(); !ready) return ready.failure();
  v1::ChangeFiles change;
  change.mutable_add_tree()->mutable_entries()->Swap(request.mutable_entries());
  if (auto normal = normalize_listing(*change.mutable_add_tree()); !normal) return normal.failure();
  change.set_hold_ms(context_->config.files.hold_ms);
  const auto done = commit(std::move(change), request.caller());
  if (!done) return done.failure();
  v1::AddTreeResponse response;
  *response.mutable_file() = done->file();
  return response;
}

result<v1::GetTreeResponse> file_operations::serve(v1::GetTreeRequest& request) {
  return read_current(request, [&](const core::table_reader& tables) {
    return core::get_tree(tables, request.tree(), request.accepts_parts(), request.caller());
  });
}

result<v1::GetTreeResponse> file_operations::serve(v1::GetTaskTreeRequest& request) {
  return read_current(request, [&](const core::table_reader& tables) {
    const auto allowed = core::check_task_may_read(tables, request.task_id(), request.attempt(), request.tree());
    return allowed ? core::get_tree(tables, request.tree(), request.accepts_parts(), request.caller())
                   : allowed.failure();
  });
}

result<v1::GetPieceResponse> file_operations::read_piece(const std::string& tree, const std::string& hash,
                                                         const result<v1::PieceRecord>& piece, const v1::Caller& caller,
                                                         std::uint64_t task) {
  if (!piece) return piece.failure();
  if (!store_) return no_file_store();
  auto bytes = keeper_->read(hash, *piece);
  if (!bytes && bytes.failure().code == errc::data_loss)
    return core::lost_piece(*context_->store->read(), tree, hash, caller, task);
  if (!bytes) return bytes.failure();
  v1::GetPieceResponse response;
  response.set_data(*std::move(bytes));
  return response;
}

result<v1::GetPieceResponse> file_operations::serve(v1::GetPieceRequest& request) {
  const auto piece = read_current(request, [&](const core::table_reader& tables) {
    return core::find_piece(tables, request.tree(), request.hash());
  });
  return read_piece(request.tree(), request.hash(), piece, request.caller());
}

result<v1::GetPieceResponse> file_operations::serve(v1::GetTaskPieceRequest& request) {
  const auto piece = read_current(request, [&](const core::table_reader& tables) {
    const auto allowed = core::check_task_may_read(tables, request.task_id(), request.attempt(), request.tree());
    return allowed ? core::find_piece(tables, request.tree(), request.hash()) : allowed.failure();
  });
  return read_piece(request.tree(), request.hash(), piece, request.caller(), request.task_id());
}

result<v1::CheckFilesResponse> file_operations::serve(v1::CheckFilesRequest& request) {
  if (!request.after().empty() && !is_sha256_hex(request.after()))
    return error{errc::invalid_argument, "must be next_after of the page before", "after"};
  if (auto ready = prepare_change(); !ready) return ready.failure();
  v1::CheckFilesResponse response;
  const auto deadline = std::chrono::steady_clock::now() + check_page_time;
  const auto hashes = core::list_pieces(*context_->store->read(), request.after(), checks_a_page);
  for (const std::string& hash : hashes) {
    if (const auto piece = core::read_needed_piece(*context_->store->read(), hash)) {
      const auto is_there = keeper_->check(hash, *piece, request.sizes_only());
      if (!is_there) return is_there.failure();
      if (!*is_there) core::add_files_with_piece(*context_->store->read(), hash, response);
    }
    response.set_pieces(response.pieces() + 1);
    const bool is_full = static_cast<std::size_t>(response.missing_size()) >= checks_a_page / 2;
    if (is_full || response.pieces() == checks_a_page || std::chrono::steady_clock::now() > deadline) {
      response.set_next_after(hash);
      break;
    }
  }
  return response;
}

result<v1::AdoptFileStoreResponse> file_operations::serve(v1::AdoptFileStoreRequest& request) {
  if (auto ready = prepare_change(); !ready) return ready.failure();
  // No command writes the mark. So one that changes nothing looks the call up, and a second one remembers it.
  v1::ChangeFiles nothing;
  nothing.mutable_removed();
  const auto earlier = submit(nothing, request.call_identity(), /*is_lookup=*/true);
  if (!earlier) return earlier.failure();
  if (earlier->is_remembered()) return v1::AdoptFileStoreResponse{};
  if (auto adopted = store_->adopt(); !adopted) return adopted.failure();
  if (auto remembered = submit(nothing, request.call_identity()); !remembered) return remembered.failure();
  return v1::AdoptFileStoreResponse{};
}

result<v1::ReadBackupResponse> file_operations::serve(const v1::ReadBackupRequest& request) {
  const std::string& hash = request.piece().hash();
  if (!is_sha256_hex(hash))
    return error{errc::invalid_argument, "must be 64 lower-case hexadecimal digits", "piece.hash"};
  if (!store_) return no_file_store();
  v1::ChangeFiles::Object object;
  object.set_hash(hash);
  object.set_generation(request.piece().generation());
  auto found = store_->find(object);
  if (!found && found.failure().code != errc::data_loss) return found.failure();
  v1::ReadBackupResponse response;
  if (found) {
    response.set_data(std::move(found->bytes));
    return response;
  }
  const auto now = core::read_piece(*context_->store->read(), hash);
  if (!now || now->generation() != object.generation())
    return error{errc::not_found, "piece " + hash + " was removed from the file store during the backup", "piece"};
  // The backup goes on even if the loss cannot be recorded.
  static_cast<void>(keeper_->check(hash, *now, /*sizes_only=*/false));
  return response;
}

result<v1::ListCacheResponse> file_operations::serve(v1::ListCacheRequest& request) {
  return core::list_cache(*context_->store->read(), request);
}

result<v1::DropCacheResponse> file_operations::serve(v1::DropCacheRequest& request) {
  v1::ChangeFiles change;
  *change.mutable_drop_cache() = request;
  change.mutable_drop_cache()->clear_call_identity();
  const auto done = submit(std::move(change), request.call_identity());
  if (!done) return done.failure();
  return done->files().dropped();
}

void file_operations::try_store() {
  if (store_) store_->try_at_start();
}

bool file_operations::tidy(bool is_look_due) {
  const v1::FileLedger ledger = core::read_file_ledger(*context_->store->read());
  const v1::FileStoreStatus& totals = ledger.totals();
  const bool has_trouble = !context_->file_store_trouble.get().empty();
  if (!store_ || (totals.pieces() + totals.pieces_to_remove() == 0 && !has_trouble)) return false;
  const bool is_leader = prepare_change().has_value();
  const bool must_remove = is_leader && totals.pieces_to_remove() != 0;
  if (!must_remove && !is_look_due && !has_trouble) return false;
  store_->repeat_failed_read();
  const auto is_own = store_->check_mark();
  if (!is_leader || !is_own) return false;
  if (is_look_due) keeper_->look_for_lost();
  if (is_look_due && *is_own) context_->pieces->remove_leftovers();
  return must_remove && *is_own && keeper_->remove_unused();
}

}  // namespace hive
