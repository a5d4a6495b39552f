#include <functional>
#include <utility>
#include <vector>

#include "actors/context/listening_watch.hpp"
#include "tests/actors/fixture.hpp"

namespace hive {
namespace {

/// A node with one listening thread, which the test can stall. The grace period is 2 s.
struct liveness_fixture : test::node_fixture {
  liveness_fixture() {
    context->listening = std::make_shared<listening_watch>();
    context->listening->open({[this](std::function<void()> job) {
      waiting.push_back(std::move(job));
      if (!is_stalled) resume();
    }});
    start();
  }

  void resume() {
    is_stalled = false;
    for (const auto& job : std::exchange(waiting, {})) job();
  }
  void pass_ms(int time_ms) { advance(std::chrono::milliseconds{time_ms}); }
  connected_worker connect_relayed() {
    connected_worker made;
    made.actor = system.spawn(test::recording_session, made.inbox);
    sessions.push_back(made.actor);
    v1::RegisterWorkerRequest request;
    request.set_is_executor(true);
    request.mutable_spec()->set_name("w");
    request.mutable_spec()->set_slots(1);
    request.add_on_behalf_of("token w");
    made.registration = ask_as<v1::RegisterWorkerResponse>(made.actor, registry(), request).value();
    return made;
  }
  bool is_lost(const connected_worker& worker) {
    v1::GetWorkerRequest request;
    request.set_worker_id(worker.id());
    return ask<v1::GetWorkerResponse>(registry(), request).value().worker().state() == v1::WORKER_STATE_LOST;
  }

  bool is_stalled = false;
  std::vector<std::function<void()>> waiting;
};

}  // namespace

TEST_CASE_METHOD(liveness_fixture, "the time in which a listening thread is stalled does not count as silence") {
  const auto worker = connect_worker("w", 1);
  if (GENERATE(false, true)) disconnect(worker);
  pass_ms(500);
  is_stalled = true;
  pass_ms(10'000);
  resume();
  pass_ms(1'000);
  CHECK_FALSE(is_lost(worker));
  pass_ms(1'000);
  CHECK(is_lost(worker));
}

TEST_CASE_METHOD(liveness_fixture, "a stall at the end of the grace leaves time to read the waiting heartbeat") {
  const auto worker = connect_worker("w", 1);
  pass_ms(1'990);
  SECTION("of a listening thread") {
    is_stalled = true;
    pass_ms(5'000);
    resume();
  }
  SECTION("of the whole process") { coordinator.clock().advance_time(std::chrono::milliseconds{GENERATE(600, 5'000)}); }
  pass_ms(100);
  CHECK(heartbeat(worker));
  pass_ms(1'500);
  CHECK_FALSE(is_lost(worker));
}

TEST_CASE_METHOD(liveness_fixture, "a node that has closed its ports loses no worker") {
  const auto worker = connect_worker("w", 1);
  context->listening->close();
  disconnect(worker);
  pass_ms(5'000);
  CHECK_FALSE(is_lost(worker));
}

TEST_CASE_METHOD(liveness_fixture, "an HTTP worker gets 10 s more when the node that relays it falls silent") {
  const auto worker = connect_relayed();
  if (GENERATE(false, true)) caf::anon_send_exit(worker.actor, caf::exit_reason::remote_link_unreachable);
  pass_ms(11'500);
  CHECK_FALSE(is_lost(worker));
  pass_ms(1'000);
  CHECK(is_lost(worker));
}

TEST_CASE_METHOD(liveness_fixture, "an HTTP worker whose session the relaying node ends has only its grace") {
  const auto worker = connect_relayed();
  caf::anon_send(worker.actor, test::actor_task{[](caf::event_based_actor* self) { self->quit(); }});
  pass_ms(2'500);
  CHECK(is_lost(worker));
}

}  // namespace hive
