// Retention per queue, and the command that purges events for room.
#include "core/checker/check.hpp"
#include "core/machine/commands.hpp"
#include "core/queries/history.hpp"
#include "tests/core/machine/machine_fixture.hpp"

namespace hive::core {
namespace {

constexpr std::int64_t node_retention_ms = core_limits{}.retention_ms;

struct retention_fixture : machine_fixture {
  static v1::Command retention_command(const std::string& queue, std::int64_t ms) {
    v1::Command command;
    command.mutable_set_queue()->mutable_queue()->set_name(queue);
    command.mutable_set_queue()->mutable_queue()->set_retention_ms(ms);
    return command;
  }
  std::uint64_t finished_in(const std::string& queue) {
    auto wanted = spec();
    wanted.set_queue(queue);
    const auto id = created(wanted);
    REQUIRE(is_ok(cancel(id).status()));
    return id;
  }
  void pass(std::int64_t ms) {
    now += ms;
    while (tick().count() > 0) continue;
    rules.flush(tables);
    CHECK(check(tables).violations().empty());
  }
};

}  // namespace

TEST_CASE_METHOD(retention_fixture, "a queue keeps its finished tasks shorter or longer than the node does") {
  apply(retention_command("brief", 60'000));
  apply(retention_command("audit", 2 * node_retention_ms));
  const auto brief = finished_in("brief");
  const auto usual = finished_in("");
  const auto audit = finished_in("audit");
  pass(59'999);
  CHECK(has_task(brief));
  pass(1);
  CHECK_FALSE(has_task(brief));
  CHECK(has_task(usual));
  pass(node_retention_ms);
  CHECK_FALSE(has_task(usual));
  CHECK(has_task(audit));
  pass(node_retention_ms);
  CHECK_FALSE(has_task(audit));
}

TEST_CASE_METHOD(retention_fixture, "a longer retention also keeps the tasks that have already finished") {
  apply(retention_command("default", 60'000));
  const auto task = finished_in("");
  apply(retention_command("default", 120'000));
  pass(60'000);
  CHECK(has_task(task));
  pass(60'000);
  CHECK_FALSE(has_task(task));
}

TEST_CASE_METHOD(retention_fixture, "a queue's retention is checked") {
  CHECK(apply(retention_command("q", GENERATE(-1, 999))).status().field() == "queue.retention_ms");
}

TEST_CASE_METHOD(retention_fixture, "a task with a short retention is purged for room first, without older events") {
  apply(retention_command("brief", 600'000));
  const auto usual = finished_in("");
  const std::int64_t usual_end = now;
  now += 1'000;
  const auto brief = finished_in("brief");
  const auto found = find_ended_tasks(tables, {}, {now + 1, node_retention_ms, 1});
  CHECK(found.ids == std::vector{brief});
  CHECK(found.ended_unix_ms < usual_end);
  CHECK(find_ended_tasks(tables, found.looked_to, {now + 1, node_retention_ms, 1}).ids == std::vector{usual});
}

TEST_CASE_METHOD(retention_fixture, "events are purged exactly up to a number, and the newest one stays") {
  for (int i = 0; i < 10; ++i) publish("x");
  v1::Command command;
  command.mutable_purge_events()->set_before_seq(4);
  CHECK(apply(command).count() == 3);
  CHECK(events_since(tables, 0).first == 4);
  CHECK(apply(command).count() == 0);
  command.mutable_purge_events()->set_before_seq(1'000);
  CHECK(apply(command).count() == 6);
  CHECK(events_since(tables, 0).count() == 1);
  pass(0);
}

}  // namespace hive::core
