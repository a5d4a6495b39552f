#pragma once

#include <optional>

#include <caf/fwd.hpp>

#include "actors/context/local_messages.hpp"
#include "actors/files/marked_store.hpp"

namespace hive {

/// What the node does for each operation on files. Thread-safe. Every call blocks, for the store or for the ledger.
class file_operations {
 public:
  file_operations(caf::actor_system& system, service_context_ptr context, ledger_actor writer);

  result<v1::WantPiecesResponse> serve(v1::WantPiecesRequest& request);
  result<v1::PutPieceResponse> serve(const v1::PutPieceRequest& request);
  result<v1::AddTreeResponse> serve(v1::AddTreeRequest& request);
  result<v1::GetTreeResponse> serve(const v1::GetTreeRequest& request);
  result<v1::GetTreeResponse> serve(const v1::GetTaskTreeRequest& request);
  result<v1::GetPieceResponse> serve(const v1::GetPieceRequest& request);
  result<v1::GetPieceResponse> serve(const v1::GetTaskPieceRequest& request);
  result<v1::CheckFilesResponse> serve(const v1::CheckFilesRequest& request);
  result<v1::AdoptFileStoreResponse> serve(const v1::AdoptFileStoreRequest& request);
  result<v1::ListCacheResponse> serve(const v1::ListCacheRequest& request);
  result<v1::DropCacheResponse> serve(const v1::DropCacheRequest& request);

  /// Looks at the store if `is_look_due` or if something waits, and, on the leader, removes a batch of unused pieces.
  /// True: more can be removed at once.
  bool tidy(bool is_look_due);

 private:
  result<v1::FilesOutcome> commit(v1::ChangeFiles change);
  /// Refuses unless this node has a store and leads. Gives the cluster its mark if it has none.
  result<void> prepare_change();
  /// data_loss once the piece is recorded as damaged.
  result<std::string> read_or_report(const v1::ChangeFiles::Object& object);
  result<v1::GetPieceResponse> read_piece(const std::string& tree, const std::string& hash);

  caf::actor_system& system_;
  const service_context_ptr context_;
  const ledger_actor writer_;
  std::optional<marked_store> store_;
};

}  // namespace hive
