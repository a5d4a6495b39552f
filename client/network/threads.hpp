#pragma once

#include <csignal>
#include <thread>
#include <utility>

/// Keeps the program's signals away from the library's threads. The kernel gives a signal to any thread that does not
/// block it, so a program that waits with sigwait or signalfd would otherwise be killed through one of ours.
namespace hive {

/// Blocks signals on this thread while it lives. Threads that start meanwhile inherit the block, from their first
/// instruction on. Faults such as SIGSEGV are left alone, so that crash handlers run, and so is a profiler's SIGPROF.
class blocked_signals {
 public:
  blocked_signals();
  ~blocked_signals();
  blocked_signals(const blocked_signals&) = delete;
  blocked_signals& operator=(const blocked_signals&) = delete;

 private:
  sigset_t before_{};
};

/// Unblocks, while it lives, the signals that the program had not blocked when it first used the library. Put one
/// around a handler: a process that it starts inherits the mask, and could otherwise not be stopped with SIGTERM.
class program_signals {
 public:
  program_signals();
  ~program_signals();
  program_signals(const program_signals&) = delete;
  program_signals& operator=(const program_signals&) = delete;

 private:
  sigset_t before_{};
};

/// Starts a thread of the library. Throws std::system_error, as std::thread does.
template <class Body>
std::thread start_thread(Body&& body) {
  const blocked_signals inherited;
  return std::thread(std::forward<Body>(body));
}

}  // namespace hive
