#include "wire/gate/acceptor/acceptor.hpp"

#include <cerrno>
#include <chrono>
#include <cstring>
#include <string>

#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include "wire/gate/acceptor/acceptor_loop.hpp"

namespace hive::gate {
namespace {

constexpr int backlog = SOMAXCONN;

/// 0, or an errno.
int bind_and_listen(int socket, const addrinfo& address, std::chrono::seconds silence) {
  const int on = 1;
  const int off = 0;
  ::setsockopt(socket, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
  // [::] takes IPv4 too.
  if (address.ai_family == AF_INET6) ::setsockopt(socket, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof off);
  // Whoever connects speaks first. Who does not costs the node nothing before that time is over: the system does not
  // show it such connections. Where the system cannot do that, they are accepted at once.
  if (const int seconds = static_cast<int>(silence.count()); seconds > 0)
    ::setsockopt(socket, IPPROTO_TCP, TCP_DEFER_ACCEPT, &seconds, sizeof seconds);
  if (::bind(socket, address.ai_addr, address.ai_addrlen) != 0) return errno;
  return ::listen(socket, backlog) == 0 ? 0 : errno;
}

result<int> open_listener(const config::endpoint& where, std::chrono::seconds silence) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = AI_PASSIVE;
  addrinfo* found = nullptr;
  if (const int code = ::getaddrinfo(where.host.c_str(), std::to_string(where.port).c_str(), &hints, &found); code != 0)
    return error{errc::unavailable, "cannot resolve " + where.host + ": " + ::gai_strerror(code), "node.listen"};
  int failure = EADDRNOTAVAIL;
  for (const addrinfo* one = found; one != nullptr; one = one->ai_next) {
    const int socket = ::socket(one->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (socket < 0) {
      failure = errno;
      continue;
    }
    failure = bind_and_listen(socket, *one, silence);
    if (failure == 0) {
      ::freeaddrinfo(found);
      return socket;
    }
    ::close(socket);
  }
  ::freeaddrinfo(found);
  return error{errc::unavailable, "cannot listen on " + config::to_string(where) + ": " + std::strerror(failure),
               "node.listen"};
}

std::uint16_t port_of(int socket) {
  sockaddr_storage address{};
  socklen_t size = sizeof address;
  if (::getsockname(socket, reinterpret_cast<sockaddr*>(&address), &size) != 0) return 0;
  return ntohs(address.ss_family == AF_INET6 ? reinterpret_cast<const sockaddr_in6&>(address).sin6_port
                                             : reinterpret_cast<const sockaddr_in&>(address).sin_port);
}

}  // namespace

result<std::unique_ptr<acceptor>> acceptor::start(acceptor_options options) {
  std::shared_ptr<const tls_context> context;
  if (options.files) {
    auto loaded = tls_context::load(*options.files, tls_end::server);
    if (!loaded) return loaded.failure();
    context = std::move(*loaded);
  }
  auto listener = open_listener(options.listen, std::chrono::floor<std::chrono::seconds>(options.limits.handshake));
  if (!listener) return listener.failure();
  basp_host& host = *options.host;
  auto loop = acceptor_loop::make(std::move(options), std::move(context), *listener);
  if (!loop) return loop.failure();
  return std::unique_ptr<acceptor>(new acceptor(std::move(*loop), host, port_of(*listener)));
}

acceptor::acceptor(std::unique_ptr<acceptor_loop> loop, basp_host& host, std::uint16_t port)
    : loop_(std::move(loop)), host_(host), port_(port) {
  host_.start_turns(loop_->descriptor(), [this] { return loop_->turn(); });
}

acceptor::~acceptor() {
  loop_->order(acceptor_loop::order_stop);
  host_.await_last_turn();
}

void acceptor::reload() { loop_->order(acceptor_loop::order_reload); }

std::shared_ptr<const tls_context> acceptor::context() const { return loop_->context(); }

void acceptor::stop_accepting() { loop_->order(acceptor_loop::order_close_listener); }

}  // namespace hive::gate
