#include "actors/files/shared_check.hpp"

#include <algorithm>

namespace hive {

result<void> shared_check::run(const action& write, const action& check) {
  using clock = std::chrono::steady_clock;
  const auto began_at = clock::now();
  std::unique_lock lock(mutex_);
  ++writing_;
  lock.unlock();
  const auto end_write = [&] {
    lock.lock();
    --writing_;
    write_ended_.notify_all();
    return ++written_;
  };
  result<void> written;
  try {
    written = write();
  } catch (...) {
    end_write();
    throw;
  }
  const std::uint64_t number = end_write();
  lock.unlock();
  if (!written) return written;

  const auto deadline = clock::now() + std::min<clock::duration>(clock::now() - began_at, patience_);
  const std::lock_guard checking(check_mutex_);
  if (checked_ >= number) return last_result_;
  lock.lock();
  write_ended_.wait_until(lock, deadline, [this] { return writing_ == 0; });
  const std::uint64_t covered = written_;
  lock.unlock();
  last_result_ = check();
  checked_ = covered;
  return last_result_;
}

}  // namespace hive
