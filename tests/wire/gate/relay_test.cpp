#include "wire/gate/relay/relay.hpp"

#include <catch2/catch.hpp>

#include "wire/gate/relay/socket_end.hpp"
#include "wire/gate/streams/plain_stream.hpp"

using namespace hive::gate;

namespace {

/// Says that so many bytes wait in it.
struct full_end : basp_end {
  explicit full_end(std::size_t waiting) : bytes(waiting) {}
  std::optional<std::size_t> write(std::span<const std::uint8_t>) override { return 0; }
  std::optional<std::size_t> read(std::span<std::uint8_t>) override { return 0; }
  [[nodiscard]] std::size_t unread_bytes() const override { return bytes; }

  std::size_t bytes;
};

}  // namespace

TEST_CASE("a connection for which ever more waits is congested first, and then ended") {
  const plain_pair sockets = make_plain_pair();
  const socket_end peer(sockets.theirs);
  relay traffic(std::make_unique<plain_stream>(nullptr, sockets.ours), {});
  traffic.attach(std::make_unique<full_end>(relay::congestion_bytes));
  CHECK_FALSE(traffic.is_congested());
  traffic.attach(std::make_unique<full_end>(relay::backlog_bytes_max));
  CHECK(traffic.is_congested());
  CHECK(traffic.step() == relay::outcome::waiting);
  traffic.attach(std::make_unique<full_end>(relay::backlog_bytes_max + 1));
  CHECK(traffic.step() == relay::outcome::ended);
  CHECK(traffic.why().reason == refusal::not_reading);
}
