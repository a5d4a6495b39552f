#pragma once

#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <utility>

#include <google/protobuf/message.h>

#include "base/job_pool.hpp"
#include "wire/http/exchange.hpp"

namespace hive::gateway {

/// Threads that parse large request bodies and write large responses, which would hold up every connection on the HTTP
/// thread. Responses stay in order, because the server reads a connection's next request only after it has answered
/// the current one. Thread-safe.
class json_pool {
 public:
  /// Up to this size, a body or a response takes a few milliseconds at most.
  static constexpr std::size_t small_bytes_max = 64UL << 10U;
  /// Jobs up to this size have threads and a queue of their own, so that they never wait for one that takes seconds.
  static constexpr std::size_t medium_bytes_max = 1UL << 20U;
  /// The bytes of the jobs that wait or run, in each queue.
  static constexpr std::size_t medium_queue_bytes_max = 64UL << 20U;
  static constexpr std::size_t large_queue_bytes_max = 256UL << 20U;

  /// What happens to a job whose queue is full.
  enum class when_full : std::uint8_t {
    refuse,   // the client gets resource_exhausted, and may repeat its request
    run_here  // the request has taken effect, so the client must get its response
  };

  /// The size to pass to run() for a response. Its encoded size would miss the cost of many small messages.
  [[nodiscard]] static std::size_t size_of(const google::protobuf::Message& response);

  /// Runs `job`, which answers `exchange`: at once if `bytes` is small, or else on another thread. If it throws there,
  /// the client gets status 500.
  template <class Job>
  void run(std::size_t bytes, const http::exchange_ptr& exchange, when_full policy, Job job) {
    if (bytes <= small_bytes_max) return job();
    offload(bytes, exchange, policy, [kept = std::make_shared<Job>(std::move(job))] { (*kept)(); });
  }

  /// Runs a job that belongs to no request, with the large ones. It runs at once if their queue is full, and must not
  /// throw.
  void run_detached(const std::function<void()>& job) {
    offload(medium_bytes_max + 1, nullptr, when_full::run_here, job);
  }

  /// Drops the waiting jobs and all later ones. False if a job is still running after `patience`.
  bool close(std::chrono::milliseconds patience);
  /// Closes the pool and waits for its threads. Call it before the last reference goes, because a job may hold that.
  void join();

 private:
  static constexpr std::size_t threads_per_queue = 2;
  static constexpr int niceness = 0;  // a client is waiting

  void offload(std::size_t bytes, const http::exchange_ptr& exchange, when_full policy,
               const std::function<void()>& job);
  void run_unless_closed(const http::exchange_ptr& exchange, const std::function<void()>& job);

  std::mutex mutex_;
  std::condition_variable job_ended_;
  std::size_t running_ = 0;
  bool is_closed_ = false;
  std::unique_ptr<job_pool> medium_ = std::make_unique<job_pool>(threads_per_queue, medium_queue_bytes_max, niceness);
  std::unique_ptr<job_pool> large_ = std::make_unique<job_pool>(threads_per_queue, large_queue_bytes_max, niceness);
};
using json_pool_ptr = std::shared_ptr<json_pool>;

}  // namespace hive::gateway
