#include "apps/executor/guardian/spawn.hpp"

#include <fcntl.h>
#include <sched.h>
#include <spawn.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstdlib>

#include "base/file_io.hpp"

namespace hive::executor {
namespace {

constexpr int first_free_fd = 3;

/// posix_spawn's actions and attributes, destroyed at the end.
class spawn_settings {
 public:
  spawn_settings() {
    ::posix_spawn_file_actions_init(&actions_);
    ::posix_spawnattr_init(&attributes_);
  }
  spawn_settings(const spawn_settings&) = delete;
  spawn_settings& operator=(const spawn_settings&) = delete;
  ~spawn_settings() {
    ::posix_spawn_file_actions_destroy(&actions_);
    ::posix_spawnattr_destroy(&attributes_);
  }

  /// 0 or the error of the first call that failed.
  int set(const spawn_order& order) {
    sigset_t none;
    ::sigemptyset(&none);
    constexpr short flags = POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETPGROUP;
    const std::array<int, 7> codes = {::posix_spawn_file_actions_adddup2(&actions_, order.files[0], STDIN_FILENO),
                                      ::posix_spawn_file_actions_adddup2(&actions_, order.files[1], STDOUT_FILENO),
                                      ::posix_spawn_file_actions_adddup2(&actions_, order.files[2], STDERR_FILENO),
                                      ::posix_spawn_file_actions_addclosefrom_np(&actions_, first_free_fd),
                                      ::posix_spawnattr_setsigmask(&attributes_, &none),
                                      ::posix_spawnattr_setpgroup(&attributes_, 0),
                                      ::posix_spawnattr_setflags(&attributes_, flags)};
    const auto* const failed = std::find_if(codes.begin(), codes.end(), [](int code) { return code != 0; });
    if (failed != codes.end()) return *failed;
    return *order.folder == '\0' ? 0 : ::posix_spawn_file_actions_addchdir_np(&actions_, order.folder);
  }

  [[nodiscard]] const posix_spawn_file_actions_t* actions() const { return &actions_; }
  [[nodiscard]] const posix_spawnattr_t* attributes() const { return &attributes_; }

 private:
  posix_spawn_file_actions_t actions_{};
  posix_spawnattr_t attributes_{};
};

/// A pool may name cores that the machine lacks. The process then stays unpinned.
void pin_to_cores(const char* cores) {
  std::array<cpu_set_t, 4> mask{};  // as many cores as a pool can have
  for (char* end = nullptr; *cores != '\0'; cores = *end == '\0' ? end : end + 1) {
    const std::size_t core = std::strtoul(cores, &end, 10);
    CPU_SET_S(core, sizeof mask, mask.data());
  }
  ::sched_setaffinity(0, sizeof mask, mask.data());
}

/// In the child of a fork. Returns only if it fails, with errno set. `failure_fd` is moved out of the way.
void become_confined(const spawn_order& order, int& failure_fd) {
  if (::setpgid(0, 0) != 0) return;
  for (std::size_t i = 0; i < order.files.size(); ++i) {
    if (::dup2(order.files[i], static_cast<int>(i)) < 0) return;
  }
  if (failure_fd != first_free_fd && ::dup3(failure_fd, first_free_fd, O_CLOEXEC) < 0) return;
  failure_fd = first_free_fd;
  ::closefrom(first_free_fd + 1);
  if (*order.cores != '\0') pin_to_cores(order.cores);
  if (*order.join_file != '\0') {
    const unique_fd members{::open(order.join_file, O_WRONLY | O_CREAT | O_CLOEXEC, S_IRUSR | S_IWUSR)};
    if (!members.is_open() || ::write(members.get(), "0", 1) != 1) {
      errno = EAGAIN;  // the worker's fault, not the program's
      return;
    }
  }
  if (*order.folder != '\0' && ::chdir(order.folder) != 0) return;
  ::setrlimit(RLIMIT_NOFILE, &order.files_limit);
  sigset_t none;
  ::sigemptyset(&none);
  ::sigprocmask(SIG_SETMASK, &none, nullptr);
  ::execve(order.program, order.arguments, order.environment);
}

/// posix_spawn can neither pin a process nor place it in a control group before it runs.
int spawn_confined(const spawn_order& order, pid_t& pid) {
  std::array<int, 2> ends{};
  if (::pipe2(ends.data(), O_CLOEXEC) != 0) return errno;
  const unique_fd reading{ends[0]};
  unique_fd writing{ends[1]};
  pid = ::fork();
  if (pid < 0) return errno;
  int code = 0;
  if (pid == 0) {
    become_confined(order, ends[1]);
    code = errno;
    [[maybe_unused]] const ssize_t written = ::write(ends[1], &code, sizeof code);
    ::_exit(EXIT_FAILURE);
  }
  writing.reset();
  if (::read(reading.get(), &code, sizeof code) != sizeof code) return 0;  // exec has closed the pipe
  ::waitpid(pid, nullptr, 0);
  return code;
}

}  // namespace

int spawn(const spawn_order& order, pid_t& pid) {
  if (*order.cores != '\0' || *order.join_file != '\0') return spawn_confined(order, pid);
  spawn_settings settings;
  if (const int refused = settings.set(order); refused != 0) return refused;
  rlimit own{};
  ::getrlimit(RLIMIT_NOFILE, &own);
  ::setrlimit(RLIMIT_NOFILE, &order.files_limit);
  const int code =
      ::posix_spawn(&pid, order.program, settings.actions(), settings.attributes(), order.arguments, order.environment);
  ::setrlimit(RLIMIT_NOFILE, &own);
  return code;
}

}  // namespace hive::executor
