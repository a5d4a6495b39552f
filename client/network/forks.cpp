#include "client/network/forks.hpp"

#include <pthread.h>

#include <atomic>

namespace hive {
namespace {

std::atomic<bool> was_forked{false};

}  // namespace

void watch_forks() {
  [[maybe_unused]] static const int registered = ::pthread_atfork(nullptr, nullptr, [] { was_forked = true; });
}

bool is_forked_child() { return was_forked.load(std::memory_order_relaxed); }

error forked_child_error() {
  return {errc::failed_precondition,
          "hive cannot be used in this process, because it was forked after its parent had started to use hive. Fork "
          "before the first use, or call exec in the child.",
          {}};
}

}  // namespace hive
