#pragma once

#include <cstdint>
#include <filesystem>
#include <memory>

#include "base/file_io.hpp"
#include "base/result.hpp"
#include "config/config.hpp"
#include "persistence/store.hpp"
#include "replication/driver/effects.hpp"

namespace hive {

/// Opens the complete copy in `folder`.
result<std::unique_ptr<persistence::store>> open_staged(const std::filesystem::path& folder,
                                                        const config::node_config& settings);

/// The copy of another node's state as it arrives, piece by piece, in DATA_DIR/installing/data.mdb. Blocks on the disk;
/// owned by the replicator, which has nothing better to do meanwhile.
class snapshot_stage {
 public:
  /// `own` is the store that the copy will replace.
  snapshot_stage(const config::node_config& settings, persistence::store& own)
      : settings_(settings), own_(own), folder_(std::filesystem::path{settings.node.data_dir} / "installing") {}
  ~snapshot_stage() { discard(); }
  snapshot_stage(const snapshot_stage&) = delete;
  snapshot_stage& operator=(const snapshot_stage&) = delete;

  /// Answers the bytes that are there now; offset 0 begins anew, and the last piece is on disk when this returns.
  /// resource_exhausted, usually at the first piece: the disk has no room for the copy.
  result<std::uint64_t> write(const replication::snapshot_write& piece);
  /// After the last piece: verifies some more rows, and returns whether all are done.
  result<bool> verify_more();
  void discard();
  [[nodiscard]] const std::filesystem::path& folder() const { return folder_; }

 private:
  result<void> make_room(std::uint64_t bytes);

  const config::node_config& settings_;
  persistence::store& own_;
  std::filesystem::path folder_;
  unique_fd file_;
  std::unique_ptr<persistence::store> staged_;  // while it is verified
  persistence::verification verified_;
};

}  // namespace hive
