#include "apps/executor/resources/lingering_processes.hpp"

#include <poll.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <utility>

namespace hive::executor {
namespace {

/// Such as "gpus=0".
std::vector<std::string> items_of_grant(const v1::ResourceGrant& grant) {
  std::vector<std::string> items;
  for (const v1::ResourceShare& share : grant.shares()) {
    for (const std::string& item : share.items()) items.push_back(share.name() + "=" + item);
  }
  return items;
}

}  // namespace

void lingering_processes::add(pid_t pid, const v1::ResourceGrant& grant) {
  process added{pid, unique_fd{static_cast<int>(::syscall(SYS_pidfd_open, pid, 0))}, items_of_grant(grant)};
  if (!added.handle.is_open() || added.items.empty()) return;
  const std::lock_guard lock(mutex_);
  processes_.push_back(std::move(added));
}

std::optional<std::string> lingering_processes::find_conflict(const v1::ResourceGrant& grant) {
  const std::lock_guard lock(mutex_);
  std::erase_if(processes_, [](const process& one) {
    pollfd exited{one.handle.get(), POLLIN, 0};
    return ::poll(&exited, 1, 0) > 0;
  });
  for (const process& one : processes_) {
    const auto shared = std::ranges::find_first_of(one.items, items_of_grant(grant));
    if (shared != one.items.end())
      return "process " + std::to_string(one.pid) + " of an earlier task cannot be ended, and still uses " + *shared;
  }
  return std::nullopt;
}

}  // namespace hive::executor
