#include "http_api/requests/json_pool.hpp"

#include <algorithm>
#include <system_error>

#include "http_api/requests/problem.hpp"

namespace hive::gateway {

std::size_t json_pool::size_of(const google::protobuf::Message& response) {
  // Measuring the memory takes time of its own, which only pays between these encoded sizes.
  constexpr std::size_t surely_small_bytes = 2UL << 10U;
  constexpr std::size_t surely_large_bytes = 256UL << 10U;
  const std::size_t bytes = response.ByteSizeLong();
  if (bytes <= surely_small_bytes) return bytes;
  return bytes >= surely_large_bytes ? std::max(bytes, medium_bytes_max + 1) : response.SpaceUsedLong();
}

void json_pool::offload(std::size_t bytes, const http::exchange_ptr& exchange, when_full policy,
                        const std::function<void()>& job) {
  try {
    const std::lock_guard lock(mutex_);
    if (is_closed_) return;
    job_pool& pool = bytes <= medium_bytes_max ? *medium_ : *large_;
    // A job that is larger than the whole queue must still get its turn, and leave room for others.
    const std::size_t weight = std::min(bytes, large_queue_bytes_max / 2);
    if (pool.add(weight, [this, exchange, job] { run_unless_closed(exchange, job); })) return;
  } catch (const std::system_error&) {  // NOLINT(bugprone-empty-catch): without a thread, the queue counts as full
  }
  if (policy == when_full::run_here) return job();
  exchange->answer(problem_answer({errc::resource_exhausted, "too many large requests and responses are waiting", {}}));
}

void json_pool::run_unless_closed(const http::exchange_ptr& exchange, const std::function<void()>& job) {
  {
    const std::lock_guard lock(mutex_);
    if (is_closed_) return;
    ++running_;
  }
  if (exchange) {
    http::serve([&job](const http::request&, const http::exchange_ptr&) { job(); }, {}, exchange);
  } else {
    job();
  }
  const std::lock_guard lock(mutex_);
  --running_;
  job_ended_.notify_all();
}

bool json_pool::close(std::chrono::milliseconds patience) {
  std::unique_lock lock(mutex_);
  is_closed_ = true;
  return job_ended_.wait_for(lock, patience, [this] { return running_ == 0; });
}

void json_pool::join() {
  close({});
  medium_.reset();
  large_.reset();
}

}  // namespace hive::gateway
