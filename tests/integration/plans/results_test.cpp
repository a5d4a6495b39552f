// What becomes of results that the node does not take.
#include <catch2/catch.hpp>

#include "tests/integration/support/node_fixture.hpp"

using namespace hive;
using namespace hive::test;
using namespace std::chrono_literals;

namespace {

constexpr std::size_t beyond_a_result = 1'100'000;  // fits a message
constexpr std::size_t beyond_a_message = 3'000'000;

}  // namespace

TEST_CASE("a task whose result is too large fails once, and holds up nobody") {
  const node server;
  const auto client = server.connect();
  const auto worker = server.start_worker("w", 1);
  const auto size = GENERATE(beyond_a_result, beyond_a_message);
  const std::string type = GENERATE("large", "fail_large");
  INFO(type << ", " << size << " bytes");
  auto spec = task_of(type);
  spec.set_payload(std::to_string(size));
  const auto large = client->create_task(spec);
  const auto next = client->create_task(task_of("noop"));
  REQUIRE((large && next));
  REQUIRE(client->wait_task(next->id, 60s));
  const auto ended = client->wait_task(large->id, 60s);
  REQUIRE(ended);
  INFO(ended->ShortDebugString());
  CHECK(ended->status().state() == v1::TASK_STATE_FAILED);
  CHECK(ended->status().attempt() == 1);
  CHECK(ended->status().reason_text().find(type == "large" ? "the node rejected the result" : "it was asked to fail") !=
        std::string::npos);
}
