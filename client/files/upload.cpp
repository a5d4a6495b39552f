#include <chrono>
#include <deque>
#include <set>
#include <span>
#include <vector>

#include "base/file_tree.hpp"
#include "client/files/local_scan.hpp"
#include "client/files/transfer.hpp"

namespace hive {
namespace {

/// The files of a long upload are named again this often, so that the first are still held when the last arrives.
constexpr std::chrono::hours tree_renewal_interval{1};

/// One try to get all pieces into the store. The node says which it has, so the next try skips those.
class upload_pass {
 public:
  /// `done` and `total` are the bytes of the whole upload, of which these pieces are a batch.
  upload_pass(transfer& through, std::span<const local_piece> pieces, std::uint64_t done, std::uint64_t total)
      : through_(through), pieces_(pieces), done_(done), total_(total) {}

  result<void> run() {
    auto missing = announce();
    if (!missing) return missing.failure();
    if (auto sent = send_pieces(*std::move(missing)); !sent) return sent;
    return make_room(window_bytes_max + 1);
  }

 private:
  struct sent_piece {
    std::future<result<v1::PutPieceResponse>> answer;
    local_piece piece;
  };

  /// All pieces are announced before the first is sent, so an upload that the store refuses takes no space.
  /// Returns the hashes of those that the store lacks.
  result<std::set<std::string>> announce() {
    if (pieces_.empty()) return std::set<std::string>{};
    v1::WantPiecesRequest want;
    for (const auto& piece : pieces_) {
      v1::WantedPiece& wanted = *want.add_pieces();
      wanted.set_hash(piece.hash());
      wanted.set_bytes(piece.bytes());
    }
    const auto answer = through_.await(through_.send(std::move(want)));
    if (!answer) return answer.failure();
    return std::set<std::string>{answer->missing().begin(), answer->missing().end()};
  }

  result<void> send_pieces(std::set<std::string> missing) {
    for (const auto& piece : pieces_) {
      if (through_.is_stopped()) return transfer::stopped();
      if (missing.erase(piece.hash()) == 0) {
        through_.note_progress(done_ += piece.bytes(), total_);
        continue;
      }
      auto data = piece.read();
      if (!data) return data.failure();
      if (auto room = make_room(piece.bytes()); !room) return room;
      v1::PutPieceRequest put;
      put.set_hash(piece.hash());
      put.set_data(*std::move(data));
      window_.push_back({through_.send(std::move(put)), piece});
      window_bytes_ += piece.bytes();
    }
    return {};
  }

  result<void> make_room(std::size_t bytes) {
    while (!window_.empty() && (window_bytes_ + bytes > window_bytes_max || window_.size() == window_pieces_max)) {
      const auto stored = through_.await(std::move(window_.front().answer));
      if (!stored)
        return stored.failure().code == errc::invalid_argument ? window_.front().piece.changed() : stored.failure();
      window_bytes_ -= window_.front().piece.bytes();
      through_.note_progress(done_ += window_.front().piece.bytes(), total_);
      window_.pop_front();
    }
    return {};
  }

  transfer& through_;
  std::span<const local_piece> pieces_;
  std::deque<sent_piece> window_;
  std::size_t window_bytes_ = 0;
  std::uint64_t done_;
  std::uint64_t total_;
};

/// Collects the pieces of the first files: of one, or of as many as fit a short announcement. Returns their number.
std::size_t take_upload_batch(std::span<const scanned_file> files, std::vector<local_piece>& pieces) {
  std::size_t count = 0;
  for (const scanned_file& tree : files) {
    const std::size_t before = pieces.size();
    for (const v1::TreeEntry& entry : tree.listing.entries()) {
      for (int i = 0; i < entry.pieces_size(); ++i) pieces.push_back({&tree, &entry, i});
    }
    if (count != 0 && pieces.size() > std::size_t{wanted_pieces_max}) {
      pieces.resize(before);
      break;
    }
    ++count;
  }
  return count;
}

result<void> add_trees(transfer& through, std::span<const scanned_file> files) {
  while (!files.empty()) {
    std::vector<std::future<result<v1::AddTreeResponse>>> answers;
    for (std::size_t bytes = 0; !files.empty() && bytes < window_bytes_max && answers.size() < window_pieces_max;
         files = files.subspan(1)) {
      v1::AddTreeRequest add;
      *add.mutable_entries() = files.front().listing.entries();
      bytes += add.ByteSizeLong();
      answers.push_back(through.send(std::move(add)));
    }
    for (auto& answer : answers) {
      if (const auto added = through.await(std::move(answer)); !added) return added.failure();
    }
  }
  return {};
}

}  // namespace

result<void> file_client::put_all(std::span<const scanned_file> files, const transfer_options& options) const {
  std::uint64_t total = 0;
  for (const scanned_file& tree : files) total += tree.reference.bytes();
  transfer through{*channel_, options};
  auto renewed_at = std::chrono::steady_clock::now();
  std::uint64_t done = 0;
  for (std::size_t first = 0; first < files.size();) {
    std::vector<local_piece> pieces;
    const std::size_t count = take_upload_batch(files.subspan(first), pieces);
    const bool renews = std::chrono::steady_clock::now() - renewed_at > tree_renewal_interval;
    auto stored = through.keep_trying([&]() -> result<void> {
      if (auto sent = upload_pass{through, pieces, done, total}.run(); !sent) return sent;
      return add_trees(through, renews ? files.first(first + count) : files.subspan(first, count));
    });
    if (!stored) return stored;
    if (renews) renewed_at = std::chrono::steady_clock::now();
    for (const local_piece& piece : pieces) done += piece.bytes();
    first += count;
  }
  return {};
}

result<v1::FileRef> file_client::put(const std::filesystem::path& path, const transfer_options& options) const {
  const auto tree = scan(path, options);
  if (!tree) return tree.failure();
  if (auto stored = put_all({&*tree, 1}, options); !stored) return stored.failure();
  return tree->reference;
}

result<v1::FileRef> file_client::put_paths(const std::filesystem::path& root, const std::vector<std::string>& paths,
                                           const transfer_options& options) const {
  scanned_file all{root, {}, {}};
  for (const std::string& path : paths) {
    auto one = scan(root / path, options);
    if (!one) return one.failure();
    if (one->listing.entries().empty()) one->listing.add_entries()->set_kind(v1::TreeEntry::FOLDER);
    for (v1::TreeEntry& entry : *one->listing.mutable_entries()) {
      entry.set_path(entry.path().empty() ? path : path + "/" + entry.path());
      all.listing.add_entries()->Swap(&entry);
    }
    if (all.listing.entries_size() > tree_paths_max) break;  // refused below
  }
  if (auto normal = normalize_listing(all.listing); !normal)
    return error{normal.failure().code, normal.failure().message, "path"};
  all.reference = reference_to(all.listing);
  const auto done = put_all({&all, 1}, options);
  return done ? result<v1::FileRef>{all.reference} : done.failure();
}

}  // namespace hive
