#pragma once

#include <chrono>
#include <thread>

#include <csignal>

namespace hive::apps {

/// Blocks the signals that the node waits for, for this thread and all that it starts.
sigset_t block_signals();

/// From now on the next signal ends the process at once: everything acknowledged is on disk.
void let_signals_kill(const sigset_t& signals);

/// Ends the process after `time`, with a message, if it has not ended by then: a thread that waits for a disk cannot be
/// ended otherwise. What was acknowledged is on disk.
void end_within(std::chrono::milliseconds time);
/// What that message names as the part that was being stopped. `part` is a literal.
void note_stopping(const char* part);

/// Ends the process with status 0 at `deadline`, unless it is destroyed first. Start it once the node writes nothing
/// more. A thread that is still busy then works for a client that has gone: it may parse a large plan, or wait for a
/// file store that hangs, and cannot be interrupted.
class exit_timer {
 public:
  explicit exit_timer(std::chrono::steady_clock::time_point deadline);

 private:
  std::jthread thread_;
};

/// While the node starts, SIGTERM and SIGINT end the process at once, however long the storage takes to open and
/// whether its disk answers or not: nothing was acknowledged yet, and a storage that is half made is made anew. A
/// signal that comes after the watch is left to who waits for it.
class startup_watch {
 public:
  /// `signals` are blocked.
  explicit startup_watch(const sigset_t& signals);
  ~startup_watch();
  startup_watch(const startup_watch&) = delete;
  startup_watch& operator=(const startup_watch&) = delete;

 private:
  void watch() const;

  int signals_ = -1;
  int over_ = -1;
  std::thread thread_;
};

}  // namespace hive::apps
