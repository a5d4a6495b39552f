#include "wire/gate/access/peer_table.hpp"

#include <catch2/catch.hpp>

using namespace hive::gate;

namespace {

basp::node_key process(int number) {
  basp::node_key key{};
  key[0] = static_cast<std::uint8_t>(number % 256);
  key[1] = static_cast<std::uint8_t>(number / 256);
  return key;
}

identity holder(const std::string& name) {
  identity who;
  who.cluster = "demo";
  who.name = name;
  who.roles = role::client;
  return who;
}

}  // namespace

TEST_CASE("a process comes as one holder at a time, and is known a while after it has gone") {
  peer_table peers;
  CHECK_FALSE(peers.find(process(1)));
  CHECK_FALSE(peers.join(process(1), holder("carol")));
  CHECK_FALSE(peers.join(process(1), holder("carol")));
  const auto taken = peers.join(process(1), holder("mallory"));
  REQUIRE(taken);
  CHECK(taken->name == "carol");
  peers.leave(process(1));
  CHECK(peers.join(process(1), holder("mallory")));
  peers.leave(process(1));
  REQUIRE(peers.find(process(1)));
  CHECK(peers.find(process(1))->subject() == "certificate carol");
  CHECK_FALSE(peers.join(process(1), holder("dave")));
  CHECK(peers.find(process(1))->name == "dave");
}

TEST_CASE("those that have gone are forgotten in the end, those that are there never") {
  peer_table peers;
  CHECK_FALSE(peers.join(process(0), holder("carol")));
  peers.leave(process(0));
  CHECK_FALSE(peers.join(process(0), holder("carol")));
  for (int i = 1; i < 3'000; ++i) {
    CHECK_FALSE(peers.join(process(i), holder("passer-by")));
    peers.leave(process(i));
  }
  CHECK(peers.find(process(0)));
  CHECK_FALSE(peers.find(process(1)));
  CHECK(peers.find(process(2'999)));
}

TEST_CASE("a process takes no answers while one of its connections is congested, or when it has gone") {
  peer_table peers;
  CHECK(peers.takes_answers(process(1)));
  for (int i = 0; i < 2; ++i) {
    peers.join(process(1), holder("carol"));
    peers.note_congestion(process(1), true);
  }
  peers.note_congestion(process(1), false);
  peers.leave(process(1));
  CHECK_FALSE(peers.takes_answers(process(1)));
  peers.note_congestion(process(1), false);
  CHECK(peers.takes_answers(process(1)));
  peers.leave(process(1));
  CHECK_FALSE(peers.takes_answers(process(1)));
}
