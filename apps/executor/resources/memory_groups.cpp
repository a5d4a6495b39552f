#include "apps/executor/resources/memory_groups.hpp"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstring>
#include <sstream>
#include <vector>

#include "apps/executor/resources/system_files.hpp"
#include "base/file_io.hpp"
#include "base/resources.hpp"

namespace hive::executor {
namespace {

namespace fs = std::filesystem;

constexpr mode_t group_mode = 0755;
constexpr std::string_view group_prefix = "hive-";
constexpr std::chrono::seconds emptying_patience{10};
constexpr useconds_t emptying_pause_us = 5'000;
constexpr int moves_max = 10;

error group_failure(const std::string& action, const fs::path& path) {
  const int code = errno;
  return {errc::unavailable, "cannot " + action + " " + path.string() + ": " + std::strerror(code), {}};
}

result<void> write_group_file(const fs::path& path, const std::string& text) {
  const unique_fd file{::open(path.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, S_IRUSR | S_IWUSR)};
  if (!file.is_open() || ::write(file.get(), text.data(), text.size()) < 0) return group_failure("write", path);
  return {};
}

bool is_version_1(const fs::path& group) { return ::access((group / "memory.limit_in_bytes").c_str(), F_OK) == 0; }

bool can_limit_memory(const fs::path& group) {
  return ::access(group.c_str(), W_OK) == 0 &&
         (is_version_1(group) || read_whole_file(group / "cgroup.controllers").find("memory") != std::string::npos);
}

/// A process of another PID namespace is listed as 0.
std::vector<pid_t> members_of(const fs::path& group) {
  std::vector<pid_t> pids;
  std::istringstream lines{read_whole_file(group / "cgroup.procs")};
  for (pid_t pid = 0; lines >> pid;) pids.push_back(pid);
  return pids;
}

/// In several rounds, because they may fork meanwhile.
void move_members(const fs::path& from, const fs::path& to) {
  for (int round = 0; round < moves_max; ++round) {
    for (const pid_t pid : members_of(from)) {
      if (pid > 0) static_cast<void>(write_group_file(to / "cgroup.procs", std::to_string(pid)));
    }
  }
}

void remove_group(const fs::path& group) {
  const auto give_up_at = std::chrono::steady_clock::now() + emptying_patience;
  while (::rmdir(group.c_str()) != 0 && errno == EBUSY && std::chrono::steady_clock::now() < give_up_at) {
    for (const pid_t pid : members_of(group)) {
      if (pid > 0) ::kill(pid, SIGKILL);
    }
    ::usleep(emptying_pause_us);
  }
}

/// A worker that was killed with its guardians leaves empty groups.
void remove_orphaned_groups(const fs::path& base) {
  for (const fs::path& group : sorted_entries(base)) {
    const std::string name = group.filename().string();
    const std::uint64_t owner = name.starts_with(group_prefix) ? leading_number(name.substr(group_prefix.size())) : 0;
    if (owner != 0 && ::access(("/proc/" + std::to_string(owner)).c_str(), F_OK) != 0) ::rmdir(group.c_str());
  }
}

}  // namespace

memory_group::~memory_group() { remove_group(path_); }

std::uint64_t memory_group::peak_bytes() const {
  return leading_number(read_whole_file(path_ / "memory.peak") + read_whole_file(path_ / "memory.max_usage_in_bytes"));
}

std::string memory_group::describe_kill() const {
  const std::string events = read_whole_file(path_ / "memory.events") + read_whole_file(path_ / "memory.oom_control");
  if (leading_number(find_system_value(events, "oom_kill ")) == 0) return {};
  return "out of memory: killed at its limit of " + describe_amount("memory", limit_bytes_ * whole_resource);
}

result<std::unique_ptr<memory_groups>> memory_groups::find(const std::string& setting) {
  if (setting == "none") return std::unique_ptr<memory_groups>{};
  if (setting != "auto") {
    if (!can_limit_memory(setting))
      return error{errc::invalid_argument, "'" + setting + "' is not a writable cgroup with the memory controller", {}};
    return std::make_unique<memory_groups>(fs::absolute(setting), /*is_own=*/false);
  }
  for (const fs::path& own : own_cgroups("/", "memory")) {
    if (::access(own.c_str(), F_OK) != 0) continue;  // a container's own group is mounted as the root
    if (members_of(own) != std::vector{::getpid()} || !can_limit_memory(own)) break;
    return std::make_unique<memory_groups>(own, /*is_own=*/true);
  }
  return std::unique_ptr<memory_groups>{};
}

memory_groups::memory_groups(fs::path base, bool is_own)
    : base_(std::move(base)), is_own_(is_own), prefix_(std::string{group_prefix} + std::to_string(::getpid()) + "-") {}

result<void> memory_groups::prepare() const {
  remove_orphaned_groups(base_);
  if (is_version_1(base_)) return {};
  if (is_own_) {  // in version 2, a group has either processes or limited subgroups
    const fs::path leaf = base_ / (prefix_ + "worker");
    if (::mkdir(leaf.c_str(), group_mode) != 0 && errno != EEXIST) return group_failure("create", leaf);
    move_members(base_, leaf);
  }
  return write_group_file(base_ / "cgroup.subtree_control", "+memory");
}

result<std::unique_ptr<memory_group>> memory_groups::create(std::uint64_t limit_bytes) {
  fs::path path;
  {
    const std::lock_guard lock{mutex_};
    if (const auto prepared = is_prepared_ ? result<void>{} : prepare(); !prepared) return prepared.failure();
    is_prepared_ = true;
    path = base_ / (prefix_ + std::to_string(++count_));
  }
  if (::mkdir(path.c_str(), group_mode) != 0) return group_failure("create", path);
  auto group = std::make_unique<memory_group>(path, limit_bytes);
  const std::string bytes = std::to_string(limit_bytes);
  const bool is_old = is_version_1(base_);
  if (const auto set = write_group_file(path / (is_old ? "memory.limit_in_bytes" : "memory.max"), bytes); !set)
    return set.failure();
  // The kernel may lack swap accounting.
  static_cast<void>(is_old ? write_group_file(path / "memory.memsw.limit_in_bytes", bytes)
                           : write_group_file(path / "memory.swap.max", "0"));
  if (!is_old) static_cast<void>(write_group_file(path / "memory.oom.group", "1"));
  return group;
}

void memory_groups::remove_all() const {
  const fs::path leaf = base_ / (prefix_ + "worker");
  for (const fs::path& group : sorted_entries(base_)) {
    if (group != leaf && group.filename().string().starts_with(prefix_)) remove_group(group);
  }
  if (::access(leaf.c_str(), F_OK) != 0 || !write_group_file(base_ / "cgroup.subtree_control", "-memory")) return;
  move_members(leaf, base_);
  ::rmdir(leaf.c_str());
}

}  // namespace hive::executor
