#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <deque>
#include <set>
#include <span>
#include <vector>

#include "base/file_tree.hpp"
#include "base/utf8.hpp"
#include "client/files/transfer.hpp"

namespace hive {
namespace {

namespace fs = std::filesystem;

error unfit(const fs::path& path, const std::string& why) {
  return {errc::invalid_argument, as_utf8(path.string()) + ": " + why, "path"};
}

result<void> describe_path(const fs::path& path, const struct stat& facts, v1::TreeEntry& entry) {
  if (S_ISREG(facts.st_mode)) {
    entry.set_kind(v1::TreeEntry::FILE);
    entry.set_bytes(static_cast<std::uint64_t>(facts.st_size));
    entry.set_is_executable((facts.st_mode & S_IXUSR) != 0);
    if (entry.bytes() > tree_bytes_max) return unfit(path, "a file can have at most 100 GiB");
    for (std::uint64_t at = 0; at < entry.bytes(); at += piece_bytes_max) entry.add_pieces(std::string(64, '0'));
  } else if (S_ISDIR(facts.st_mode)) {
    entry.set_kind(v1::TreeEntry::FOLDER);
  } else if (S_ISLNK(facts.st_mode)) {
    std::error_code failure;
    entry.set_kind(v1::TreeEntry::LINK);
    entry.set_target(fs::read_symlink(path, failure).string());
    if (failure) return local_failure("read", path, failure.value());
  } else {
    return unfit(path, "only files, folders and links can be stored, not devices, sockets or pipes");
  }
  return {};
}

/// The listing in its normal form, with zeros for the hashes: whatever is unfit is refused before a byte is read.
result<v1::TreeListing> list_local(const fs::path& root) {
  struct stat facts {};
  if (::stat(root.c_str(), &facts) != 0) return local_failure("read", root, errno);
  v1::TreeListing listing;
  if (!S_ISDIR(facts.st_mode)) {
    if (auto described = describe_path(root, facts, *listing.add_entries()); !described) return described.failure();
    return listing;
  }
  const std::size_t root_bytes = (root / "").string().size();
  std::error_code failure;
  for (fs::recursive_directory_iterator at{root, failure}, end; !failure && at != end; at.increment(failure)) {
    if (::lstat(at->path().c_str(), &facts) != 0) return local_failure("read", at->path(), errno);
    if (S_ISDIR(facts.st_mode) && !fs::is_empty(at->path(), failure) && !failure) continue;
    if (failure) return local_failure("read", at->path(), failure.value());
    if (listing.entries_size() == tree_paths_max) return unfit(root, "a folder can have at most 10000 paths");
    v1::TreeEntry& entry = *listing.add_entries();
    entry.set_path(at->path().string().substr(root_bytes));
    if (auto described = describe_path(at->path(), facts, entry); !described) return described.failure();
  }
  if (failure) return local_failure("read", root, failure.value());
  if (auto normal = normalize_listing(listing); !normal) return unfit(root, normal.failure().message);
  return listing;
}

/// A file or folder on this machine, with its pieces.
class local_tree {
 public:
  struct piece {
    v1::TreeEntry* file;
    int index;

    [[nodiscard]] const std::string& hash() const { return file->pieces(index); }
    [[nodiscard]] std::uint32_t bytes() const { return piece_bytes(*file, index); }
  };

  local_tree(fs::path root, v1::TreeListing& listing) : root_(std::move(root)) {
    for (v1::TreeEntry& entry : *listing.mutable_entries()) {
      for (int i = 0; i < entry.pieces_size(); ++i) pieces_.push_back({&entry, i});
      bytes_ += entry.bytes();
    }
  }

  [[nodiscard]] std::span<const piece> pieces() const { return pieces_; }
  [[nodiscard]] std::uint64_t bytes() const { return bytes_; }
  [[nodiscard]] error changed() const { return unfit(root_, "it changed while it was being read"); }

  [[nodiscard]] result<std::string> read(const piece& one) const {
    auto data = read_part(one.file->path().empty() ? root_ : root_ / one.file->path(),
                          static_cast<std::uint64_t>(one.index) * piece_bytes_max, one.bytes());
    if (data && data->size() != one.bytes()) return changed();
    return data;
  }

