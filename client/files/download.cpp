#include <fcntl.h>
#include <sys/stat.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <ctime>
#include <deque>
#include <optional>
#include <utility>
#include <vector>

#include "base/file_tree.hpp"
#include "base/folder_parts.hpp"
#include "base/utf8.hpp"
#include "client/files/piece_cache.hpp"
#include "client/files/transfer.hpp"

namespace hive {

/// Reads one tree, or one path in it. A folder with parts is read one part at a time.
class download {
 public:
  /// Gets the pieces in order.
  using piece_sink = std::function<result<void>(const v1::TreeEntry& file, int index, std::string_view bytes)>;
  using piece_test = std::function<bool(const v1::TreeEntry& file, int index)>;

  download(const file_client& from, std::string tree, const transfer_options& options, std::string path = {})
      : from_(from), root_(std::move(tree)), path_(std::move(path)), through_(*from.channel_, options) {
    while (path_.ends_with('/')) path_.pop_back();
  }

  /// Passes the entries at or below the path to `visit`, with paths from there. Only `visit` may call fetch().
  result<void> walk(const file_client::part_visitor& visit) {
    auto root = list(root_);
    if (!root) return root.failure();
    bool is_there = false;
    const auto visit_chosen = [&](v1::TreeListing all) -> result<void> {
      const auto chosen = select(std::move(all));
      if (!chosen) return chosen.failure();
      is_there = is_there || chosen->has_value();
      return *chosen ? visit(tree_, **chosen) : result<void>{};
    };
    const std::vector<v1::FileRef> parts = parts_below(root->parts(), path_);
    for (const v1::FileRef& part : parts) total_ += part.bytes();
    if (root->parts().empty()) {
      total_ = summary_.bytes();
      if (auto visited = visit_chosen(*std::move(root)); !visited) return visited;
    }
    for (const v1::FileRef& part : parts) {
      auto listing = list(part.tree());
      if (!listing) return listing.failure();
      if (auto visited = visit_chosen(*std::move(listing)); !visited) return visited;
    }
    if (!is_there) return error{errc::not_found, "file " + root_ + " has no path '" + as_utf8(path_) + "'", "part"};
    return {};
  }

  /// Lets fetch() read these entries of the root, without a walk.
  void choose(const v1::TreeListing& entries) {
    tree_ = root_;
    for (const v1::TreeEntry& entry : entries.entries()) total_ += entry.bytes();
  }

  /// What the node has said about the whole tree, without its entries and parts.
  [[nodiscard]] const v1::GetTreeResponse& summary() const { return summary_; }

