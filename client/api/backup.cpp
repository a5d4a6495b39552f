#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <deque>
#include <utility>

#include "base/file_identity.hpp"
#include "base/file_io.hpp"
#include "base/file_tree.hpp"
#include "base/hex_text.hpp"
#include "base/paced_sync.hpp"
#include "base/sha256.hpp"
#include "client/calls/backup_seal.hpp"
#include "client/calls/single_call.hpp"
#include "client/calls/transfer_channel.hpp"
#include "client/client.hpp"

namespace hive {
namespace {

/// The node writes a checkpoint before it answers.
constexpr milliseconds checkpoint_patience = std::chrono::minutes{10};
constexpr milliseconds connection_check_interval{250};
constexpr milliseconds close_patience{1'000};
constexpr std::uint32_t chunk_bytes = 512U << 10U;
constexpr std::size_t reads_ahead = 4;
/// The copy is gone when the node was started anew, or another node has become the leader.
constexpr int tries_max = 3;

error cannot(const std::string& what, const std::filesystem::path& path) {
  const errc code = errno == ENOSPC || errno == EDQUOT ? errc::resource_exhausted
                    : errno == ENOENT                  ? errc::not_found
                                                       : errc::invalid_argument;
  return {code, "cannot " + what + " " + path.string() + ": " + std::strerror(errno), "file"};
}

/// What is no regular file is never replaced: not a device, not a pipe, and not a link, wherever it leads.
result<void> check_target(const std::filesystem::path& target) {
  struct stat facts {};
  if (::lstat(target.c_str(), &facts) != 0) {
    if (errno == ENOENT) return {};
    return cannot("create", target);
  }
  if (S_ISREG(facts.st_mode)) return {};
  const std::string what = S_ISLNK(facts.st_mode)   ? "a symbolic link"
                           : S_ISDIR(facts.st_mode) ? "a folder"
                                                    : "a special file";
  return error{errc::invalid_argument, target.string() + " is " + what + ": a backup can only replace a regular file",
               "file"};
}

error is_being_written(const std::filesystem::path& part) {
  return {errc::unavailable, "another backup is being written to " + part.string(), "file"};
}

/// Removes the part file of a killed backup. Nobody holds its lock, and it begins with the page number 0 or is empty.
result<void> remove_abandoned(const std::filesystem::path& part) {
  const unique_fd file{::open(part.c_str(), O_RDWR | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC)};
  if (!file.is_open()) return {};
  if (::flock(file.get(), LOCK_EX | LOCK_NB) != 0)
    return errno == EWOULDBLOCK ? is_being_written(part) : result<void>{};
  std::string start(sizeof(std::uint64_t), '\0');
  const bool is_backup = pread_all(file.get(), start, 0) && start.find_first_not_of('\0') == std::string::npos;
  if (is_backup && is_in_place(file.get(), part).value_or(false)) ::unlink(part.c_str());
  return {};
}

/// FILE.part until all of it is on disk. Removed if it never gets that far.
class part_file {
 public:
  explicit part_file(const std::filesystem::path& target) : target_(target), part_(target) { part_ += ".part"; }
  ~part_file() {
    if (file_.is_open()) ::unlink(part_.c_str());
  }
  part_file(const part_file&) = delete;
  part_file& operator=(const part_file&) = delete;

  result<void> create() {
    if (auto checked = check_target(target_); !checked) return checked;
    if (auto removed = remove_abandoned(part_); !removed) return removed;
    // Never what is there: it may be somebody else's, or readable by others.
    const int opened = ::open(part_.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (opened < 0 && errno != EEXIST) return cannot("create", part_);
    if (opened < 0) {
      return error{
          errc::already_exists,
          part_.string() + " already exists, perhaps from an interrupted backup: delete it, or choose another file",
          "file"};
    }
    unique_fd file{opened};
    // Tells others that it is being written; a file system without locks can do without. Until now, another backup
    // could take it for abandoned.
    const bool is_taken = ::flock(opened, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK;
    if (is_taken || !is_in_place(opened, part_).value_or(false)) return is_being_written(part_);
    file_ = std::move(file);  // from here on it is ours to remove
    return {};
  }
  result<void> append(const std::string& data) {
    if (!write_all(file_.get(), data)) return cannot("write", part_);
    // The backup may be going to the node's own disk.
    if (!pace_.note_write(file_.get(), data.size(), /*should_rest=*/true)) return cannot("write", part_);
    return {};
  }
  /// Under its own name, durably.
  result<void> finish() {
    if (::fsync(file_.get()) != 0) return cannot("write", part_);
    if (auto checked = check_target(target_); !checked) return checked;
    if (::rename(part_.c_str(), target_.c_str()) != 0) return cannot("create", target_);
    file_.reset();
    const auto folder = target_.has_parent_path() ? target_.parent_path() : std::filesystem::path(".");
    if (!sync_directory(folder)) return cannot("sync", folder);
    return {};
  }

 private:
  std::filesystem::path target_;
  std::filesystem::path part_;
  unique_fd file_;
  paced_sync pace_;
};

/// Writes what the node sends into the file, with several requests on their way at a time, and seals it.
class backup_download {
 public:
  backup_download(channel& owner, const v1::OpenBackupResponse& copy, part_file& into,
                  const backup_progress& on_progress)
      : owner_(owner),
        copy_(copy),
        into_(into),
        on_progress_(on_progress),
        total_(copy.bytes() + copy.pieces() * piece_header_bytes + copy.piece_bytes() + backup_seal_bytes) {}

  result<backup_summary> run() {
    if (on_progress_) on_progress_(0, total_);
    if (auto fetched = fetch_state(); !fetched) return fetched.failure();
    while (summary_.pieces + summary_.pieces_missing < copy_.pieces()) {
      if (auto fetched = fetch_page_of_pieces(); !fetched) return fetched.failure();
    }
    backup_seal seal{summary_.bytes, to_hex(digest_.finish())};
    if (copy_.has_pieces()) seal.state_bytes = copy_.bytes();
    if (auto written = into_.append(to_text(seal)); !written) return written.failure();
    summary_.bytes += backup_seal_bytes;
    if (on_progress_) on_progress_(total_, total_);
    return summary_;
  }

 private:
  using answer = std::future<result<v1::ReadBackupResponse>>;

  answer read(v1::ReadBackupRequest request) {
    request.set_backup_id(copy_.backup_id());
    // The answer waits behind those of the earlier reads. On a slow link, asking again would only lengthen that queue.
    return ask(owner_, std::move(request), repeat::always, milliseconds{owner_.settings().total_timeout_ms});
  }

  result<void> write(const std::string& data) {
    if (auto written = into_.append(data); !written) return written;
    digest_.add(data);
    summary_.bytes += data.size();
    if (on_progress_) on_progress_(summary_.bytes, total_);
    return {};
  }

  result<void> fetch_state() {
    std::deque<answer> under_way;
    for (std::uint64_t asked = 0; summary_.bytes < copy_.bytes();) {
      for (; under_way.size() < reads_ahead && asked < copy_.bytes(); asked += chunk_bytes) {
        v1::ReadBackupRequest request;
        request.set_offset(asked);
        request.set_bytes_max(chunk_bytes);
        under_way.push_back(read(std::move(request)));
      }
      const auto chunk = under_way.front().get();
      under_way.pop_front();
      if (!chunk) return chunk.failure();
      if (chunk->data().size() != std::min<std::uint64_t>(chunk_bytes, copy_.bytes() - summary_.bytes)) {
        return error{errc::data_loss,
                     "the node sent " + std::to_string(chunk->data().size()) + " bytes of the copy at offset " +
                         std::to_string(summary_.bytes) + " of " + std::to_string(copy_.bytes()),
                     {}};
      }
      if (auto written = write(chunk->data()); !written) return written;
    }
    return {};
  }

  result<void> fetch_page_of_pieces() {
    v1::ReadBackupRequest listing;
    listing.set_lists_pieces(true);
    listing.set_offset(summary_.pieces + summary_.pieces_missing);
    const auto page = read(std::move(listing)).get();
    if (!page) return page.failure();
    if (page->pieces().empty()) return error{errc::data_loss, "the node's list of pieces ended early", {}};
    std::deque<answer> under_way;
    auto next = page->pieces().begin();
    for (const v1::BackupPiece& piece : page->pieces()) {
      for (; under_way.size() < reads_ahead && next != page->pieces().end(); ++next) {
        v1::ReadBackupRequest request;
        *request.mutable_piece() = *next;
        under_way.push_back(read(std::move(request)));
      }
      const auto content = under_way.front().get();
      under_way.pop_front();
      if (!content) return content.failure();
      if (auto written = write_piece(piece, content->data()); !written) return written;
    }
    return {};
  }

  result<void> write_piece(const v1::BackupPiece& piece, const std::string& data) {
    if (data.empty()) {
      ++summary_.pieces_missing;
      return {};
    }
    if (sha256_hex(data) != piece.hash())
      return error{errc::data_loss, "the node sent other bytes for piece " + piece.hash(), {}};
    ++summary_.pieces;
    summary_.piece_bytes += data.size();
    if (auto written = write(piece_header(piece)); !written) return written;
    return write(data);
  }

  channel& owner_;
  const v1::OpenBackupResponse& copy_;
  part_file& into_;
  const backup_progress& on_progress_;
  const std::uint64_t total_;
  sha256 digest_;
  backup_summary summary_;
};

/// The node may take long to answer, but a node that is gone gets only as long as for any other call.
result<v1::OpenBackupResponse> open_backup(channel& owner, bool with_files) {
  v1::OpenBackupRequest opening;
  opening.set_with_files(with_files);
  const milliseconds patience{owner.settings().total_timeout_ms};
  auto opened = ask(owner, std::move(opening), repeat::always, std::max(patience, checkpoint_patience));
  while (opened.wait_for(connection_check_interval) != std::future_status::ready) {
    if (owner.connection().current()) continue;
    if (const auto back = client{owner.shared_from_this()}.wait_connected(patience); !back) return back.failure();
  }
  auto copy = opened.get();
  if (copy || copy.failure().code != errc::deadline_exceeded) return copy;
  return error{errc::deadline_exceeded, "the node has not begun the backup: check its disk with hivectl status", {}};
}

result<backup_summary> backup_once(channel& owner, const std::filesystem::path& file, bool with_files,
                                   const backup_progress& on_progress, const backup_check& check) {
  part_file part(file);
  if (auto created = part.create(); !created) return created.failure();
  const auto copy = open_backup(owner, with_files);
  if (!copy) return copy.failure();
  result<backup_summary> fetched = backup_download{owner, *copy, part, on_progress}.run();
  if (fetched) {
    if (auto finished = part.finish(); !finished) fetched = finished.failure();
  }
  if (fetched && check) {
    if (auto checked = check(*fetched); !checked) fetched = checked.failure();
  }
  v1::CloseBackupRequest closing;
  closing.set_has_failed(!fetched || fetched->pieces_missing != 0);
  closing.set_backup_id(copy->backup_id());
  auto closed = ask(owner, std::move(closing));
  if (!fetched) {
    closed.wait_for(close_patience);  // an open backup keeps the node from removing unused files
    return fetched;
  }
  closed.wait();  // if it fails, the node drops the copy in five minutes
  return fetched;
}

}  // namespace

result<backup_summary> client::checked_backup(const std::filesystem::path& file, bool with_files,
                                              const backup_check& check, const backup_progress& on_progress) {
  const transfer_channel through{*channel_};
  for (int tries = 1;; ++tries) {
    auto made = backup_once(through.get(), file, with_files, on_progress, check);
    if (made || made.failure().code != errc::not_found || tries == tries_max) return made;
  }
}

result<std::uint64_t> client::backup(const std::filesystem::path& file, const backup_progress& on_progress) {
  const auto made = checked_backup(file, /*with_files=*/false, {}, on_progress);
  if (!made) return made.failure();
  return made->bytes;
}

result<backup_summary> client::backup_with_files(const std::filesystem::path& file,
                                                 const backup_progress& on_progress) {
  return checked_backup(file, /*with_files=*/true, {}, on_progress);
}

}  // namespace hive
