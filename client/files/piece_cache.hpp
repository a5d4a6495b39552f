#pragma once

#include <cstdint>
#include <filesystem>
#include <list>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>

namespace hive {

/// Pieces on the local disk; the least recently used go first. Nothing fails because of it: a piece that cannot be
/// written, or that has changed, is not there. Thread-safe.
class piece_cache {
 public:
  piece_cache(std::filesystem::path folder, std::uint64_t bytes_max)
      : folder_(std::move(folder)), bytes_max_(bytes_max) {}

  std::optional<std::string> find(const std::string& hash);
  void keep(const std::string& hash, std::string_view bytes);

 private:
  struct kept_piece {
    std::string hash;
    std::size_t bytes;
  };
  void forget(const std::string& hash);  // under the lock

  const std::filesystem::path folder_;
  const std::uint64_t bytes_max_;
  std::mutex mutex_;
  std::list<kept_piece> by_use_;  // the oldest first
  std::unordered_map<std::string, std::list<kept_piece>::iterator> by_hash_;
  std::uint64_t bytes_ = 0;
};

}  // namespace hive
