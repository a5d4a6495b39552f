#include <fcntl.h>
#include <sys/stat.h>

#include <cerrno>
#include <deque>
#include <vector>

#include "base/file_tree.hpp"
#include "base/utf8.hpp"
#include "client/files/piece_cache.hpp"
#include "client/files/transfer.hpp"

namespace hive {

/// Reads one tree, or a part of it.
class download {
 public:
  /// Gets the pieces in order.
  using piece_sink = std::function<result<void>(const v1::TreeEntry& file, int index, std::string_view bytes)>;
  using piece_test = std::function<bool(const v1::TreeEntry& file, int index)>;

  download(const file_client& from, std::string tree, const transfer_options& options)
      : from_(from), tree_(std::move(tree)), through_(*from.channel_, options) {}

  result<v1::GetTreeResponse> list() {
    v1::GetTreeResponse response;
    const auto done = through_.keep_trying([&]() -> result<void> {
      auto answer = through_.await(send<v1::GetTreeRequest, v1::GetTaskTreeRequest>([](const auto&) {}));
      if (!answer) return answer.failure();
      response = *std::move(answer);
      return {};
    });
    if (!done) return done.failure();
    return response;
  }

  /// The entries at or below `part`, with paths from there. The node's listing is checked like a local one.
  result<v1::TreeListing> select(std::string part) {
    auto listed = list();
    if (!listed) return listed.failure();
    v1::TreeListing all;
    all.mutable_entries()->Swap(listed->mutable_entries());
    if (auto normal = normalize_listing(all); !normal) return normal.failure();
    if (reference_to(all).tree() != tree_)
      return error{errc::data_loss, "the listing of file " + tree_ + " does not match its hash", {}};
    while (part.ends_with('/')) part.pop_back();
    if (part.empty()) return all;
    v1::TreeListing chosen;
    bool is_there = false;
    for (v1::TreeEntry& entry : *all.mutable_entries()) {
      const bool is_part = entry.path() == part;
      if (!is_part && !entry.path().starts_with(part + "/")) continue;
      is_there = true;
      if (is_part && entry.kind() == v1::TreeEntry::FOLDER) continue;
      entry.set_path(is_part ? std::string{} : entry.path().substr(part.size() + 1));
      *chosen.add_entries() = std::move(entry);
    }
    if (!is_there) return error{errc::not_found, "file " + tree_ + " has no path '" + as_utf8(part) + "'", "part"};
    if (!normalize_listing(chosen))
      return error{errc::invalid_argument, "'" + part + "' is or has a link that leads out of it", "part"};
    return chosen;
  }

  result<void> fetch(const v1::TreeListing& listing, const piece_test& is_in_place, const piece_sink& sink) {
    for (const v1::TreeEntry& entry : listing.entries()) {
      total_ += entry.bytes();
      for (int i = 0; i < entry.pieces_size(); ++i) {
        if (is_in_place(entry, i)) {
          done_ += piece_bytes(entry, i);
        } else {
          wanted_.push_back({&entry, i});
        }
      }
    }
    through_.note_progress(done_, total_);
    return through_.keep_trying([&] { return fetch_rest(sink); });
  }

 private:
  struct wanted_piece {
    const v1::TreeEntry* file;
    int index;
  };
  struct coming_piece {
    std::optional<std::string> cached;
    std::future<result<v1::GetPieceResponse>> answer;
  };

  template <class Request, class TaskRequest, class Fill>
  std::future<result<response_to<Request>>> send(const Fill& fill) {
    const auto finish = [&](auto request) {
      request.set_tree(tree_);
      fill(&request);
      return through_.send(std::move(request));
    };
    if (!from_.task_.is_set()) return finish(Request{});
    TaskRequest request;
    request.set_task_id(from_.task_.value);
    request.set_attempt(static_cast<std::uint32_t>(from_.attempt_.value));
    return finish(std::move(request));
  }

  coming_piece ask_for_piece(const std::string& hash) {
    coming_piece piece{from_.cache_ ? from_.cache_->find(hash) : std::nullopt, {}};
    if (piece.cached) return piece;
    piece.answer =
        send<v1::GetPieceRequest, v1::GetTaskPieceRequest>([&hash](auto* request) { request->set_hash(hash); });
    return piece;
  }

  result<std::string> take_piece(coming_piece piece, const std::string& hash) {
    if (piece.cached) return *std::move(piece.cached);
    auto answer = through_.await(std::move(piece.answer));
    if (!answer) return answer.failure();
    if (sha256_hex(answer->data()) != hash)
      return error{errc::data_loss, "a piece of file " + tree_ + " was damaged on its way from the node", {}};
    if (from_.cache_) from_.cache_->keep(hash, answer->data());
    return std::move(*answer->mutable_data());
  }

  result<void> fetch_rest(const piece_sink& sink) {
    std::deque<coming_piece> window;
    std::size_t window_bytes = 0;
    for (; !wanted_.empty(); wanted_.pop_front()) {
      if (through_.is_stopped()) return transfer::stopped();
      while (window.size() < std::min(wanted_.size(), window_pieces_max) && window_bytes < window_bytes_max) {
        const wanted_piece& next = wanted_[window.size()];
        window.push_back(ask_for_piece(next.file->pieces(next.index)));
        window_bytes += piece_bytes(*next.file, next.index);
      }
      const wanted_piece first = wanted_.front();
      const auto bytes = take_piece(std::move(window.front()), first.file->pieces(first.index));
      if (!bytes) return bytes.failure();
      window.pop_front();
      window_bytes -= piece_bytes(*first.file, first.index);
      if (auto taken = sink(*first.file, first.index, *bytes); !taken) return taken;
      through_.note_progress(done_ += bytes->size(), total_);
    }
    return {};
  }

