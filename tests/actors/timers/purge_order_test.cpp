// When a node purges history for room, and in which order.
#include <algorithm>

#include "actors/context/storage_watch.hpp"
#include "core/queries/history.hpp"
#include "core/queries/history_census.hpp"
#include "core/tables/keys.hpp"
#include "tests/actors/fixture.hpp"

namespace hive {
namespace {

constexpr std::uint64_t gib = 1ULL << 30U;

/// A node whose limit the test lowers, and tasks of which each takes 100 kB.
struct purge_order_fixture : test::node_fixture {
  purge_order_fixture() {
    context->config.storage.keep_bytes_max = gib;
    start();
  }

  std::uint64_t finished(v1::TaskState state, v1::TaskSpec spec = {}) {
    spec.set_type("by_hand");
    spec.set_payload(std::string(100'000, 'x'));
    v1::CreateTasksRequest request;
    *request.add_specs() = std::move(spec);
    const auto made = ask<v1::CreateTasksResponse>(tasks(), request);
    REQUIRE(made);
    const std::uint64_t id = made->items(0).task_id();
    for (const v1::TaskState next : {v1::TASK_STATE_RUNNING, state}) {
      v1::UpdateTaskStatusesRequest update;
      update.add_updates()->set_task_id(id);
      update.mutable_updates(0)->set_state(next);
      REQUIRE(ask<v1::UpdateTaskStatusesResponse>(tasks(), update));
    }
    REQUIRE(get(id).status().state() == state);
    advance(std::chrono::milliseconds{10});
    return id;
  }
  /// Asks for this much room, and returns the tasks that were purged for it.
  std::vector<std::uint64_t> purged_for(std::uint64_t bytes, std::vector<std::uint64_t>& left) {
    context->config.storage.keep_bytes_max = store.state_bytes() - bytes;
    return purged_within(std::chrono::seconds{12}, left);
  }
  std::vector<std::uint64_t> purged_within(std::chrono::seconds time, std::vector<std::uint64_t>& left) {
    advance(time);
    const auto gone = std::stable_partition(left.begin(), left.end(), [this](std::uint64_t id) {
      return store.tables().get(core::table::task_status, core::key{}.u64(id)).has_value();
    });
    std::vector<std::uint64_t> purged(gone, left.end());
    left.erase(gone, left.end());
    return purged;
  }
  [[nodiscard]] std::uint64_t first_event() const { return core::events_since(store.tables(), 0).first; }
};

}  // namespace

TEST_CASE("by default history is purged at 85 percent of the map, or of the disk space that the database can use") {
  config::node_config settings;
  persistence::storage_figures figures;
  figures.room_bytes = 100 * gib;
  CHECK(purge_threshold_bytes(settings, figures) == 85 * gib);
  figures.room_bytes = 20 * gib;
  CHECK(purge_threshold_bytes(settings, figures) == 17 * gib);
  figures.log_bytes = gib / 8;
  CHECK(purge_threshold_bytes(settings, figures) == 17 * gib - gib / 8);
  figures.log_bytes = 2 * gib;  // kept for a snapshot
  CHECK(purge_threshold_bytes(settings, figures) == 17 * gib - (160U << 20U));
  settings.storage.keep_bytes_max = 2 * gib;
  CHECK(purge_threshold_bytes(settings, figures) == 2 * gib);
  settings.storage.keep_bytes_max = 0;
  settings.storage.keep_percent_max = 0;
  CHECK(purge_threshold_bytes(settings, figures) == 0);
}

TEST_CASE("a new cluster leaves room for two databases on its disk, unless the operator has chosen a limit") {
  persistence::storage_figures figures;
  figures.room_bytes = figures.disk_room_bytes = 100 * gib;
  CHECK(purge_threshold_bytes({}, figures, true) == 42 * gib);
  const auto chosen = config::load_node_config("", {{"storage.keep_percent_max", "85"}});
  CHECK(purge_threshold_bytes(chosen.value(), figures, true) == 85 * gib);
  figures.disk_room_bytes = 1'000 * gib;
  CHECK(purge_threshold_bytes({}, figures, true) == 85 * gib);
}

TEST_CASE_METHOD(purge_order_fixture, "a single node purges for its disk only after five minutes of shortage") {
  using std::chrono::seconds;
  std::vector<std::uint64_t> left{finished(v1::TASK_STATE_COMPLETED), finished(v1::TASK_STATE_COMPLETED)};
  const std::vector<std::uint64_t> oldest{left.front()};
  advance(seconds{121});
  const std::uint64_t short_bytes = store.state_bytes() - 50'000;
  SECTION("the shortage is there when the disk is first measured") {}
  SECTION("an earlier shortage does not count") {
    for (const std::uint64_t bytes : {gib, short_bytes, gib}) {
      context->purge_above_bytes = bytes;
      CHECK(purged_within(seconds{bytes == gib ? 2 : 290}, left).empty());
    }
  }
  context->purge_above_bytes = short_bytes;
  CHECK(purged_within(seconds{298}, left).empty());
  CHECK(purged_within(seconds{12}, left) == oldest);
}

TEST_CASE_METHOD(purge_order_fixture, "completed tasks are purged first, then failed ones, and last those with keys") {
  v1::TaskSpec unique;
  unique.mutable_unique()->set_key("once");
  unique.mutable_unique()->set_lasting(v1::Unique::ALWAYS);
  v1::TaskSpec chosen;
  chosen.set_idempotency_key(GENERATE("invoice-17", "0123456789abcdef0123456789abcdef"));
  v1::TaskSpec generated;
  generated.set_idempotency_key(GENERATE("0123456789abcdef0123-41", "call/0123456789abcdef/7"));
  const std::vector<std::uint64_t> oldest_first{
      finished(v1::TASK_STATE_COMPLETED, unique), finished(v1::TASK_STATE_COMPLETED, chosen),
      finished(v1::TASK_STATE_FAILED), finished(v1::TASK_STATE_COMPLETED, generated),
      finished(v1::TASK_STATE_COMPLETED)};
  advance(std::chrono::seconds{121});
  auto left = oldest_first;
  for (const std::size_t next : {3U, 4U, 2U, 0U, 1U})
    CHECK(purged_for(50'000, left) == std::vector<std::uint64_t>{oldest_first[next]});
  check_tables();
}

TEST_CASE_METHOD(purge_order_fixture, "failures and events keep a share that shrinks with the tasks that hold keys") {
  for (int i = 0; i < 3; ++i) create(500);
  std::vector<std::uint64_t> oldest_first{finished(v1::TASK_STATE_FAILED), finished(v1::TASK_STATE_FAILED)};
  for (int i = 0; i < 10; ++i) {
    v1::TaskSpec keyed;
    keyed.set_idempotency_key("invoice-" + std::to_string(i));
    oldest_first.push_back(finished(v1::TASK_STATE_COMPLETED, keyed));
  }
  advance(std::chrono::seconds{121});
  auto left = oldest_first;
  // One failure fits into an eighth of ten tasks, and two do not.
  for (const std::size_t next : {0U, 2U})
    CHECK(purged_for(50'000, left) == std::vector<std::uint64_t>{oldest_first[next]});
  CHECK(first_event() == 1);
  CHECK(purged_for(250'000, left).size() == 3);
  CHECK(purged_for(90'000, left) == std::vector<std::uint64_t>{oldest_first[1]});
  check_tables();
}

TEST_CASE_METHOD(purge_order_fixture, "the census estimates many tasks from a sample, and finds a single failure") {
  std::vector<std::uint64_t> canceled;
  for (int i = 0; i < 5; ++i) {
    v1::CancelTasksRequest request;
    const auto made = create(500);
    for (const auto& item : made.items()) request.add_task_ids(canceled.emplace_back(item.task_id()));
    REQUIRE(ask<v1::CancelTasksResponse>(tasks(), request));
    advance(std::chrono::seconds{1});
  }
  const std::uint64_t failed = finished(v1::TASK_STATE_FAILED);
  const auto found = core::history_census{}.step(store.tables(), 0).value();
  const auto oldest = core::read_finished_task(store.tables(), canceled.front(), 0).value();
  const core::history_part& completed = found.of(core::history_class::completed);
  CHECK(completed.since_unix_ms == oldest.ended_unix_ms);
  CHECK(completed.bytes == Approx(canceled.size() * oldest.bytes).epsilon(0.05));
  CHECK(found.of(core::history_class::failed).since_unix_ms == get(failed).status().finished_unix_ms());
  CHECK(found.of(core::history_class::with_live_key).since_unix_ms == 0);
}

TEST_CASE_METHOD(purge_order_fixture, "events that a webhook has not received are purged after everything else") {
  for (int i = 0; i < 2; ++i) create(500);
  v1::SetWebhookRequest request;
  request.mutable_webhook()->set_name("chat");
  request.mutable_webhook()->set_url("http://127.0.0.1:9/");  // this node has no poster
  const auto made = ask<v1::SetWebhookResponse>(of<event_bus_actor>(runtime->directory().event_bus), request);
  REQUIRE(made);
  const std::uint64_t undelivered = made->webhook().cursor() + 1;
  for (int i = 0; i < 4; ++i) create(500);  // more than the events' share
  std::vector<std::uint64_t> left{finished(v1::TASK_STATE_FAILED), finished(v1::TASK_STATE_COMPLETED)};
  advance(std::chrono::seconds{121});
  CHECK(purged_for(150'000, left).size() == 2);  // more than one task and the delivered events take
  CHECK(first_event() == undelivered);
  purged_for(10'000, left);
  CHECK(first_event() > undelivered);
  check_tables();
}

}  // namespace hive
