#include "client/network/connect_socket.hpp"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <future>
#include <memory>
#include <string>
#include <system_error>
#include <thread>

#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

namespace hive {
namespace {

using clock = std::chrono::steady_clock;
using std::chrono::milliseconds;

/// How often a wait looks whether it shall stop.
constexpr milliseconds slice{50};

using address_list = std::unique_ptr<addrinfo, decltype(&::freeaddrinfo)>;

result<address_list> look_up_now(const std::string& host, const std::string& port, int flags) {
  addrinfo hints{};
  hints.ai_family = AF_UNSPEC;
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = flags;
  addrinfo* found = nullptr;
  if (const int code = ::getaddrinfo(host.c_str(), port.c_str(), &hints, &found); code != 0)
    return error{errc::unavailable, "cannot resolve " + host + ": " + ::gai_strerror(code), {}};
  return address_list{found, &::freeaddrinfo};
}

/// A name server that does not answer holds up the library for half a minute, and nothing ends it: then it goes on by
/// itself, on a thread that nobody waits for. A few of them at most, because there is only one a step.
result<address_list> look_up(const config::endpoint& address, clock::time_point deadline, const std::stop_token& stop) {
  const std::string port = std::to_string(address.port);
  if (auto numeric = look_up_now(address.host, port, AI_NUMERICHOST)) return numeric;
  auto answer = std::make_shared<std::promise<result<address_list>>>();
  auto ready = answer->get_future();
  try {
    std::thread([answer, host = address.host, port] { answer->set_value(look_up_now(host, port, 0)); }).detach();
  } catch (const std::system_error& failure) {
    return error{errc::unavailable, "cannot resolve " + address.host + ": " + failure.what(), {}};
  }
  while (ready.wait_for(slice) != std::future_status::ready) {
    if (stop.stop_requested() || clock::now() >= deadline)
      return error{errc::unavailable, "cannot resolve " + address.host + " in time", {}};
  }
  return ready.get();
}

/// 0, or an errno. A plain ::connect can block for two minutes.
int connect_within(int socket, const addrinfo& address, milliseconds timeout, const std::stop_token& stop) {
  const auto deadline = clock::now() + timeout;
  if (::connect(socket, address.ai_addr, address.ai_addrlen) == 0) return 0;
  if (errno != EINPROGRESS) return errno;
  pollfd waiting{socket, POLLOUT, 0};
  while (waiting.revents == 0) {
    const auto left = std::chrono::ceil<milliseconds>(deadline - clock::now());
    if (left.count() <= 0 || stop.stop_requested()) return ETIMEDOUT;
    if (::poll(&waiting, 1, static_cast<int>(std::min(left, slice).count())) < 0 && errno != EINTR) return errno;
  }
  int failure = 0;
  socklen_t size = sizeof failure;
  ::getsockopt(socket, SOL_SOCKET, SO_ERROR, &failure, &size);
  return failure;
}

void set_options(int socket) {
  const int on = 1;
  ::setsockopt(socket, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  // A last resort: missing heartbeats end a dead connection sooner. The kernel also counts the time in which the
  // receiver's window is closed, and a proxy before a slow link keeps it closed for many seconds.
  const unsigned unacknowledged_ms_max = 60'000;
  ::setsockopt(socket, IPPROTO_TCP, TCP_USER_TIMEOUT, &unacknowledged_ms_max, sizeof unacknowledged_ms_max);
}

}  // namespace

result<int> connect_socket(const config::endpoint& address, milliseconds timeout, const std::stop_token& stop) {
  const auto found = look_up(address, clock::now() + timeout, stop);
  if (!found) return found.failure();
  int failure = EHOSTUNREACH;
  for (const addrinfo* one = found->get(); one != nullptr; one = one->ai_next) {
    const int socket = ::socket(one->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (socket < 0) {
      failure = errno;
      continue;
    }
    failure = connect_within(socket, *one, timeout, stop);
    if (failure == 0) {
      set_options(socket);
      return socket;
    }
    ::close(socket);
  }
  return error{errc::unavailable, std::strerror(failure), {}};
}

bool is_nobody_listening(const error& failure) {
  return failure.code == errc::unavailable && failure.message == std::strerror(ECONNREFUSED);
}

}  // namespace hive
