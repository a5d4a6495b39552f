#include "apps/hivectl/commands/restore_files.hpp"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <fstream>
#include <system_error>
#include <utility>

#include "base/file_tree.hpp"
#include "base/store_access.hpp"
#include "base/store_names.hpp"
#include "client/calls/backup_seal.hpp"
#include "persistence/folder.hpp"

namespace hive::hivectl {
namespace {

bool has_content(const std::filesystem::path& file, const std::string& bytes) {
  std::ifstream stream{file, std::ios::binary};
  return stream && read_up_to(stream, bytes.size() + 1) == bytes;
}

}  // namespace

error restore_failure(const std::string& what, const std::filesystem::path& path) {
  const int reason = errno;
  errc code = reason == ENOENT ? errc::not_found : errc::invalid_argument;
  if (reason == ENOSPC || reason == EDQUOT) code = errc::resource_exhausted;
  return {code, "cannot " + what + " " + path.string() + ": " + std::generic_category().message(reason), {}};
}

store_restorer::store_restorer(std::filesystem::path store, std::filesystem::path data_dir)
    : store_(std::move(store)), data_dir_(std::move(data_dir)) {}

store_restorer::~store_restorer() {
  std::error_code ignored;
  for (; !added_.empty(); added_.pop_back()) std::filesystem::remove(added_.back(), ignored);
}

bool store_restorer::is_marked() const {
  std::error_code ignored;
  return std::filesystem::exists(store_ / store_mark_name, ignored);
}

result<std::uint64_t> store_restorer::restore(const std::filesystem::path& backup, std::uint64_t begin,
                                              std::uint64_t end, const std::string& mark,
                                              const std::function<void(std::uint64_t)>& on_offset) {
  std::ifstream source{backup, std::ios::binary};
  if (!source.seekg(static_cast<std::streamoff>(begin))) return restore_failure("read", backup);
  if (auto made = add_folder(store_); !made) return made.failure();
  std::uint64_t pieces = 0;
  for (std::uint64_t offset = begin; offset < end; ++pieces) {
    const auto piece = parse_piece_header(read_up_to(source, piece_header_bytes));
    std::string bytes = piece ? read_up_to(source, piece->bytes()) : std::string{};
    if (!piece || sha256_hex(bytes) != piece->hash()) {
      return error{errc::data_loss,
                   backup.string() + " is damaged at offset " + std::to_string(offset) + "; use another backup",
                   "FILE"};
    }
    if (auto added = add_object(store_object_name(piece->hash(), piece->generation()), std::move(bytes)); !added)
      return added.failure();
    offset += piece_header_bytes + piece->bytes();
    on_offset(offset);
  }
  // The mark says that the store is complete, so it must not reach the disk before the pieces.
  result<void> done = sync();
  if (done && !mark.empty()) done = add_object(store_mark_name, mark);
  if (done) done = sync();
  if (!done) return done.failure();
  return pieces;
}

result<void> store_restorer::add_folder(const std::filesystem::path& folder) {
  if (::mkdir(folder.c_str(), 0777) != 0) return errno == EEXIST ? result<void>{} : restore_failure("create", folder);
  added_.push_back(folder);
  persistence::give_to_owner_of(data_dir_, folder);
  inherit_store_access(folder, store_);
  return {};
}

result<void> store_restorer::add_object(const std::string& name, std::string bytes) {
  const std::filesystem::path path = store_ / name;
  if (has_content(path, bytes)) return {};
  if (auto made = add_folder(path.parent_path()); !made) return made;
  // A node may be reading this store, so the object gets its name only when it is whole.
  const std::filesystem::path part = path.string() + ".restoring";
  ::unlink(part.c_str());  // left by an interrupted restore
  const unique_fd file{::open(part.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0666)};
  if (!file.is_open()) return restore_failure("create", part);
  added_.push_back(part);
  errno = persistence::write_all(file.get(), {{{bytes.data(), bytes.size()}, {}}}, 0);
  if (errno != 0) return restore_failure("write", part);
  persistence::give_to_owner_of(data_dir_, part);
  inherit_store_access(file.get(), store_);
  if (::rename(part.c_str(), path.c_str()) != 0) return restore_failure("create", path);
  added_.back() = path;
  return {};
}

/// One sync of the file system is much faster than one for each of many small objects.
result<void> store_restorer::sync() const {
  const unique_fd folder{::open(store_.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC)};
  if (!folder.is_open() || ::syncfs(folder.get()) != 0) return restore_failure("sync", store_);
  return {};
}

}  // namespace hive::hivectl
