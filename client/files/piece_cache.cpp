#include "client/files/piece_cache.hpp"

#include <sys/stat.h>

#include "base/file_tree.hpp"
#include "client/files/transfer.hpp"

namespace hive {

std::optional<std::string> piece_cache::find(const std::string& hash) {
  std::unique_lock lock(mutex_);
  const auto known = by_hash_.find(hash);
  if (known == by_hash_.end()) return std::nullopt;
  by_use_.splice(by_use_.end(), by_use_, known->second);
  const std::size_t bytes = known->second->bytes;
  lock.unlock();
  auto data = read_part(folder_ / hash, 0, bytes);
  if (data && sha256_hex(*data) == hash) return *std::move(data);
  lock.lock();
  forget(hash);
  return std::nullopt;
}

void piece_cache::keep(const std::string& hash, std::string_view bytes) {
  ::mkdir(folder_.c_str(), 0700);
  const bool is_written = write_part(folder_ / hash, 0, bytes).has_value();
  const std::lock_guard lock(mutex_);
  if (!is_written) return forget(hash);
  if (by_hash_.contains(hash)) return;
  by_hash_.emplace(hash, by_use_.insert(by_use_.end(), {hash, bytes.size()}));
  bytes_ += bytes.size();
  while (bytes_ > bytes_max_) forget(std::string{by_use_.front().hash});
}

void piece_cache::forget(const std::string& hash) {
  ::unlink((folder_ / hash).c_str());
  const auto known = by_hash_.find(hash);
  if (known == by_hash_.end()) return;
  bytes_ -= known->second->bytes;
  by_use_.erase(known->second);
  by_hash_.erase(known);
}

}  // namespace hive
