#include "wire/gate/relay/socket_end.hpp"

#include <array>
#include <cerrno>

#include <sys/socket.h>
#include <unistd.h>

namespace hive::gate {
namespace {

std::optional<std::size_t> moved_by(ssize_t count) {
  if (count > 0) return static_cast<std::size_t>(count);
  if (count < 0 && (errno == EAGAIN || errno == EWOULDBLOCK)) return 0;
  return std::nullopt;
}

}  // namespace

plain_pair make_plain_pair() {
  std::array<int, 2> ends{-1, -1};
  if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, ends.data()) != 0) return {};
  return {ends[0], ends[1]};
}

socket_end::~socket_end() {
  ::shutdown(socket_, SHUT_RDWR);  // a forked process may have it, too
  ::close(socket_);
}

std::optional<std::size_t> socket_end::write(std::span<const std::uint8_t> from) {
  return moved_by(::send(socket_, from.data(), from.size(), MSG_NOSIGNAL | MSG_DONTWAIT));
}

std::optional<std::size_t> socket_end::read(std::span<std::uint8_t> into) {
  return moved_by(::recv(socket_, into.data(), into.size(), MSG_DONTWAIT));
}

}  // namespace hive::gate