  const file_client& from_;
  const std::string tree_;
  transfer through_;
  std::deque<wanted_piece> wanted_;
  std::uint64_t done_ = 0;
  std::uint64_t total_ = 0;
};

namespace {

/// Where a tree is put together. Links are made last, and no path of a tree leads through one of its links.
class unfinished_tree {
 public:
  unfinished_tree(const std::filesystem::path& destination, const v1::TreeListing& listing)
      : destination_(destination),
        root_(destination.parent_path() / (".hive-" + name_of(destination, listing) + ".part")),
        listing_(listing),
        is_resumed_(::access(root_.c_str(), F_OK) == 0) {}

  [[nodiscard]] result<void> make_folders() const {
    std::error_code failure;
    if (!is_single_file(listing_)) std::filesystem::create_directories(root_, failure);
    for (const v1::TreeEntry& entry : listing_.entries()) {
      const auto folder = entry.kind() == v1::TreeEntry::FOLDER ? path_of(entry) : path_of(entry).parent_path();
      if (!failure && !folder.empty()) std::filesystem::create_directories(folder, failure);
    }
    return failure ? local_failure("create", destination_, failure.value()) : result<void>{};
  }

  [[nodiscard]] bool has(const v1::TreeEntry& file, int index) const {
    if (!is_resumed_) return false;
    const auto bytes = read_part(path_of(file), offset_of(index), piece_bytes(file, index));
    return bytes && bytes->size() == piece_bytes(file, index) && sha256_hex(*bytes) == file.pieces(index);
  }

  [[nodiscard]] result<void> write(const v1::TreeEntry& file, int index, std::string_view bytes) const {
    return write_part(path_of(file), offset_of(index), bytes);
  }

  [[nodiscard]] result<void> finish() const {
    for (const v1::TreeEntry& entry : listing_.entries()) {
      if (auto finished = finish_entry(entry); !finished) return finished;
    }
    if (::rename(root_.c_str(), destination_.c_str()) != 0) return local_failure("create", destination_, errno);
    return {};
  }

 private:
  static std::string name_of(const std::filesystem::path& destination, const v1::TreeListing& listing) {
    constexpr std::size_t digits = 16;
    return sha256_hex(reference_to(listing).tree() + destination.filename().string()).substr(0, digits);
  }
  static std::uint64_t offset_of(int index) { return static_cast<std::uint64_t>(index) * piece_bytes_max; }
  [[nodiscard]] std::filesystem::path path_of(const v1::TreeEntry& entry) const {
    return entry.path().empty() ? root_ : root_ / entry.path();
  }

  [[nodiscard]] result<void> finish_entry(const v1::TreeEntry& entry) const {
    const std::filesystem::path path = path_of(entry);
    if (entry.kind() == v1::TreeEntry::LINK) {
      ::unlink(path.c_str());
      return ::symlink(entry.target().c_str(), path.c_str()) == 0 ? result<void>{}
                                                                  : local_failure("create", path, errno);
    }
    if (entry.kind() != v1::TreeEntry::FILE) return {};
    const unique_fd file{::open(path.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0666)};
    struct stat facts {};
    if (!file.is_open() || ::fstat(file.get(), &facts) != 0) return local_failure("create", path, errno);
    // Those who may read it, by the umask, may run it.
    const mode_t executable = facts.st_mode | S_IXUSR | ((facts.st_mode & (S_IRGRP | S_IROTH)) >> 2U);
    const bool is_done = (!is_resumed_ || ::ftruncate(file.get(), static_cast<off_t>(entry.bytes())) == 0) &&
                         (!entry.is_executable() || ::fchmod(file.get(), executable) == 0);
    return is_done ? result<void>{} : local_failure("write", path, errno);
  }

  const std::filesystem::path destination_;
  const std::filesystem::path root_;
  const v1::TreeListing& listing_;
  const bool is_resumed_;
};

}  // namespace

result<void> file_client::get(const std::string& tree, const std::filesystem::path& path,
                              const transfer_options& options, const std::string& part) const {
  const std::filesystem::path destination = path.has_filename() ? path : path.parent_path();
  struct stat facts {};
  if (::lstat(destination.c_str(), &facts) == 0)
    return error{errc::already_exists, as_utf8(destination.string()) + " already exists", "path"};
  download from{*this, tree, options};
  const auto listing = from.select(part);
  if (!listing) return listing.failure();
  const unfinished_tree into{destination, *listing};
  if (auto made = into.make_folders(); !made) return made;
  auto fetched = from.fetch(
      *listing, [&into](const v1::TreeEntry& file, int index) { return into.has(file, index); },
      [&into](const v1::TreeEntry& file, int index, std::string_view bytes) { return into.write(file, index, bytes); });
  return fetched ? into.finish() : fetched;
}

result<void> file_client::read(const std::string& tree, const std::function<void(std::string_view)>& sink,
                               const transfer_options& options, const std::string& part) const {
  download from{*this, tree, options};
  const auto listing = from.select(part);
  if (!listing) return listing.failure();
  return from.fetch(
      *listing, [](const v1::TreeEntry&, int) { return false; },
      [&sink](const v1::TreeEntry&, int, std::string_view bytes) {
        sink(bytes);
        return result<void>{};
      });
}

result<v1::GetTreeResponse> file_client::list(const std::string& tree, const transfer_options& options) const {
  return download{*this, tree, options}.list();
}

}  // namespace hive
