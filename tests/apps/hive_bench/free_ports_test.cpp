#include "apps/hive-bench/nodes/free_ports.hpp"

#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <catch2/catch.hpp>
#include <cerrno>

#include "tests/http_connection.hpp"

TEST_CASE("a reserved port stays bound and refuses connections, however many are reserved after it") {
  const auto port = hive::bench::free_ports(100).front();
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  address.sin_port = htons(port);
  const int other = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  const int failure = ::bind(other, reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0 ? 0 : errno;
  ::close(other);
  CHECK(failure == EADDRINUSE);
  CHECK_FALSE(hive::test::http_connection(port).is_open());
}
