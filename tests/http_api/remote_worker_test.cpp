#include "http_api/workers/remote_worker.hpp"

#include <atomic>
#include <catch2/catch.hpp>
#include <future>
#include <thread>

#include "tests/client/fake_node.hpp"

using namespace hive;
using namespace std::chrono_literals;
using gateway::remote_worker;

namespace {

/// What an unregistered worker reports is refused.
bool becomes_registered(const std::shared_ptr<remote_worker>& worker) {
  const auto deadline = std::chrono::steady_clock::now() + 5s;
  while (std::chrono::steady_clock::now() < deadline) {
    const auto reported = std::make_shared<std::promise<bool>>();
    runtime::instance()->post([worker, reported] {
      worker->report({}, 0, [reported](const auto& reply, const auto&) { reported->set_value(reply.has_value()); });
    });
    if (reported->get_future().get()) return true;
    std::this_thread::yield();
  }
  return false;
}

}  // namespace

TEST_CASE("workers whose link goes down while they register are registered at the next one") {
  // Now and then a worker's answer meets the news that the link is down.
  constexpr int rounds = 80;
  constexpr int workers_count = 20;
  constexpr int registered_before = 5;
  test::fake_node node;
  for (int round = 0; round < rounds; ++round) {
    const auto calls = channel::open(node.client_settings());
    REQUIRE(calls.has_value());
    std::atomic<int> registered{0};
    std::vector<std::shared_ptr<remote_worker>> workers;
    for (int i = 0; i < workers_count; ++i) {
      v1::RegisterWorkerRequest request;
      request.mutable_spec()->set_name("w" + std::to_string(i));
      workers.push_back(std::make_shared<remote_worker>(*calls, request, [] {}));
      runtime::instance()->post([&, worker = workers.back()] {
        worker->start([&](const auto&) {
          if (++registered == registered_before) (*calls)->connection().reset({errc::unavailable, "cut", {}});
        });
        worker->claim({}, 1, 20s, [](const auto&) {});  // a silent worker's session would end
      });
    }
    for (const auto& worker : workers) REQUIRE(becomes_registered(worker));
  }
}
