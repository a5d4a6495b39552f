#include "apps/executor/guardian/leftovers.hpp"

#include <fcntl.h>
#include <poll.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <charconv>
#include <chrono>
#include <csignal>
#include <filesystem>

#include "base/file_io.hpp"

namespace hive::executor {
namespace {

namespace fs = std::filesystem;

constexpr int pause_ms = 5;
constexpr int passes_max = 100;  // each ends at least one process

void add_children_of(const char* list, std::vector<pid_t>& children) {
  const std::string text = read_whole_file(list);
  const char* at = text.data();
  const char* const end = at + text.size();
  while (at < end) {
    pid_t pid = 0;
    const auto read = std::from_chars(at, end, pid);
    if (read.ec == std::errc{}) children.push_back(pid);
    at = std::max(read.ptr, at) + 1;
  }
}

pid_t number_of(const std::string& name) {
  const bool is_number = !name.empty() && name.size() < 10 && name.find_first_not_of("0123456789") == std::string::npos;
  return is_number ? static_cast<pid_t>(std::stol(name)) : 0;
}

/// True if a process was found and told to end.
bool end_one_pass(const std::string& variable_prefix) {
  bool has_ended = false;
  std::error_code failure;
  for (auto entry = fs::directory_iterator{"/proc", failure}; !failure && entry != fs::directory_iterator{};
       entry.increment(failure)) {
    const pid_t pid = number_of(entry->path().filename().string());
    if (pid == 0 || pid == ::getpid()) continue;
    // Opened before it is looked at: its number cannot become another's in between.
    const unique_fd process{static_cast<int>(::syscall(SYS_pidfd_open, pid, 0))};
    if (!process.is_open() || environment_of(pid).find('\0' + variable_prefix) == std::string::npos) continue;
    has_ended |= ::syscall(SYS_pidfd_send_signal, process.get(), SIGKILL, nullptr, 0) == 0;
  }
  return has_ended;
}

}  // namespace

std::vector<pid_t> children_of_this_thread() {
  std::vector<pid_t> children;
  add_children_of("/proc/thread-self/children", children);
  return children;
}

std::vector<pid_t> own_children() {
  std::vector<pid_t> children;
  std::error_code failure;
  for (auto thread = fs::directory_iterator{"/proc/self/task", failure}; !failure && thread != fs::directory_iterator{};
       thread.increment(failure)) {
    add_children_of((thread->path() / "children").c_str(), children);
  }
  return children;
}

std::string environment_of(pid_t pid) { return '\0' + read_whole_file("/proc/" + std::to_string(pid) + "/environ"); }

bool has_variable(const std::string& environment, const std::string& variable) {
  return environment.find('\0' + variable + '\0') != std::string::npos;
}

bool is_daemon(pid_t pid) {
  const auto is_discarded = [pid](const char* fd) {
    std::error_code hidden;
    return fs::read_symlink("/proc/" + std::to_string(pid) + "/fd/" + fd, hidden) == "/dev/null" || hidden;
  };
  return ::getsid(pid) != ::getsid(0) && is_discarded("1") && is_discarded("2");
}

void end_children(int patience_ms) {
  const auto give_up_at = std::chrono::steady_clock::now() + std::chrono::milliseconds{patience_ms};
  while (true) {
    while (::waitpid(-1, nullptr, WNOHANG) > 0) {
    }
    const auto children = own_children();
    for (const pid_t pid : children) ::kill(pid, SIGKILL);
    if (children.empty() || std::chrono::steady_clock::now() >= give_up_at) return;
    ::poll(nullptr, 0, pause_ms);
  }
}

void end_processes_with(const std::string& variable_prefix) {
  // What a process started before it was killed is found by the next pass.
  for (int pass = 0; pass < passes_max && end_one_pass(variable_prefix); ++pass) ::poll(nullptr, 0, pause_ms);
}

}  // namespace hive::executor
