#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <mutex>
#include <set>
#include <string>

#include "actors/files/marked_store.hpp"

namespace hive {

/// Keeps the tables and the file store in agreement: records pieces that are lost or have come back, and removes unused
/// ones. A piece is never given up, because an absent object may only be late, as in a store that is being copied.
/// Thread-safe, except for tidying, which one thread does. Every call may block.
class piece_keeper {
 public:
  using commit_function = std::function<result<v1::FilesOutcome>(v1::ChangeFiles)>;

  piece_keeper(service_context& context, marked_store& store, commit_function commit);

  /// Reads a piece, also one that was lost before. data_loss if the store lacks it. While the store has not been
  /// adopted, a new loss is unavailable instead, so that steps wait for the rest of a copy.
  result<std::string> read(const std::string& hash, const v1::PieceRecord& piece);
  /// Whether the store has the piece. With `sizes_only`, an object of the right size is not read.
  result<bool> check(const std::string& hash, const v1::PieceRecord& piece, bool sizes_only);

  /// Writes the piece and records it as stored. False if the tables have dropped the piece meanwhile.
  result<bool> write(const std::string& hash, const v1::PieceRecord& piece, std::string_view bytes);
  /// Whether the piece is stored and its object has the right size, so that an upload can skip it.
  bool is_in_store(const std::string& hash, const v1::PieceRecord& piece);
  /// The pieces that an upload must send. Asks the store for at most `time_max`. The remaining pieces are then taken to
  /// be there, unless the store has lost one of the earlier ones.
  v1::WantPiecesResponse find_missing(const v1::WantPiecesRequest& request, std::chrono::milliseconds time_max);

  /// Removes a batch of unused objects from a store that is this cluster's own. True: more can be removed at once.
  bool remove_unused();
  /// Looks again for the lost pieces in the next part of the table, so that they recover without being read.
  void look_for_lost();

 private:
  /// Whether the piece is stored as far as this node knows, without asking the store.
  bool is_stored(const std::string& hash, const v1::PieceRecord& piece);
  /// Reads the piece from any object with its hash. On the leader, it is then stored under its own name again.
  result<std::string> recover(const std::string& hash, const v1::PieceRecord& piece);
  /// Like recover(), and notes a loss.
  result<std::string> recover_or_report(const std::string& hash, const v1::PieceRecord& piece);
  result<void> report_loss(const v1::ChangeFiles::Object& object, const std::string& why);
  result<bool> record_stored(const v1::ChangeFiles::Object& object);
  /// Removes the object, unless it may be the only copy of a needed piece. True: the tables can forget it.
  result<bool> discard(const v1::ChangeFiles::Object& object);

  service_context& context_;
  marked_store& store_;
  const commit_function commit_;
  std::mutex mutex_;
  /// Pieces that are lost although the tables call them stored: see report_loss().
  std::set<std::string> unrecorded_losses_;
  std::string look_after_;  // where look_for_lost() continues
};

}  // namespace hive
