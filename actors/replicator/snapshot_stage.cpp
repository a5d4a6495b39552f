#include "actors/replicator/snapshot_stage.hpp"

#include <cerrno>
#include <cstring>
#include <system_error>

#include <fcntl.h>
#include <unistd.h>

namespace hive {
namespace {

error failed(const std::string& doing, const std::filesystem::path& path, int code) {
  return {code == ENOSPC || code == EDQUOT ? errc::resource_exhausted : errc::unavailable,
          doing + " " + path.string() + ": " + std::strerror(code),
          {}};
}

}  // namespace

result<std::uint64_t> snapshot_stage::write(const replication::snapshot_write& piece) {
  const auto path = folder_ / "data.mdb";
  if (piece.offset == 0) {
    discard();
    std::error_code problem;
    std::filesystem::create_directories(folder_, problem);
    if (problem) return failed("cannot create", folder_, problem.value());
    file_ = unique_fd{::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600)};
    if (!file_.is_open()) return failed("cannot create", path, errno);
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
  file_.reset();
  std::error_code ignored;
  std::filesystem::remove_all(folder_, ignored);
}

}  // namespace hive