  /// Writes the hashes into the listing.
  result<void> hash_pieces(const transfer_options& options = {}) {
    for (const piece& one : pieces_) {
      if (options.stop.stop_requested()) return transfer::stopped();
      const auto data = read(one);
      if (!data) return data.failure();
      one.file->set_pieces(one.index, sha256_hex(*data));
      if (options.on_progress) options.on_progress(0, bytes_);
    }
    return {};
  }

 private:
  const fs::path root_;
  std::vector<piece> pieces_;
  std::uint64_t bytes_ = 0;
};

/// One try to get all pieces into the store. The node says which it has, so the next try skips those.
class upload_pass {
 public:
  upload_pass(transfer& through, local_tree& tree) : through_(through), tree_(tree) {}

  result<void> run() {
    std::set<std::string> missing;
    auto announced = announce(tree_.pieces().size(), missing);
    // A node of release 1.1.0 takes fewer pieces at a time.
    if (!announced && announced.failure().field == "pieces") announced = announce(wanted_pieces_max, missing);
    if (!announced) return announced;
    if (auto sent = send_pieces(std::move(missing)); !sent) return sent;
    return make_room(window_bytes_max + 1);
  }

 private:
  struct sent_piece {
    std::future<result<v1::PutPieceResponse>> answer;
    std::size_t bytes;
  };

  /// All pieces are announced before the first is sent, so an upload that the store refuses takes no space.
  result<void> announce(std::size_t batch_pieces, std::set<std::string>& missing) {
    for (auto rest = tree_.pieces(); !rest.empty();) {
      const auto batch = rest.first(std::min(batch_pieces, rest.size()));
      rest = rest.subspan(batch.size());
      v1::WantPiecesRequest want;
      for (const auto& piece : batch) {
        v1::WantedPiece& wanted = *want.add_pieces();
        wanted.set_hash(piece.hash());
        wanted.set_bytes(piece.bytes());
      }
      const auto answer = through_.await(through_.send(std::move(want)));
      if (!answer) return answer.failure();
      missing.insert(answer->missing().begin(), answer->missing().end());
    }
    return {};
  }

  result<void> send_pieces(std::set<std::string> missing) {
    for (const auto& piece : tree_.pieces()) {
      if (through_.is_stopped()) return transfer::stopped();
      if (missing.erase(piece.hash()) == 0) {
        through_.note_progress(done_ += piece.bytes(), tree_.bytes());
        continue;
      }
      auto data = tree_.read(piece);
      if (!data) return data.failure();
      if (auto room = make_room(piece.bytes()); !room) return room;
      v1::PutPieceRequest put;
      put.set_hash(piece.hash());
      put.set_data(*std::move(data));
      window_.push_back({through_.send(std::move(put)), piece.bytes()});
      window_bytes_ += piece.bytes();
    }
    return {};
  }

  result<void> make_room(std::size_t bytes) {
    while (!window_.empty() && (window_bytes_ + bytes > window_bytes_max || window_.size() == window_pieces_max)) {
      const auto stored = through_.await(std::move(window_.front().answer));
      if (!stored) return stored.failure().code == errc::invalid_argument ? tree_.changed() : stored.failure();
      window_bytes_ -= window_.front().bytes;
      through_.note_progress(done_ += window_.front().bytes, tree_.bytes());
      window_.pop_front();
    }
    return {};
  }

  transfer& through_;
  local_tree& tree_;
  std::deque<sent_piece> window_;
  std::size_t window_bytes_ = 0;
  std::uint64_t done_ = 0;
};

}  // namespace

result<v1::FileRef> file_client::reference_of(const std::filesystem::path& path) {
  auto listing = list_local(path);
  if (!listing) return listing.failure();
  local_tree tree{path, *listing};
  if (auto hashed = tree.hash_pieces(); !hashed) return hashed.failure();
  return reference_to(*listing);
}

result<v1::FileRef> file_client::put(const std::filesystem::path& path, const transfer_options& options) const {
  auto listing = list_local(path);
  if (!listing) return listing.failure();
  local_tree tree{path, *listing};
  if (auto hashed = tree.hash_pieces(options); !hashed) return hashed.failure();
  transfer through{*channel_, options};
  const auto done = through.keep_trying([&]() -> result<void> {
    if (auto sent = upload_pass{through, tree}.run(); !sent) return sent;
    v1::AddTreeRequest add;
    *add.mutable_entries() = listing->entries();
    const auto added = through.await(through.send(std::move(add)));
    return added ? result<void>{} : added.failure();
  });
  if (!done) return done.failure();
  return reference_to(*listing);
}

}  // namespace hive
