#include "actors/replicator/snapshot_stage.hpp"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <system_error>

#include <fcntl.h>
#include <unistd.h>

namespace hive {
namespace {

/// Beside the copy: its redo log, and the pages that installing it rewrites.
constexpr std::uint64_t install_bytes = 2'304ULL << 10;
/// Between two steps the replicator hears its peers.
constexpr std::uint64_t verified_bytes_per_step = 4ULL << 20;

error failed(const std::string& doing, const std::filesystem::path& path, int code) {
  return {code == ENOSPC || code == EDQUOT ? errc::resource_exhausted : errc::unavailable,
          doing + " " + path.string() + ": " + std::strerror(code),
          {}};
}

}  // namespace

result<std::unique_ptr<persistence::store>> open_staged(const std::filesystem::path& folder,
                                                        const config::node_config& settings) {
  persistence::store_options options;
  options.folder = folder;
  options.maintains_runs = false;
  options.damage_advice = "The snapshot will be fetched again";
  // The copy may be larger than this node's map. Some ARM kernels have only 512 GiB of address space.
  std::error_code unknown;
  const std::uint64_t bytes = std::filesystem::file_size(folder / "data.mdb", unknown);
  options.map_bytes_max = std::max(settings.storage.map_bytes_max, unknown ? 0 : 4 * bytes);
  return persistence::store::open(options);
}

result<void> snapshot_stage::make_room(std::uint64_t bytes) {
  const persistence::storage_figures own = own_.figures();
  // Both stores must still commit, for which they need an eighth of their reserve.
  const std::uint64_t needed = bytes + install_bytes + own.reserve_bytes() / 8;
  if (own.disk_free_bytes < needed && own.used_bytes + needed <= own.disk_room_bytes) own_.release_disk_space();
  if (own_.figures().disk_free_bytes < needed) return failed("cannot write", folder_ / "data.mdb", ENOSPC);
  // Where the file system can, so that nobody else takes the space meanwhile.
  ::fallocate(file_.get(), FALLOC_FL_KEEP_SIZE, 0, static_cast<off_t>(bytes));
  return {};
}

result<bool> snapshot_stage::verify_more() {
  if (!staged_) {
    auto opened = open_staged(folder_, settings_);
    if (!opened) return opened.failure();
    staged_ = std::move(*opened);
    verified_ = {};
  }
  if (auto intact = staged_->verify(verified_, verified_bytes_per_step); !intact) return intact.failure();
  if (verified_.is_done) staged_.reset();
  return verified_.is_done;
}

result<std::uint64_t> snapshot_stage::write(const replication::snapshot_write& piece) {
  const auto path = folder_ / "data.mdb";
  if (piece.offset == 0) {
    discard();
    std::error_code problem;
    std::filesystem::create_directories(folder_, problem);
    if (problem) return failed("cannot create", folder_, problem.value());
    file_ = unique_fd{::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600)};
    if (!file_.is_open()) return failed("cannot create", path, errno);
    if (auto room = make_room(persistence::bytes_of_copy(piece.data)); !room) return room.failure();
  }
  if (!file_.is_open()) return error{errc::internal, "received a snapshot chunk before the snapshot began", {}};
  if (!pwrite_all(file_.get(), piece.data, piece.offset)) return failed("cannot write", path, errno);
  // Begins to write it out: the last piece would wait for all of them otherwise, and commits with it.
  ::sync_file_range(file_.get(), static_cast<off_t>(piece.offset), static_cast<off_t>(piece.data.size()),
                    SYNC_FILE_RANGE_WRITE);
  if (piece.is_last) {
    if (::fsync(file_.get()) != 0) return failed("cannot write", path, errno);
    file_.reset();
  }
  return piece.offset + piece.data.size();
}

void snapshot_stage::discard() {
  staged_.reset();
  file_.reset();
  std::error_code ignored;
  std::filesystem::remove_all(folder_, ignored);
}

}  // namespace hive
