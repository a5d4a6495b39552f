#include "apps/hive-worker/worker_name.hpp"

#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <cstdlib>

#include "base/hex_text.hpp"
#include "base/random.hpp"

namespace hive::apps {
namespace {

/// PROC_PID_INIT_INO, the fixed inode number of the kernel's first PID namespace.
constexpr ino_t first_pid_namespace = 0xEFFFFFFC;
constexpr std::size_t name_suffix_digits = 6;

bool has_own_pid_namespace() {
  struct stat facts {};
  return ::stat("/proc/self/ns/pid", &facts) == 0 && facts.st_ino != first_pid_namespace;
}

}  // namespace

std::string default_worker_name() {
  if (const char* const given = std::getenv("HIVE_WORKER_NAME"); given != nullptr && *given != '\0') return given;
  std::array<char, 256> host{};
  const bool has_host = ::gethostname(host.data(), host.size() - 1) == 0;
  const std::string name = std::string{has_host ? host.data() : "worker"} + "-" + std::to_string(::getpid());
  return has_own_pid_namespace() ? name + "-" + to_hex(system_random(), name_suffix_digits) : name;
}

}  // namespace hive::apps
