#include "client/network/threads.hpp"

#include <initializer_list>

namespace hive {
namespace {

/// The signals that were not blocked on the thread of the first call.
const sigset_t& unblocked_at_first_use() {
  static const sigset_t unblocked = [] {
    sigset_t blocked;
    ::pthread_sigmask(SIG_BLOCK, nullptr, &blocked);
    sigset_t others;
    ::sigfillset(&others);
    for (int number = 1; number < NSIG; ++number) {
      if (::sigismember(&blocked, number) == 1) ::sigdelset(&others, number);
    }
    return others;
  }();
  return unblocked;
}

}  // namespace

blocked_signals::blocked_signals() {
  unblocked_at_first_use();  // before the mask changes
  sigset_t blocked;
  ::sigfillset(&blocked);
  for (const int number : {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP, SIGSYS, SIGPROF}) ::sigdelset(&blocked, number);
  ::pthread_sigmask(SIG_BLOCK, &blocked, &before_);
}

blocked_signals::~blocked_signals() { ::pthread_sigmask(SIG_SETMASK, &before_, nullptr); }

program_signals::program_signals() { ::pthread_sigmask(SIG_UNBLOCK, &unblocked_at_first_use(), &before_); }

program_signals::~program_signals() { ::pthread_sigmask(SIG_SETMASK, &before_, nullptr); }

}  // namespace hive
