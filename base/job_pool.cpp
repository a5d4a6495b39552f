#include "base/job_pool.hpp"

#include <sys/resource.h>
#include <unistd.h>

#include <utility>

namespace hive {

job_pool::~job_pool() {
  {
    const std::lock_guard lock(mutex_);
    is_stopping_ = true;
  }
  changed_.notify_all();
  for (std::thread& thread : threads_) thread.join();
}

bool job_pool::add(std::size_t weight, std::function<void()> job) {
  {
    const std::lock_guard lock(mutex_);
    if (weight_ + weight > weight_max_) return false;
    if (unfinished_ >= threads_.size() && threads_.size() < threads_max_) threads_.emplace_back([this] { work(); });
    weight_ += weight;
    ++unfinished_;
    waiting_.push_back({weight, std::move(job)});
  }
  changed_.notify_one();
  return true;
}

void job_pool::work() {
  // On Linux this affects one thread.
  ::setpriority(PRIO_PROCESS, static_cast<id_t>(::gettid()), ::getpriority(PRIO_PROCESS, 0) + niceness_);
  std::unique_lock lock(mutex_);
  while (true) {
    changed_.wait(lock, [this] { return is_stopping_ || !waiting_.empty(); });
    if (waiting_.empty()) return;
    weighed_job next = std::move(waiting_.front());
    waiting_.pop_front();
    lock.unlock();
    std::exchange(next.run, {})();
    lock.lock();
    weight_ -= next.weight;
    --unfinished_;
  }
}

}  // namespace hive