  result<void> fetch(const v1::TreeListing& listing, const piece_test& is_in_place, const piece_sink& sink) {
    for (const v1::TreeEntry& entry : listing.entries()) {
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

  /// Makes `tree` the one that requests name. The node's listing is checked like a local one.
  result<v1::TreeListing> list(const std::string& tree) {
    tree_ = tree;
    const bool is_root = tree == root_;
    v1::TreeListing listing;
    const auto done = through_.keep_trying([&]() -> result<void> {
      auto answer = through_.await(send<v1::GetTreeRequest, v1::GetTaskTreeRequest>(
          [is_root](auto* request) { request->set_accepts_parts(is_root); }));
      if (!answer) return answer.failure();
      listing.mutable_entries()->Swap(answer->mutable_entries());
      if (!is_root) return {};
      listing.mutable_parts()->Swap(answer->mutable_parts());
      summary_ = *std::move(answer);
      return {};
    });
    if (!done) return done.failure();
    if (listing.parts().empty()) {
      if (auto normal = normalize_listing(listing); !normal) return normal.failure();
    }
    if (reference_to(listing).tree() != tree)
      return error{errc::data_loss, "the listing of file " + tree + " does not match its hash", {}};
    return listing;
  }

  /// Nothing if the listing does not have the path.
  result<std::optional<v1::TreeListing>> select(v1::TreeListing all) {
    if (path_.empty()) return std::optional{std::move(all)};
    std::optional<v1::TreeListing> chosen;
    const std::string folder = path_ + "/";
    for (v1::TreeEntry& entry : *all.mutable_entries()) {
      const bool is_path = entry.path() == path_;
      if (!is_path && !entry.path().starts_with(folder)) {
        total_ -= entry.bytes();
        continue;
      }
      if (!chosen) chosen.emplace();
      if (is_path && entry.kind() == v1::TreeEntry::FOLDER) continue;
      entry.set_path(is_path ? std::string{} : entry.path().substr(folder.size()));
      *chosen->add_entries() = std::move(entry);
    }
    if (chosen && !normalize_listing(*chosen))
      return error{errc::invalid_argument, "'" + path_ + "' is or has a link that leads out of it", "part"};
    return chosen;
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
  const std::string root_;
  std::string path_;
  std::string tree_;  // the root, or the part that is being read
  v1::GetTreeResponse summary_;
  transfer through_;
  std::deque<wanted_piece> wanted_;
  std::uint64_t done_ = 0;
  std::uint64_t total_ = 0;
};

namespace {

/// Where a tree is put together. Links are made last, so that nothing is written through one.
class unfinished_tree {
 public:
  /// `content` tells this download from others to the same destination.
  unfinished_tree(const std::filesystem::path& destination, const std::string& content)
      : destination_(destination),
        root_(destination.parent_path() / (".hive-" + name_of(destination, content) + ".part")),
        is_resumed_(::access(root_.c_str(), F_OK) == 0) {
    ::clock_gettime(CLOCK_REALTIME_COARSE, &written_at_);  // the clock of file times
  }

  [[nodiscard]] result<void> make_folders(const v1::TreeListing& listing) const {
    std::error_code failure;
    if (!is_single_file(listing)) std::filesystem::create_directories(root_, failure);
    for (const v1::TreeEntry& entry : listing.entries()) {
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

  [[nodiscard]] result<void> finish_entries(const v1::TreeListing& listing, v1::TreeEntry::Kind kind) const {
    for (const v1::TreeEntry& entry : listing.entries()) {
      if (entry.kind() != kind) continue;
      if (auto finished = finish_entry(entry); !finished) return finished;
    }
    return {};
  }

  [[nodiscard]] result<void> finish() const {
    if (::rename(root_.c_str(), destination_.c_str()) != 0) return local_failure("create", destination_, errno);
    return {};
  }

 private:
  static std::string name_of(const std::filesystem::path& destination, const std::string& content) {
    constexpr std::size_t digits = 16;
    return sha256_hex(content + destination.filename().string()).substr(0, digits);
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
    const unique_fd file{::open(path.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0666)};
    struct stat facts {};
    if (!file.is_open() || ::fstat(file.get(), &facts) != 0) return local_failure("create", path, errno);
    // Those who may read it, by the umask, may run it.
    const mode_t executable = facts.st_mode | S_IXUSR | ((facts.st_mode & (S_IRGRP | S_IROTH)) >> 2U);
    const bool is_done = (!is_resumed_ || ::ftruncate(file.get(), static_cast<off_t>(entry.bytes())) == 0) &&
                         (!entry.is_executable() || ::fchmod(file.get(), executable) == 0);
    if (!is_done) return local_failure("write", path, errno);
    const std::array times{written_at_, written_at_};
    ::futimens(file.get(), times.data());  // not every file system allows it
    return {};
  }

  const std::filesystem::path destination_;
  const std::filesystem::path root_;
  const bool is_resumed_;
  // One time for all files, because tools distrust an index that is older than its data.
  std::timespec written_at_{};
};

result<void> fetch_files(download& from, const v1::TreeListing& listing, const unfinished_tree& into) {
  if (auto made = into.make_folders(listing); !made) return made;
  auto fetched = from.fetch(
      listing, [&into](const v1::TreeEntry& file, int index) { return into.has(file, index); },
      [&into](const v1::TreeEntry& file, int index, std::string_view bytes) { return into.write(file, index, bytes); });
  return fetched ? into.finish_entries(listing, v1::TreeEntry::FILE) : fetched;
}

}  // namespace

result<void> file_client::get(const std::string& tree, const std::filesystem::path& path,
                              const transfer_options& options, const std::string& part) const {
  const std::filesystem::path destination = path.has_filename() ? path : path.parent_path();
  struct stat facts {};
  if (::lstat(destination.c_str(), &facts) == 0)
    return error{errc::already_exists, as_utf8(destination.string()) + " already exists", "path"};
  download from{*this, tree, options, part};
  const unfinished_tree into{destination, part.empty() ? tree : tree + "/" + part + "/"};
  bool has_links = false;
  auto done = from.walk([&](const std::string&, const v1::TreeListing& listing) -> result<void> {
    has_links =
        has_links || std::any_of(listing.entries().begin(), listing.entries().end(),
                                 [](const v1::TreeEntry& entry) { return entry.kind() == v1::TreeEntry::LINK; });
    return fetch_files(from, listing, into);
  });
  if (done && has_links) {
    done = from.walk([&into](const std::string&, const v1::TreeListing& listing) {
      return into.finish_entries(listing, v1::TreeEntry::LINK);
    });
  }
  return done ? into.finish() : done;
}

result<void> file_client::get_entries(const std::string& tree, v1::TreeListing entries,
                                      const std::filesystem::path& path, const transfer_options& options) const {
  struct stat facts {};
  if (::lstat(path.c_str(), &facts) == 0)
    return error{errc::already_exists, as_utf8(path.string()) + " already exists", "path"};
  if (auto normal = normalize_listing(entries); !normal) return normal;
  download from{*this, tree, options};
  from.choose(entries);
  const unfinished_tree into{path, reference_to(entries).tree()};
  auto done = fetch_files(from, entries, into);
  if (done) done = into.finish_entries(entries, v1::TreeEntry::LINK);
  return done ? into.finish() : done;
}

result<void> file_client::read(const std::string& tree, const std::function<void(std::string_view)>& sink,
                               const transfer_options& options, const std::string& part) const {
  download from{*this, tree, options, part};
  return from.walk([&](const std::string&, const v1::TreeListing& listing) {
    return from.fetch(
        listing, [](const v1::TreeEntry&, int) { return false; },
        [&sink](const v1::TreeEntry&, int, std::string_view bytes) {
          sink(bytes);
          return result<void>{};
        });
  });
}

result<v1::GetTreeResponse> file_client::list(const std::string& tree, const transfer_options& options) const {
  download from{*this, tree, options};
  v1::GetTreeResponse all;
  const auto done = from.walk([&all](const std::string&, const v1::TreeListing& listing) {
    all.mutable_entries()->MergeFrom(listing.entries());
    return result<void>{};
  });
  if (!done) return done.failure();
  all.MergeFrom(from.summary());
  return all;
}

result<void> file_client::for_each_part(const std::string& tree, const part_visitor& visit,
                                        const transfer_options& options) const {
  return download{*this, tree, options}.walk(visit);
}

}  // namespace hive
