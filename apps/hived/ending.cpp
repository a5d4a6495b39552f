#include "apps/hived/ending.hpp"

#include <array>
#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <cstdlib>
#include <mutex>
#include <stop_token>
#include <string_view>

#include <poll.h>
#include <sys/eventfd.h>
#include <sys/signalfd.h>
#include <sys/time.h>
#include <unistd.h>

#include "config/logging.hpp"

#include <spdlog/spdlog.h>

namespace hive::apps {
namespace {

/// The log may be on the disk that does not answer.
constexpr std::chrono::milliseconds log_patience{1'000};

/// As exit_status() has it, which a signal handler must not call.
constexpr int unavailable_exit_status = 16;

std::atomic<const char*> stopping_part{"the node"};

void end_now(int) {
  for (const std::string_view text : {"hived: shutdown timed out, possibly on a disk write, while stopping ",
                                      stopping_part.load(), ": exiting anyway\n"})
    static_cast<void>(!::write(STDERR_FILENO, text.data(), text.size()));
  ::_exit(unavailable_exit_status);
}

}  // namespace

sigset_t block_signals() {
  sigset_t signals;
  sigemptyset(&signals);
  sigaddset(&signals, SIGTERM);
  sigaddset(&signals, SIGINT);
  sigaddset(&signals, SIGHUP);
  pthread_sigmask(SIG_BLOCK, &signals, nullptr);
  std::signal(SIGPIPE, SIG_IGN);
  std::signal(SIGXFSZ, SIG_IGN);  // a write beyond the limit of file sizes fails, as on a full disk
  return signals;
}

void let_signals_kill(const sigset_t& signals) {
  std::signal(SIGTERM, SIG_DFL);
  std::signal(SIGINT, SIG_DFL);
  pthread_sigmask(SIG_UNBLOCK, &signals, nullptr);
}

void end_within(std::chrono::milliseconds time) {
  std::signal(SIGALRM, end_now);
  const auto us = std::chrono::duration_cast<std::chrono::microseconds>(time).count();
  const itimerval once{{0, 0}, {static_cast<time_t>(us / 1'000'000), static_cast<suseconds_t>(us % 1'000'000)}};
  ::setitimer(ITIMER_REAL, &once, nullptr);
}

void note_stopping(const char* part) { stopping_part = part; }

exit_timer::exit_timer(std::chrono::steady_clock::time_point deadline)
    : thread_([deadline](const std::stop_token& stop) {
        std::mutex mutex;
        std::unique_lock lock(mutex);
        std::condition_variable_any().wait_until(lock, stop, deadline, [] { return false; });
        if (stop.stop_requested()) return;
        config::logger("node")->warn(
            "exiting without waiting for abandoned requests part=\"{}\": every acknowledged change is on disk",
            stopping_part.load());
        std::_Exit(0);
      }) {}

startup_watch::startup_watch(const sigset_t& signals) {
  sigset_t ending = signals;
  sigdelset(&ending, SIGHUP);
  signals_ = ::signalfd(-1, &ending, SFD_CLOEXEC);
  over_ = ::eventfd(0, EFD_CLOEXEC);
  thread_ = std::thread([this] { watch(); });
}

startup_watch::~startup_watch() {
  const std::uint64_t one = 1;
  static_cast<void>(!::write(over_, &one, sizeof one));
  thread_.join();
  ::close(signals_);
  ::close(over_);
}

void startup_watch::watch() const {
  std::array<pollfd, 2> both{pollfd{signals_, POLLIN, 0}, pollfd{over_, POLLIN, 0}};
  do ::poll(both.data(), both.size(), -1);
  while (both[0].revents == 0 && both[1].revents == 0);
  if (both[0].revents == 0) return;
  signalfd_siginfo came{};
  static_cast<void>(!::read(signals_, &came, sizeof came));
  end_within(log_patience);
  config::logger("node")->info("stopping signal={}: the node was still starting", came.ssi_signo);
  std::_Exit(0);
}

}  // namespace hive::apps
