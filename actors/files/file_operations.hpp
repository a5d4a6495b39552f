#pragma once

#include <mutex>
#include <optional>

#include <caf/fwd.hpp>

#include "actors/context/local_messages.hpp"
#include "actors/files/marked_store.hpp"
#include "actors/files/open_uploads.hpp"
#include "actors/files/piece_keeper.hpp"

namespace hive {

/// What the node does for each operation on files. Thread-safe. Every call blocks, for the store or for the ledger.
class file_operations {
 public:
  /// `member` is null on a standalone node.
  file_operations(caf::actor_system& system, service_context_ptr context, ledger_actor writer, replicator_actor member);

  HIVE_FILE_SERVICE_HANDLERS(result)
  /// Reads request.piece() whatever the tables say. The data is empty if the piece is lost, which is recorded as by any
  /// read. not_found means that it is gone because the tables no longer name it.
  result<v1::ReadBackupResponse> serve(const v1::ReadBackupRequest& request);

  /// Call once, before tidy().
  void try_store();
  /// Looks at the store if `is_look_due` or if something waits. The leader also removes a batch of unused pieces, and
  /// looks for lost ones. True: more can be removed at once.
  bool tidy(bool is_look_due);

 private:
  /// `call`: as in ledger_request, unless it has no id. `is_lookup`: do not remember a success as the call's answer.
  result<v1::Outcome> submit(v1::ChangeFiles change, const v1::CallIdentity& call, bool is_lookup = false,
                             const v1::Caller& caller = {});
  result<v1::FilesOutcome> commit(v1::ChangeFiles change, const v1::Caller& caller = {});
  /// Refuses unless this node has a store and leads. Gives the cluster its mark if it has none.
  result<void> prepare_change();
  /// Waits until the tables have every change that any leader has acknowledged.
  result<void> catch_up();
  /// Checks the caller's scope, and returns `read(tables)`. A member that would refuse catches up and tries again,
  /// because a file or a lease may be newer than its tables.
  template <class Request, class Read>
  auto read_current(const Request& request, Read read);
  /// Holds the pieces in one command. False unless they fit into the store, with `later_bytes` more.
  result<bool> hold_pieces(v1::WantPiecesRequest pieces, std::uint64_t later_bytes);
  /// Holds all pieces of this piece's upload again, once a third of their hold has passed.
  void renew_upload(const std::string& hash);
  /// Adds the pieces that are stored, but that a caller with a scope has yet to show.
  void add_unproven(const v1::WantPiecesRequest& request, v1::WantPiecesResponse& response) const;
  /// Records that a caller with a scope has shown this piece, which is in the store.
  result<v1::PutPieceResponse> note_upload(const v1::PutPieceRequest& request);
  result<v1::GetPieceResponse> read_piece(const std::string& tree, const std::string& hash,
                                          const result<v1::PieceRecord>& piece, const v1::Caller& caller,
                                          std::uint64_t task = 0);

  caf::actor_system& system_;
  const service_context_ptr context_;
  const ledger_actor writer_;
  const replicator_actor member_;
  std::optional<marked_store> store_;
  std::optional<piece_keeper> keeper_;  // with the store
  std::mutex long_announcement_;        // held by one that takes several commands
  open_uploads uploads_;
};

}  // namespace hive
