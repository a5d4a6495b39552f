#include "apps/hive-bench/nodes/free_ports.hpp"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <stdexcept>

namespace hive::bench {
namespace {

std::uint16_t reserve_port() {
  const int holder = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  const int yes = 1;
  ::setsockopt(holder, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes);
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  socklen_t size = sizeof address;
  if (::bind(holder, reinterpret_cast<sockaddr*>(&address), size) != 0 ||
      ::getsockname(holder, reinterpret_cast<sockaddr*>(&address), &size) != 0) {
    ::close(holder);
    throw std::runtime_error("no free port");
  }
  return ntohs(address.sin_port);  // the holder stays open
}

}  // namespace

std::vector<std::uint16_t> free_ports(std::size_t count) {
  std::vector<std::uint16_t> ports(count);
  for (auto& port : ports) port = reserve_port();
  return ports;
}

}  // namespace hive::bench
