#pragma once

#include "wire/gate/basp_host.hpp"

namespace hive::gate {

/// A pair of connected, non-blocking stream sockets, the second one for BASP. {-1, -1} if there is none to be had.
struct plain_pair {
  int ours = -1;
  int theirs = -1;
};
plain_pair make_plain_pair();

/// Towards a BASP on another thread, which has the other socket of a pair.
class socket_end : public basp_end {
 public:
  /// Owns it.
  explicit socket_end(int socket) : socket_(socket) {}
  ~socket_end() override;
  socket_end(const socket_end&) = delete;
  socket_end& operator=(const socket_end&) = delete;

  std::optional<std::size_t> write(std::span<const std::uint8_t> from) override;
  std::optional<std::size_t> read(std::span<std::uint8_t> into) override;

 private:
  int socket_;
};

}  // namespace hive::gate
