// Only for server.cpp and a test, because Boost's templates take long to compile.
#pragma once

#include <boost/asio/io_context.hpp>
#include <boost/asio/posix/stream_descriptor.hpp>
#include <boost/asio/post.hpp>
#include <cstddef>
#include <functional>
#include <mutex>
#include <utility>
#include <vector>

#include <sys/eventfd.h>

#ifndef BOOST_ASIO_HAS_EPOLL
#error "job_queue needs Asio's epoll backend"
#endif

namespace hive::http {

/// Jobs for the thread of an io_context, in order. Asio's own post() polls the sockets between a job and the next one
/// that it posts, and wakes the thread while holding a mutex that the thread then waits for.
class job_queue {
 public:
  explicit job_queue(boost::asio::io_context& io) : io_(io), wake_up_(io, ::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) {}

  /// Thread-safe.
  void post(std::function<void()> job) {
    std::unique_lock lock(mutex_);
    waiting_.push_back(std::move(job));
    const bool was_idle = std::exchange(is_idle_, false);
    lock.unlock();
    if (was_idle && !io_.get_executor().running_in_this_thread()) ::eventfd_write(wake_up_.native_handle(), 1);
  }

  /// Runs the waiting jobs and those that they post, and returns their number. Call it before each run_one().
  std::size_t run() {
    std::size_t count = 0;
    for (int round = 1; !is_yielding_ && take_waiting(); ++round) {
      for (auto& job : running_) std::exchange(job, nullptr)();
      count += running_.size();
      running_.clear();
      if (round == rounds_max) yield_to_sockets();
    }
    return count;
  }

 private:
  /// More than the chain of jobs from the node's response to the written answer.
  static constexpr int rounds_max = 6;

  bool take_waiting() {
    const std::lock_guard lock(mutex_);
    running_.swap(waiting_);
    is_idle_ = running_.empty();
    return !is_idle_;
  }

  void yield_to_sockets() {
    is_yielding_ = true;
    boost::asio::post(io_, [this] { is_yielding_ = false; });
  }

  boost::asio::io_context& io_;
  /// Never read or awaited. Each write makes run_one() return once, by two undocumented behaviours of Boost 1.74:
  /// - epoll_reactor::register_descriptor() adds a descriptor with EPOLLIN | EPOLLET as soon as it is assigned.
  /// - scheduler::do_run_one() counts a descriptor's event as a handler, even if no operation waits for it.
  /// tests/wire/http/job_queue_test.cpp fails if either changes.
  boost::asio::posix::stream_descriptor wake_up_;
  std::mutex mutex_;  // for waiting_ and is_idle_
  std::vector<std::function<void()>> waiting_;
  bool is_idle_ = false;  // the thread has found no job, and may sleep
  std::vector<std::function<void()>> running_;
  bool is_yielding_ = false;
};

}  // namespace hive::http
