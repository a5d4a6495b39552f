#include "apps/hived/notify.hpp"

#include <algorithm>
#include <cstddef>
#include <cstdlib>
#include <cstring>
#include <utility>

#include <sys/socket.h>
#include <sys/time.h>
#include <sys/un.h>
#include <unistd.h>

namespace hive::apps {

void notify_service_manager(const std::string& state) {
  const char* path = std::getenv("NOTIFY_SOCKET");
  sockaddr_un address{};
  if (path == nullptr || (path[0] != '/' && path[0] != '@')) return;
  const std::size_t length = std::strlen(path);
  if (length < 2 || length >= sizeof address.sun_path) return;
  address.sun_family = AF_UNIX;
  std::memcpy(address.sun_path, path, length);
  if (path[0] == '@') address.sun_path[0] = '\0';
  const int socket = ::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  if (socket < 0) return;
  const timeval patience{1, 0};  // it may have a lot to read
  ::setsockopt(socket, SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof patience);
  const auto size = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + length);
  // Nobody could do anything about a failure here: the service manager will notice by its own timeout.
  static_cast<void>(TEMP_FAILURE_RETRY(
      ::sendto(socket, state.data(), state.size(), MSG_NOSIGNAL, reinterpret_cast<const sockaddr*>(&address), size)));
  ::close(socket);
}

std::chrono::microseconds watchdog_interval() {
  const char* const interval = std::getenv("WATCHDOG_USEC");
  const char* const process = std::getenv("WATCHDOG_PID");
  if (interval == nullptr || (process != nullptr && std::to_string(::getpid()) != process)) return {};
  return std::chrono::microseconds(std::strtoul(interval, nullptr, 10));
}

std::unique_ptr<periodic> feed_watchdog(std::function<bool()> is_alive) {
  const auto interval = watchdog_interval();
  if (interval.count() == 0) return nullptr;
  const auto pause = std::chrono::duration_cast<std::chrono::milliseconds>(interval / 3);
  return std::make_unique<periodic>(std::max(pause, std::chrono::milliseconds(1)), [is_alive = std::move(is_alive)] {
    if (is_alive()) notify_service_manager("WATCHDOG=1");
  });
}

}  // namespace hive::apps
