#include "apps/hive-bench/nodes/free_ports.hpp"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <deque>
#include <mutex>
#include <stdexcept>

namespace hive::bench {
namespace {

constexpr std::size_t reserved_max = 32;

}  // namespace

std::uint16_t reserve_port(std::uint16_t port) {
  // Linux does not choose the port of a bound socket for anybody else.
  const int holder = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  const int yes = 1;
  ::setsockopt(holder, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes);
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  address.sin_port = htons(port);
  socklen_t size = sizeof address;
  if (::bind(holder, reinterpret_cast<sockaddr*>(&address), size) != 0 ||
      ::getsockname(holder, reinterpret_cast<sockaddr*>(&address), &size) != 0) {
    ::close(holder);
    return 0;
  }
  static std::mutex mutex;
  static std::deque<int> holders;
  const std::lock_guard lock{mutex};
  holders.push_back(holder);
  if (holders.size() > reserved_max) {
    ::close(holders.front());
    holders.pop_front();
  }
  return ntohs(address.sin_port);
}

std::vector<std::uint16_t> free_ports(std::size_t count) {
  std::vector<std::uint16_t> ports(count);
  for (auto& port : ports) {
    port = reserve_port(0);
    if (port == 0) throw std::runtime_error("no free port");
  }
  return ports;
}

}  // namespace hive::bench
