#include "tests/actors/fixture.hpp"

namespace hive {
namespace {

using test::node_fixture;

struct event_inbox {
  std::uint64_t subscription_id = 0;
  std::vector<std::uint64_t> seqs;
  std::vector<v1::SubscriptionEnded> endings;
};

/// Subscribes behind `after_seq`, and acknowledges whatever comes.
caf::behavior subscriber(caf::event_based_actor* self, const event_bus_actor& bus, std::uint64_t after_seq,
                         std::shared_ptr<event_inbox> inbox) {
  v1::SubscribeRequest request;
  request.set_after_seq(after_seq);
  self->request(bus, caf::infinite, request).then([inbox](const v1::SubscribeResponse& response) {
    inbox->subscription_id = response.subscription_id();
  });
  return {
      [inbox, self, bus](const v1::EventBatch& batch) {
        for (const auto& event : batch.events()) inbox->seqs.push_back(event.seq());
        v1::AckEvents ack;
        ack.set_subscription_id(batch.subscription_id());
        ack.set_cursor(batch.cursor());
        self->send(bus, ack);
      },
      [inbox](const v1::SubscriptionEnded& ended) { inbox->endings.push_back(ended); },
  };
}

struct bus_fixture : node_fixture {
  std::shared_ptr<event_inbox> subscribe(std::uint64_t after_seq) {
    auto inbox = std::make_shared<event_inbox>();
    sessions.push_back(system.spawn(subscriber, of<event_bus_actor>(runtime->directory().event_bus), after_seq, inbox));
    settle();
    return inbox;
  }
};

std::vector<std::uint64_t> range(std::uint64_t first, std::uint64_t last) {
  std::vector<std::uint64_t> seqs;
  for (; first <= last; ++first) seqs.push_back(first);
  return seqs;
}

}  // namespace

TEST_CASE_METHOD(bus_fixture, "a subscriber whose events cannot be read ends alone: the others get what is new") {
  start();
  create(5);  // two events each
  advance(std::chrono::milliseconds(100));
  store.on_read([] { throw core::table_error(errc::data_loss, "thrown by the test"); });
  const auto reader = subscribe(0);  // of the past, so it needs the log
  const auto follower = subscribe(10);
  create(1);
  store.on_read({});
  create(1);
  advance(std::chrono::milliseconds(100));
  CHECK(follower->seqs == range(11, 14));
  CHECK(follower->endings.empty());
  REQUIRE(reader->endings.size() == 1);
  CHECK(reader->endings[0].cursor() == 0);
  CHECK(reader->endings[0].status().code() == v1::ERROR_CODE_DATA_LOSS);
  // It may come back.
  CHECK(subscribe(0)->seqs == range(1, 14));
}

TEST_CASE_METHOD(bus_fixture, "a bus that does not keep up is sent no more, and finds what it missed in the log") {
  start();
  const auto follower = subscribe(0);
  create(1);
  advance(std::chrono::milliseconds(100));
  REQUIRE(follower->seqs == range(1, 2));
  CHECK(context->unread_events == 0);
  context->unread_events = 1'000'000;  // as if they waited in its mailbox
  for (int i = 0; i < 10; ++i) create(10);
  advance(std::chrono::milliseconds(100));
  CHECK(context->unread_events == 1'000'000);
  CHECK(follower->seqs == range(1, 2));
  context->unread_events = 0;
  advance(std::chrono::milliseconds(100));
  CHECK(follower->seqs == range(1, 202));
  CHECK(context->unread_events == 0);
}

}  // namespace hive
