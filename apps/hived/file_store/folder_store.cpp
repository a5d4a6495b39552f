#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <system_error>
#include <utility>

#include "apps/hived/file_store/file_store.hpp"
#include "base/file_tree.hpp"
#include "persistence/folder.hpp"

namespace hive::apps {
namespace {

namespace fs = std::filesystem;

error folder_failure(const char* action, const fs::path& path, int code) {
  return {code == ENOSPC || code == EDQUOT ? errc::resource_exhausted : errc::unavailable,
          std::string{"cannot "} + action + " " + path.string() + ": " + std::generic_category().message(code),
          {}};
}

class folder_store final : public piece_store {
 public:
  folder_store(fs::path root, bool is_shared) : root_(std::move(root)), is_shared_(is_shared) {}

  result<void> put(const std::string& name, std::string_view bytes) override {
    const fs::path path = root_ / name;
    if (auto made = make_folder(path.parent_path()); !made) return made;
    // All writers of a name write the same bytes, so they can share one unfinished file, which remove() finds, too.
    const fs::path part = unfinished(path);
    const persistence::file_descriptor file{::open(part.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0666)};
    if (!file.is_open()) return folder_failure("create", part, errno);
    const int code = persistence::write_all(file.get(), {{{const_cast<char*>(bytes.data()), bytes.size()}, {}}}, 0);
    if (code != 0) return folder_failure("write", part, code);
    if (::fsync(file.get()) != 0) return folder_failure("sync", part, errno);
    if (::rename(part.c_str(), path.c_str()) != 0 && (errno != ENOENT || ::access(path.c_str(), F_OK) != 0))
      return folder_failure("rename", part, errno);
    return persistence::sync_folder(path.parent_path());
  }

  result<std::string> get(const std::string& name) override {
    const fs::path path = root_ / name;
    const persistence::file_descriptor file{::open(path.c_str(), O_RDONLY | O_CLOEXEC)};
    if (!file.is_open() && errno == ENOENT) return error{errc::not_found, "there is no " + path.string(), {}};
    struct stat facts {};
    if (!file.is_open() || ::fstat(file.get(), &facts) != 0) return folder_failure("open", path, errno);
    std::string bytes(std::min(static_cast<std::size_t>(facts.st_size), piece_bytes_max + 1), '\0');
    for (std::size_t done = 0; done < bytes.size();) {
      const ssize_t got = ::read(file.get(), bytes.data() + done, bytes.size() - done);
      if (got < 0) return folder_failure("read", path, errno);
      if (got == 0) bytes.resize(done);
      done += static_cast<std::size_t>(got);
    }
    return bytes;
  }

  result<void> remove(const std::string& name) override {
    for (const fs::path& path : {unfinished(root_ / name), root_ / name}) {
      if (::unlink(path.c_str()) != 0 && errno != ENOENT) return folder_failure("remove", path, errno);
    }
    return {};
  }

  [[nodiscard]] std::uint64_t capacity_bytes() const override {
    std::error_code failure;
    const fs::space_info space = fs::space(root_, failure);
    return failure ? 0 : space.capacity;
  }

 private:
  static fs::path unfinished(const fs::path& path) { return path.string() + ".part"; }

  /// Makes the last folder of the path only, so a store that has gone away is not made anew for a piece.
  [[nodiscard]] result<void> make_folder(const fs::path& folder) const {
    if (::mkdir(folder.c_str(), is_shared_ ? 0777 : 0700) == 0) return persistence::sync_folder(folder / "..");
    return errno == EEXIST ? result<void>{} : folder_failure("create", folder, errno);
  }

  const fs::path root_;
  const bool is_shared_;
};

}  // namespace

std::shared_ptr<piece_store> make_folder_store(std::filesystem::path folder, bool is_shared) {
  folder = fs::absolute(folder);
  return std::make_shared<folder_store>(std::move(folder), is_shared);
}

}  // namespace hive::apps
