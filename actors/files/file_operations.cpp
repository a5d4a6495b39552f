#include "actors/files/file_operations.hpp"

#include <utility>
#include <vector>

#include <spdlog/logger.h>
#include <caf/scoped_actor.hpp>

#include "actors/front/ledger_facade.hpp"
#include "base/file_tree.hpp"
#include "base/random.hpp"
#include "config/logging.hpp"
#include "core/queries/file_queries.hpp"
#include "core/records/file_rows.hpp"

namespace hive {
namespace {

constexpr std::chrono::seconds commit_patience{10};
constexpr std::size_t removals_a_batch = 500;
// A page of a check has to end well within a client's timeout.
constexpr std::size_t checks_a_page = 1'000;
constexpr std::chrono::seconds check_page_time{2};

error no_file_store() {
  return {errc::failed_precondition,
          "this cluster has no file store: set files.store on every member to a shared folder or an S3 bucket",
          "files.store"};
}

error not_announced(const std::string& hash) {
  return {errc::failed_precondition, "piece " + hash + " has not been announced, or its hold has ended", "hash"};
}

v1::ChangeFiles::Object object_of(std::string_view hash, const v1::PieceRecord& piece) {
  v1::ChangeFiles::Object object;
  object.set_hash(std::string{hash});
  object.set_generation(piece.generation());
  return object;
}

}  // namespace

file_operations::file_operations(caf::actor_system& system, service_context_ptr context, ledger_actor writer)
    : system_(system), context_(std::move(context)), writer_(std::move(writer)) {
  if (context_->pieces) store_.emplace(*context_);
  context_->file_bytes_max = context_->config.files.bytes_max;
}

result<v1::FilesOutcome> file_operations::commit(v1::ChangeFiles change) {
  auto request = std::make_shared<ledger_request>();
  // A listing may be larger than other messages: the pools bound what waits here.
  const std::uint64_t bytes = std::min<std::uint64_t>(change.ByteSizeLong(), message_overhead_bytes);
  *request->commands.emplace_back().mutable_change_files() = std::move(change);
  if (auto admitted = admit(*context_, *request, bytes, /*is_ending_work=*/true); !admitted) return admitted.failure();
  result<v1::FilesOutcome> done = v1::FilesOutcome{};
  const caf::scoped_actor self{system_, /*hide=*/true};
  self->request(writer_, commit_patience, std::move(request))
      .receive(
          [&done](const ledger_reply_ptr& reply) {
            v1::Outcome& outcome = reply->outcomes.front();
            done = is_ok(outcome.status()) ? result<v1::FilesOutcome>{std::move(*outcome.mutable_files())}
                                           : to_error(outcome.status());
          },
          [&done](const caf::error& failure) { done = to_error(failure); });
  return done;
}

result<void> file_operations::prepare_change() {
  if (!store_) return no_file_store();
  if (const v1::Leadership known = leadership_of(*context_); !known.is_leader())
    return error{errc::not_leader, "this node is not the leader", known.endpoint()};
  if (!core::read_file_ledger(*context_->store->read()).mark().empty()) return {};
  v1::ChangeFiles change;
  change.set_set_mark(sha256_hex(std::to_string(system_random()) + "," + std::to_string(system_random())));
  const auto done = commit(std::move(change));
  return done ? result<void>{} : done.failure();
}

result<v1::WantPiecesResponse> file_operations::serve(v1::WantPiecesRequest& request) {
  if (auto ready = prepare_change(); !ready) return ready.failure();
  if (request.pieces_size() > wanted_pieces_max)
    return error{errc::invalid_argument, "at most 1000 pieces can be announced at a time", "pieces"};
  if (auto reachable = store_->check_reachable(); !reachable) return reachable.failure();
  v1::ChangeFiles change;
  change.mutable_want()->Swap(&request);
  change.set_hold_ms(context_->config.files.hold_ms);
  change.set_bytes_max(context_->file_bytes_max);
  auto done = commit(std::move(change));
  if (!done) return done.failure();
  if (done->is_full()) {
    return store_->note_write_failure({errc::resource_exhausted,
                                       "the file store has reached its limit of " +
                                           std::to_string(context_->file_bytes_max) +
                                           " bytes: purge tasks with files, or raise files.bytes_max",
                                       {}});
  }
  v1::WantPiecesResponse response;
  response.mutable_missing()->Swap(done->mutable_missing());
  return response;
}

result<v1::PutPieceResponse> file_operations::serve(const v1::PutPieceRequest& request) {
  if (auto ready = prepare_change(); !ready) return ready.failure();
  if (sha256_hex(request.data()) != request.hash())
    return error{errc::invalid_argument, "the data does not have this SHA-256", "hash"};
  const auto piece = core::read_piece(*context_->store->read(), request.hash());
  if (!piece || piece->bytes() != request.data().size()) return not_announced(request.hash());
  if (piece->is_stored()) return v1::PutPieceResponse{};
  v1::ChangeFiles change;
  *change.mutable_stored() = object_of(request.hash(), *piece);
  if (auto written = store_->put(change.stored(), request.data()); !written) return written.failure();
  const auto done = commit(std::move(change));
  if (!done) return done.failure();
  if (!done->missing().empty()) return not_announced(request.hash());
  return v1::PutPieceResponse{};
}

result<v1::AddTreeResponse> file_operations::serve(v1::AddTreeRequest& request) {
  if (auto ready = prepare_change(); !ready) return ready.failure();
  v1::ChangeFiles change;
  change.mutable_add_tree()->mutable_entries()->Swap(request.mutable_entries());
  if (auto normal = normalize_listing(*change.mutable_add_tree()); !normal) return normal.failure();
  change.set_hold_ms(context_->config.files.hold_ms);
  const auto done = commit(std::move(change));
  if (!done) return done.failure();
  v1::AddTreeResponse response;
  *response.mutable_file() = done->file();
  return response;
}

result<v1::GetTreeResponse> file_operations::serve(const v1::GetTreeRequest& request) {
  return core::get_tree(*context_->store->read(), request.tree());
}

result<v1::GetTreeResponse> file_operations::serve(const v1::GetTaskTreeRequest& request) {
  const auto tables = context_->store->read();
  if (auto allowed = core::check_task_may_read(*tables, request.task_id(), request.attempt(), request.tree()); !allowed)
    return allowed.failure();
  return core::get_tree(*tables, request.tree());
}

result<std::string> file_operations::read_or_report(const v1::ChangeFiles::Object& object) {
  auto bytes = store_->get(object);
  if (bytes || bytes.failure().code != errc::data_loss) return bytes;
  const auto now = core::read_piece(*context_->store->read(), object.hash());
  if (!now || now->generation() != object.generation())
    return error{errc::unavailable, "the piece was removed or replaced while it was read", {}};
  v1::ChangeFiles change;
  *change.mutable_damaged() = object;
  if (const auto done = commit(std::move(change)); !done) return done.failure();
  config::logger("files")->error("a piece of a file is lost hash={}: {}", object.hash(), bytes.failure().message);
  return bytes;
}

result<v1::GetPieceResponse> file_operations::read_piece(const std::string& tree, const std::string& hash) {
  const auto object = core::find_piece(*context_->store->read(), tree, hash);
  if (!object) return object.failure();
  if (!store_) return no_file_store();
  auto bytes = read_or_report(*object);
  if (!bytes && bytes.failure().code == errc::data_loss) return core::lost_piece(*context_->store->read(), tree, hash);
  if (!bytes) return bytes.failure();
  v1::GetPieceResponse response;
  response.set_data(*std::move(bytes));
  return response;
}

result<v1::GetPieceResponse> file_operations::serve(const v1::GetPieceRequest& request) {
  return read_piece(request.tree(), request.hash());
}

result<v1::GetPieceResponse> file_operations::serve(const v1::GetTaskPieceRequest& request) {
  const auto allowed =
      core::check_task_may_read(*context_->store->read(), request.task_id(), request.attempt(), request.tree());
  if (!allowed) return allowed.failure();
  return read_piece(request.tree(), request.hash());
}

result<v1::CheckFilesResponse> file_operations::serve(const v1::CheckFilesRequest& request) {
  if (!request.after().empty() && !is_sha256_hex(request.after()))
    return error{errc::invalid_argument, "must be next_after of the page before", "after"};
  if (auto ready = prepare_change(); !ready) return ready.failure();
  std::vector<std::string> hashes;
  context_->store->read()->scan(core::table::file_piece, request.after() + '\0',
                                [&hashes](std::string_view hash, std::string_view) {
                                  hashes.emplace_back(hash);
                                  return hashes.size() < checks_a_page;
                                });
  v1::CheckFilesResponse response;
  const auto deadline = std::chrono::steady_clock::now() + check_page_time;
  for (const std::string& hash : hashes) {
    const auto piece = core::read_piece(*context_->store->read(), hash);
    bool is_missing = piece && !piece->is_stored();
    if (piece && piece->is_stored()) {
      const auto bytes = read_or_report(object_of(hash, *piece));
      if (!bytes && bytes.failure().code != errc::data_loss) return bytes.failure();
      is_missing = !bytes;
    }
    if (is_missing) core::add_files_with_piece(*context_->store->read(), hash, response);
    response.set_pieces(response.pieces() + 1);
    const bool is_full = static_cast<std::size_t>(response.missing_size()) >= checks_a_page / 2;
    if (is_full || response.pieces() == checks_a_page || std::chrono::steady_clock::now() > deadline) {
      response.set_next_after(hash);
      break;
    }
  }
  return response;
}

result<v1::AdoptFileStoreResponse> file_operations::serve(const v1::AdoptFileStoreRequest&) {
  if (auto ready = prepare_change(); !ready) return ready.failure();
  if (auto adopted = store_->adopt(); !adopted) return adopted.failure();
  return v1::AdoptFileStoreResponse{};
}

result<v1::ListCacheResponse> file_operations::serve(const v1::ListCacheRequest& request) {
  return core::list_cache(*context_->store->read(), request);
}

result<v1::DropCacheResponse> file_operations::serve(const v1::DropCacheRequest& request) {
  v1::ChangeFiles change;
  *change.mutable_drop_cache() = request;
  const auto done = commit(std::move(change));
  if (!done) return done.failure();
  return done->dropped();
}

bool file_operations::tidy(bool is_look_due) {
  const v1::FileStoreStatus totals = core::read_file_ledger(*context_->store->read()).totals();
  const bool has_trouble = !context_->file_store_trouble.get().empty();
  if (!store_ || (totals.pieces() + totals.pieces_to_remove() == 0 && !has_trouble)) return false;
  const bool must_remove = prepare_change().has_value() && totals.pieces_to_remove() != 0;
  if (!must_remove && !is_look_due && !has_trouble) return false;
  const auto is_own = store_->check_mark();
  if (!must_remove || !is_own || !*is_own) return false;
  v1::ChangeFiles change;
  for (const auto& object : core::list_trash(*context_->store->read(), removals_a_batch)) {
    if (context_->is_stopping || !store_->remove(object)) break;
    change.mutable_removed()->add_generations(object.generation());
  }
  const auto count = static_cast<std::size_t>(change.removed().generations_size());
  return count != 0 && commit(std::move(change)) && count == removals_a_batch;
}

}  // namespace hive
