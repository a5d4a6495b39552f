#include "wire/messages/large_frames.hpp"

#include <algorithm>
#include <utility>
#include <vector>

#include <caf/io/basp_broker.hpp>
#include <caf/io/middleman.hpp>
#include <caf/io/network/default_multiplexer.hpp>
#include <caf/io/network/native_socket.hpp>
#include <caf/io/network/scribe_impl.hpp>
#include <caf/make_counted.hpp>

namespace hive {
namespace {

class socket_scribe final : public caf::io::network::scribe_impl {
 public:
  using scribe_impl::scribe_impl;

  /// BASP always asks for an exact size: a header, or the payload that the header announces.
  void configure_read(caf::io::receive_policy::config policy) override {
    wanted_bytes_ = policy.second;
    read_next_part();
  }

  bool consume(caf::execution_unit* context, const void* data, std::size_t bytes) override {
    if (wanted_bytes_ <= frame_part_bytes) return scribe_impl::consume(context, data, bytes);
    if (detached()) return false;
    const auto* const part = static_cast<const char*>(data);
    payload_.reserve(wanted_bytes_);
    payload_.insert(payload_.end(), part, part + bytes);
    if (payload_.size() < wanted_bytes_) {
      note_frame_part(*this);
      read_next_part();
      return true;
    }
    rd_buf() = std::exchange(payload_, {});  // CAF passes this buffer on, whatever the arguments point to
    return scribe_impl::consume(context, rd_buf().data(), rd_buf().size());
  }

 private:
  void read_next_part() {
    const std::size_t left = wanted_bytes_ - payload_.size();
    scribe_impl::configure_read(caf::io::receive_policy::exactly(std::min(left, frame_part_bytes)));
  }

  std::size_t wanted_bytes_ = 0;
  std::vector<char> payload_;  // the parts of a large frame that have arrived
};

}  // namespace

void note_frame_part(caf::io::scribe& connection) {
  if (connection.detached()) return;
  auto& broker = static_cast<caf::io::basp_broker&>(*connection.parent());
  const auto known = broker.ctx.find(connection.hdl());
  if (known != broker.ctx.end()) known->second.last_seen = broker.clock().now();
}

caf::io::scribe_ptr make_socket_scribe(caf::actor_system& system, int socket) {
  static_cast<void>(caf::io::network::keepalive(socket, true));
  auto& loop = static_cast<caf::io::network::default_multiplexer&>(system.middleman().backend());
  return caf::make_counted<socket_scribe>(loop, socket);
}

}  // namespace hive
