#include "http_api/workers/remote_worker.hpp"

#include <atomic>
#include <catch2/catch.hpp>
#include <future>
#include <thread>

#include "tests/client/fake_node.hpp"
#include "tests/lengths/sized.hpp"

using namespace hive;
using namespace std::chrono_literals;
using gateway::remote_worker;

namespace {

/// What an unregistered worker reports is refused.
bool becomes_registered(const std::shared_ptr<remote_worker>& worker) {
  const auto deadline = std::chrono::steady_clock::now() + 20s;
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

template <class Job>
void on_worker_thread(Job job) {
  std::promise<void> done;
  runtime::instance()->post([&] {
    job();
    done.set_value();
  });
  done.get_future().get();
}

}  // namespace

TEST_CASE("workers whose link goes down while they register are registered at the next one") {
  // Now and then a worker's answer meets the news that the link is down.
  const int rounds = test::sized(10, 80);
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

TEST_CASE("while a response with a task is being written, its worker is not silent and does not get the task again") {
  test::fake_node node;  // its workers have a grace of 100 ms, and send a heartbeat every 50 ms
  const auto calls = channel::open(node.client_settings());
  REQUIRE(calls.has_value());
  std::promise<void> ended;
  std::promise<gateway::work> claimed;
  const auto worker = std::make_shared<remote_worker>(*calls, v1::RegisterWorkerRequest{}, [&] { ended.set_value(); });
  on_worker_thread([&] {
    worker->start([](const auto&) {});
    worker->claim({}, 1, 20s, [&](const gateway::work& taken) { claimed.set_value(taken); });
  });
  REQUIRE(becomes_registered(worker));
  v1::TaskAssignment assignment;
  assignment.set_task_id(1);
  assignment.set_attempt(1);
  assignment.set_session(1);
  assignment.mutable_spec()->set_type("large");
  node.assign(assignment);
  gateway::work being_written = claimed.get_future().get();
  REQUIRE(being_written.tasks.size() == 1);

  const auto count_claimed = [&] {
    std::size_t count = 0;
    on_worker_thread([&] {
      worker->forget_claim(
          worker->claim(gateway::held_list{}, 1, 20s, [&](const auto& got) { count = got.tasks.size(); }));
    });
    return count;
  };
  CHECK(count_claimed() == 0);
  auto has_ended = ended.get_future();
  CHECK(has_ended.wait_for(400ms) == std::future_status::timeout);
  being_written = {};
  CHECK(count_claimed() == 1);
  CHECK(has_ended.wait_for(20s) == std::future_status::ready);
}

TEST_CASE("the leader hears of hung handlers and of a blocked worker") {
  test::fake_node node;
  const auto calls = channel::open(node.client_settings());
  REQUIRE(calls.has_value());
  const auto worker = std::make_shared<remote_worker>(*calls, v1::RegisterWorkerRequest{}, [] {});
  gateway::hung_list hung;
  hung.Add()->set_task_id(1);
  on_worker_thread([&] {
    worker->start([](const auto&) {});
    worker->claim({}, 1, 20s, [](const auto&) {});  // a silent worker's session would end
    worker->set_health(hung, /*is_blocked=*/true);
  });
  v1::HeartbeatRequest heard;
  REQUIRE(node.script().wait_for([&] { return (heard = node.script().last_heartbeat).number() != 0; }));
  on_worker_thread([&] { worker->end(); });
  CHECK(heard.hung_size() == 1);
  CHECK(heard.is_blocked());
}
