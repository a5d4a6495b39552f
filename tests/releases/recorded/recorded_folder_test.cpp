// This version opens the data folder of a release.
#include <catch2/catch.hpp>
#include <functional>

#include "core/checker/check.hpp"
#include "core/machine/machine.hpp"
#include "core/queries/queries.hpp"
#include "core/queries/usage_lists.hpp"
#include "core/state/rules_level.hpp"
#include "core/views/usage_summary.hpp"
#include "tests/integration/support/node_fixture.hpp"
#include "tests/releases/recorded/recording.hpp"

namespace hive::test {
namespace {

std::vector<std::string> violations_in(const core::table_reader& tables) {
  const v1::CheckResponse checked = core::check(tables);
  return {checked.violations().begin(), checked.violations().end()};
}

/// Reads every task with its payload, result and log, and every plan with its steps.
std::vector<v1::Task> read_all_tasks(const core::table_reader& tables) {
  std::vector<v1::Task> tasks;
  v1::ListTasksRequest request;
  do {
    const auto page = core::list_tasks(tables, request, 0);
    REQUIRE(page);
    for (const v1::Task& listed : page->tasks()) {
      const auto task = core::get_task(tables, task_id{listed.id()}, true, true);
      REQUIRE(task);
      tasks.push_back(*task);
      v1::GetTaskLogsRequest logs;
      logs.set_task_id(listed.id());
      const auto lines = core::get_task_logs(tables, logs);
      REQUIRE(lines);
      CHECK(lines->next_offset() == listed.status().log_bytes());
      if (!listed.status().is_plan_parent()) continue;
      v1::GetPlanStatusRequest plan;
      plan.set_plan_id(listed.id());
      plan.set_with_steps(true);
      const auto steps = core::get_plan_status(tables, plan);
      REQUIRE(steps);
      CHECK(static_cast<std::uint32_t>(steps->steps_size()) == steps->plan().spec().step_count());
    }
    request.set_page_token(page->next_page_token());
  } while (!request.page_token().empty());
  return tasks;
}

template <class Records>
std::uint64_t count_of(const Records& records) {
  return static_cast<std::uint64_t>(records.size());
}

void check_other_records(const core::table_reader& tables) {
  using core::table;
  CHECK(count_of(core::list_workers(tables, {})->workers()) == tables.size(table::worker));
  CHECK(count_of(core::list_tokens(tables).tokens()) == tables.size(table::token));
  CHECK(count_of(core::list_webhooks(tables, {})->webhooks()) == tables.size(table::webhook));
  CHECK(count_of(core::list_bulk_changes(tables, {})->changes()) == tables.size(table::bulk_change));
  const auto schedules = core::list_schedules(tables, {});
  CHECK(count_of(schedules->schedules()) == tables.size(table::schedule));
  for (const v1::Schedule& schedule : schedules->schedules()) CHECK(core::get_schedule(tables, schedule.spec().name()));
  core::machine loaded{core::core_limits{}};
  REQUIRE(loaded.load(tables));
  core::usage_summary usage;
  usage.apply(loaded.take_usage_changes());
  CHECK(core::list_limits(tables, {}, std::bind_front(&core::usage_summary::limits_after, &usage)));
  CHECK(core::list_queues(tables, {}, std::bind_front(&core::usage_summary::queues_after, &usage)));
  CHECK(core::list_holds(tables, {}));
  v1::ReadEventsRequest events;
  events.set_after_seq(core::summarize(tables).event_seq_first() - 1);
  events.set_limit(100);
  CHECK(core::read_events(tables, events)->events_size() == 100);
}

/// A node must not post to an address that the test does not own.
void require_paused_webhooks(const core::table_reader& tables) {
  const auto listed = core::list_webhooks(tables, {});
  for (const v1::Webhook& webhook : listed->webhooks()) {
    REQUIRE(webhook.is_paused());
    REQUIRE(webhook.url().starts_with("http://127.0.0.1:"));
  }
}

}  // namespace

TEST_CASE("the data folder of each release opens whole and is converted to the newest rules") {
  const recording recorded = GENERATE(from_range(expected_recordings()));
  INFO(recorded.name());
  std::vector<v1::Task> tasks;
  {
    const temporary_folder folder;
    unpack_recording(recorded.name(), folder.path());
    const auto store = open_recorded_store(folder.path() / "data");
    const auto tables = store->read();
    tasks = read_all_tasks(*tables);
    REQUIRE(tasks.size() > 20);
    require_paused_webhooks(*tables);
  }

  node server;
  REQUIRE(server.stop() == 0);
  std::filesystem::remove_all(server.data_folder());
  unpack_recording(recorded.name(), server.folder());
  server.start();
  v1::TaskSpec spec = task_of("noop");
  spec.set_queue("upgraded");  // the recorded queues may be full
  const auto made = server.connect()->create_task(spec);
  if (!made) FAIL(to_string(made.failure()));
  CHECK(server.ctl({"debug", "check"}).status == 0);
  REQUIRE(server.stop() == 0);

  const auto store = open_recorded_store(server.data_folder());
  const auto tables = store->read();
  core::machine rules;
  REQUIRE(rules.load(*tables));
  CHECK(rules.rules_level() == core::rules_level_max);
  CHECK(violations_in(*tables) == std::vector<std::string>{});
  read_all_tasks(*tables);
  check_other_records(*tables);
  for (const v1::Task& before : tasks) {
    INFO("task " << before.id());
    const auto after = core::get_task(*tables, task_id{before.id()}, true, true);
    REQUIRE(after);
    CHECK(after->status().created_unix_ms() == before.status().created_unix_ms());
    if (before.status().state() != v1::TASK_STATE_COMPLETED) continue;
    CHECK(after->spec().payload() == before.spec().payload());
    CHECK(after->result().payload() == before.result().payload());
  }
}

}  // namespace hive::test
