#include "client/network/forks.hpp"

#include <pthread.h>

#include <atomic>
#include <cstdio>
#include <cstdlib>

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

void refuse_forked_child() {
  if (is_forked_child()) throw call_error(forked_child_error());
}

void end_forked_child() {
  if (!is_forked_child()) return;
  std::fputs("hive: a process that a handler forked has left that handler; it must call _exit or exec\n", stderr);
  std::_Exit(1);
}

}  // namespace hive
