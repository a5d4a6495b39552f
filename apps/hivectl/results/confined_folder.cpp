#include "apps/hivectl/results/confined_folder.hpp"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdio>
#include <system_error>

#include "base/file_tree.hpp"
#include "base/text.hpp"
#include "base/utf8.hpp"

namespace hive::hivectl {
namespace {

constexpr int folder_flags = O_PATH | O_DIRECTORY | O_CLOEXEC;

const char* last_name_of(const std::string& path) { return path.c_str() + (path.rfind('/') + 1); }

error path_failure(const char* action, const std::filesystem::path& path, int code) {
  return {code == ENOSPC || code == EDQUOT ? errc::resource_exhausted : errc::invalid_argument,
          std::string{"cannot "} + action + " " + as_utf8(path.string()) + ": " + std::generic_category().message(code),
          "path"};
}

path_state::kind kind_of_mode(mode_t mode) {
  if (S_ISREG(mode)) return path_state::kind::file;
  if (S_ISDIR(mode)) return path_state::kind::folder;
  return S_ISLNK(mode) ? path_state::kind::link : path_state::kind::other;
}

}  // namespace

result<confined_folder> confined_folder::open(const std::filesystem::path& root) {
  std::error_code failed;
  std::filesystem::create_directories(root, failed);
  if (failed) return path_failure("create", root, failed.value());
  unique_fd opened{::open(root.c_str(), folder_flags)};
  if (!opened.is_open()) return path_failure("open", root, errno);
  return confined_folder{root, std::move(opened)};
}

error confined_folder::failure(const char* action, const std::string& path) const {
  const int code = errno;
  return path_failure(action, root_ / path, code);
}

unique_fd confined_folder::open_parent(const std::string& path, bool creates) const {
  const auto names = split(path, '/');
  for (const std::string_view name : names) {
    if (path_fault(name).empty()) continue;
    errno = EINVAL;
    return {};
  }
  unique_fd folder{::fcntl(opened_.get(), F_DUPFD_CLOEXEC, 0)};
  for (std::size_t i = 0; folder.is_open() && i + 1 < names.size(); ++i) {
    const std::string name{names[i]};
    if (creates && ::mkdirat(folder.get(), name.c_str(), ACCESSPERMS) != 0 && errno != EEXIST) return {};
    folder = unique_fd{::openat(folder.get(), name.c_str(), folder_flags | O_NOFOLLOW)};
  }
  return folder;
}

result<path_state> confined_folder::inspect(const std::string& path) const {
  const unique_fd parent = open_parent(path, /*creates=*/false);
  struct stat facts {};
  if (!parent.is_open() || ::fstatat(parent.get(), last_name_of(path), &facts, AT_SYMLINK_NOFOLLOW) != 0) {
    if (errno == ENOENT || errno == ENOTDIR || errno == ELOOP) return path_state{};
    return failure("read", path);
  }
  // Unlike the time of the last write, the time of the last change cannot be set back.
  return path_state{kind_of_mode(facts.st_mode),
                    std::to_string(facts.st_ino) + " " + std::to_string(facts.st_size) + " " +
                        std::to_string(facts.st_ctim.tv_sec) + " " + std::to_string(facts.st_ctim.tv_nsec),
                    static_cast<std::uint64_t>(facts.st_size)};
}

result<unique_fd> confined_folder::open_file(const std::string& path, int flags) const {
  const unique_fd parent = open_parent(path, /*creates=*/(flags & O_CREAT) != 0);
  if (!parent.is_open()) return failure("open", path);
  unique_fd file{::openat(parent.get(), last_name_of(path), flags | O_NOFOLLOW | O_CLOEXEC, DEFFILEMODE)};
  if (!file.is_open()) return failure("open", path);
  return file;
}

result<void> confined_folder::make_folder(const std::string& path) const {
  return open_parent(path + "/content", /*creates=*/true).is_open() ? result<void>{} : failure("create", path);
}

result<void> confined_folder::make_link(const std::string& path, const std::string& target) const {
  const unique_fd parent = open_parent(path, /*creates=*/true);
  if (parent.is_open() && ::symlinkat(target.c_str(), parent.get(), last_name_of(path)) == 0) return {};
  return failure("create", path);
}

result<void> confined_folder::move(const std::string& from, const std::string& to) const {
  const unique_fd source = open_parent(from, /*creates=*/false);
  if (!source.is_open()) return failure("read", from);
  const unique_fd target = open_parent(to, /*creates=*/true);
  if (target.is_open() && ::renameat(source.get(), last_name_of(from), target.get(), last_name_of(to)) == 0) return {};
  return failure("write", to);
}

void confined_folder::set_time(const std::string& path, std::timespec time) const {
  const unique_fd parent = open_parent(path, /*creates=*/false);
  const std::array times{time, time};
  if (parent.is_open()) ::utimensat(parent.get(), last_name_of(path), times.data(), AT_SYMLINK_NOFOLLOW);
}

result<void> confined_folder::remove(std::string path) const {
  const auto unlink = [&](int flags) {
    const unique_fd parent = open_parent(path, /*creates=*/false);
    return parent.is_open() && ::unlinkat(parent.get(), last_name_of(path), flags) == 0;
  };
  const bool is_removed = unlink(0) || (errno == EISDIR && unlink(AT_REMOVEDIR));
  if (!is_removed && errno != ENOENT) return errno == ENOTEMPTY ? result<void>{} : failure("remove", path);
  for (std::size_t end = path.rfind('/'); end != std::string::npos; end = path.rfind('/')) {
    path.resize(end);
    if (!unlink(AT_REMOVEDIR)) break;
  }
  return {};
}

}  // namespace hive::hivectl
