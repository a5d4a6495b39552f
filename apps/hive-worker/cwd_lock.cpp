#include "apps/hive-worker/cwd_lock.hpp"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>

namespace hive::apps {

cwd_lock::cwd_lock(const std::filesystem::path& folder) : path_(folder / ".hive-inputs.lock") {
  constexpr int flags = O_CREAT | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK;
  file_ = unique_fd{::open(path_.c_str(), O_RDWR | flags, 0666)};
  if (!file_.is_open()) file_ = unique_fd{::open(path_.c_str(), O_RDONLY | flags, 0666)};  // another user's
  if (!file_.is_open()) return;
  if (::flock(file_.get(), LOCK_EX | LOCK_NB) != 0) {
    is_busy_ = errno == EWOULDBLOCK;
    return;
  }
  // The last holder may have removed the file since it was opened.
  struct stat locked {};
  struct stat named {};
  is_busy_ = ::fstat(file_.get(), &locked) != 0 || ::lstat(path_.c_str(), &named) != 0 || locked.st_ino != named.st_ino;
}

cwd_lock::~cwd_lock() {
  if (file_.is_open() && !is_busy_) ::unlink(path_.c_str());
}

}  // namespace hive::apps
