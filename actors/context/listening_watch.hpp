#pragma once

#include <atomic>
#include <cstddef>
#include <functional>
#include <memory>
#include <mutex>
#include <utility>
#include <vector>

namespace hive {

/// Tells whether the threads that read from connections get their turns. While one does not, a worker's heartbeat may
/// be waiting unread in a socket. Thread-safe.
class listening_watch {
 public:
  /// Queues a job for one such thread, and does not block.
  using job_queue = std::function<void(std::function<void()>)>;

  /// Call when the node begins to accept connections.
  void open(std::vector<job_queue> threads) {
    const std::lock_guard lock(mutex_);
    threads_ = std::move(threads);
  }
  /// Call before it stops accepting them. No job is queued after this returns.
  void close() { open({}); }

  /// If every thread has answered the previous probe, sends the next one and returns true. False while closed.
  [[nodiscard]] bool probe_again() {
    const std::lock_guard lock(mutex_);
    if (threads_.empty() || *unanswered_ != 0) return false;
    *unanswered_ = threads_.size();
    for (const job_queue& queue : threads_) queue([unanswered = unanswered_] { --*unanswered; });
    return true;
  }

 private:
  std::mutex mutex_;
  std::vector<job_queue> threads_;
  const std::shared_ptr<std::atomic<std::size_t>> unanswered_ = std::make_shared<std::atomic<std::size_t>>(0);
};

}  // namespace hive
