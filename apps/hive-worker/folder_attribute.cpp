#include "apps/hive-worker/folder_attribute.hpp"

#include <fcntl.h>
#include <linux/limits.h>
#include <linux/magic.h>
#include <sys/vfs.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <cstddef>
#include <cstdint>
#include <fstream>
#include <sstream>
#include <system_error>
#include <utility>

#include "base/file_tree.hpp"

namespace hive::apps {
namespace {

constexpr std::uint32_t zfs_magic = 0x2fc12fc1;

/// A container does not see its host's exports, but it does see whether the kernel's NFS server is in use.
bool serves_nfs() {
  int users = 0;
  std::ifstream{"/sys/module/nfsd/refcnt"} >> users;
  std::error_code failure;
  return users > 0 || (!std::filesystem::is_empty("/var/lib/nfs/etab", failure) && !failure);
}

/// A lock on one byte of a folder, which `subject` selects. It does not interact with a task's flock() of the folder.
struct flock byte_lock(short type, const std::string& subject) {
  constexpr std::size_t hex_digits = 15;  // the offset must be positive
  struct flock range {};
  range.l_type = type;
  range.l_whence = SEEK_SET;
  range.l_start = std::stoll(sha256_hex(subject).substr(0, hex_digits), nullptr, 16);
  range.l_len = 1;
  return range;
}

}  // namespace

bool folder_attribute::is_local(const std::filesystem::path& folder) {
  struct statfs facts {};
  if (::statfs(folder.c_str(), &facts) != 0) return false;
  switch (static_cast<std::uint32_t>(facts.f_type)) {
    case BTRFS_SUPER_MAGIC:
    case EXT4_SUPER_MAGIC:
    case F2FS_SUPER_MAGIC:
    case OVERLAYFS_SUPER_MAGIC:
    case TMPFS_MAGIC:
    case XFS_SUPER_MAGIC:
    case zfs_magic:
      return !serves_nfs();
    default:
      return false;
  }
}

std::vector<std::string> folder_attribute::names_in(const std::filesystem::path& folder) {
  std::string text(XATTR_LIST_MAX, '\0');
  const ssize_t size = ::listxattr(folder.c_str(), text.data(), text.size());
  if (size <= 0) return {};
  std::istringstream list{text.substr(0, static_cast<std::size_t>(size))};
  std::vector<std::string> names;
  for (std::string name; std::getline(list, name, '\0');) names.push_back(name);
  return names;
}

folder_attribute::folder_attribute(const std::filesystem::path& folder, std::string name)
    : folder_(::open(folder.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC)), name_(std::move(name)) {}

std::string folder_attribute::read() const {
  std::string text(XATTR_SIZE_MAX, '\0');
  const ssize_t size = ::fgetxattr(folder_.get(), name_.c_str(), text.data(), text.size());
  return size <= 0 ? std::string{} : text.substr(0, static_cast<std::size_t>(size));
}

bool folder_attribute::write(std::string_view text) {
  if (::fsetxattr(folder_.get(), name_.c_str(), text.data(), text.size(), 0) != 0) return false;
  ::fsync(folder_.get());
  return true;
}

void folder_attribute::remove() { ::fremovexattr(folder_.get(), name_.c_str()); }

/// A folder cannot be opened for writing, so it takes only read locks.
bool folder_attribute::hold(const std::string& owner) {
  struct flock range = byte_lock(F_RDLCK, name_ + " " + owner);
  return ::fcntl(folder_.get(), F_OFD_SETLK, &range) == 0;
}

bool folder_attribute::is_held(const std::string& owner) const {
  struct flock range = byte_lock(F_WRLCK, name_ + " " + owner);
  return ::fcntl(folder_.get(), F_OFD_GETLK, &range) == 0 && range.l_type != F_UNLCK;
}

}  // namespace hive::apps
