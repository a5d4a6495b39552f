#pragma once

#include <algorithm>
#include <cstddef>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/sha256.hpp"

namespace hive::apps {

/// Texts that change when an external input does. An empty one cannot show a change.
struct input_state {
  std::string metadata;
  std::string content;  // only on request
  /// For a folder: its `metadata` without its newest path, without the two newest, and so on, in reverse order.
  std::vector<std::string> before_additions = {};
  /// A hash of all names in a folder. `metadata` leaves out empty subfolders and broken links.
  std::string names = {};
  /// For the log: why the texts are empty, or why `metadata` may miss a change, and what to do about it.
  std::string why_unknown = {};
  /// Like `metadata`, but without what can differ while the data stays the same, such as a resolved path. It is a
  /// SHA-256 digest as bytes, or the exclusive or of several. Its first four bytes are the input's data stamp.
  std::string data = {};
  /// For a folder or a prefix: its `data` without its newest file, without the two newest, and so on, in any order.
  std::vector<std::string> data_before_additions = {};
  /// Replaces `metadata` in the fingerprint, and covers the change times too. If it is empty, `metadata` counts.
  std::string guarded = {};
  /// Only for a listed folder: what follows its path in the paths of its files, such as "/a/b".
  std::vector<std::string> files = {};
  /// Only for a listed folder: its links without a target, such as "a/b".
  std::vector<std::string> broken_links = {};
  /// For messages about a folder: the file that was changed last, such as "a/b".
  std::string newest_file = {};
  /// A hash of the names of the executable files.
  std::string executables = {};
  /// What a file's sidecars add to its fingerprint, and to its stamp.
  std::string sidecars = {};
  std::string sidecar_metadata = {};
  /// For the path and each sidecar: `guarded` with the names and inodes. Only comparable on one machine.
  std::map<std::string, std::string> versions = {};

  /// The text behind a fingerprint. The content counts whenever it was read.
  [[nodiscard]] const std::string& fingerprinted_text() const {
    if (!content.empty()) return content;
    return guarded.empty() ? metadata : guarded;
  }
};

/// Adds a digest to a sum of the same length. It is an exclusive or, so the order does not count.
inline void mix_digest(std::string& sum, std::string_view digest) {
  for (std::size_t i = 0; i < digest.size(); ++i) sum[i] = static_cast<char>(sum[i] ^ digest[i]);
}

/// Hashes any number of bytes. The result does not depend on how they are split between calls.
class running_hash {
 public:
  void add(std::string_view bytes) {
    while (!bytes.empty()) {
      const std::size_t count = std::min(bytes.size(), block_bytes - block_.size());
      block_.append(bytes.substr(0, count));
      bytes.remove_prefix(count);
      if (block_.size() == block_bytes) block_ = sha256_bytes(block_);
    }
  }
  [[nodiscard]] std::string finish() const { return sha256_bytes(block_); }

 private:
  static constexpr std::size_t block_bytes = 64UL << 10U;
  std::string block_ = sha256_bytes({});  // begins with the hash of the block before it
};

}  // namespace hive::apps
