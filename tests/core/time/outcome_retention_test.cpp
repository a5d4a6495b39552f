// How long a task is kept, by its outcome.
#include <catch2/catch.hpp>

#include "tests/core/deliveries/deliveries_fixture.hpp"
#include "tests/core/machine/machine_fixture.hpp"

namespace hive::core {
namespace {

template <class Settings>
Settings kept_for(Settings settings, std::int64_t completed_ms, std::int64_t failed_ms, std::int64_t canceled_ms = 0) {
  settings.mutable_retention()->set_completed_ms(completed_ms);
  settings.mutable_retention()->set_failed_ms(failed_ms);
  settings.mutable_retention()->set_canceled_ms(canceled_ms);
  return settings;
}

struct outcome_retention_fixture : machine_fixture {
  using machine_fixture::machine_fixture;

  v1::Outcome set_default_queue(v1::Queue queue) {
    queue.set_name("default");
    v1::Command command;
    *command.mutable_set_queue()->mutable_queue() = std::move(queue);
    return apply(std::move(command));
  }
  void end_as(std::uint64_t id, v1::TaskState state) {
    if (state == v1::TASK_STATE_CANCELED) {
      cancel(id);
    } else {
      update(id, v1::TASK_STATE_RUNNING);
      update(id, state);
    }
    REQUIRE(status(id).state() == state);
  }
  void check_purged_after(std::uint64_t id, std::int64_t ms) {
    now += ms - 1;
    tick();
    CHECK(has_task(id));
    ++now;
    tick();
    CHECK_FALSE(has_task(id));
  }
};

TEST_CASE_METHOD(outcome_retention_fixture,
                 "the time for an outcome is the task's, then its queue's, then a general one") {
  v1::Queue queue = kept_for(v1::Queue{}, 3'000, 4'000);
  const std::int64_t general_ms = GENERATE(0, 5'000);
  queue.set_retention_ms(general_ms);
  REQUIRE(is_ok(set_default_queue(queue).status()));
  const auto check_outcome = [this](v1::TaskState state, std::int64_t ms) {
    const auto id = created(kept_for(spec(), 2'000, 0));
    end_as(id, state);
    check_purged_after(id, ms);
  };
  check_outcome(v1::TASK_STATE_COMPLETED, 2'000);
  check_outcome(v1::TASK_STATE_FAILED, 4'000);
  check_outcome(v1::TASK_STATE_CANCELED, general_ms != 0 ? general_ms : core_limits{}.retention_ms);
}

TEST_CASE_METHOD(outcome_retention_fixture, "a retried task is kept by its last outcome") {
  const std::int64_t completed_ms = GENERATE(1'000, 9'000);
  const auto id = created(kept_for(spec(), completed_ms, 5'000));
  end_as(id, v1::TASK_STATE_FAILED);
  REQUIRE(is_ok(retry(id).status()));
  end_as(id, v1::TASK_STATE_COMPLETED);
  check_purged_after(id, completed_ms);
}

TEST_CASE_METHOD(outcome_retention_fixture, "a queue's longer time for an outcome applies to tasks that have ended") {
  set_default_queue(kept_for(v1::Queue{}, 1'000, 0, 1'000));
  const auto id = created();
  end_as(id, v1::TASK_STATE_CANCELED);
  CHECK_THAT(set_default_queue(kept_for(v1::Queue{}, 0, 0, 8'000)).warning(),
             Catch::Contains("drops retention.completed_ms"));
  check_purged_after(id, 8'000);
}

TEST_CASE_METHOD(outcome_retention_fixture, "downtime does not shorten a retention that is longer than the node's") {
  const std::int64_t week_ms = core_limits{}.retention_ms;
  const auto id = created(kept_for(spec(), 0, 5 * week_ms));
  end_as(id, v1::TASK_STATE_FAILED);
  for (int i = 0; i < 2; ++i) {
    now += 3 * week_ms;
    REQUIRE(is_ok(note_gap(week_ms).status()));
  }
  check_purged_after(id, week_ms);
}

TEST_CASE_METHOD(outcome_retention_fixture, "a time for an outcome is from a second to 3650 days") {
  const std::int64_t ms = GENERATE(as<std::int64_t>{}, -1, 999, 3'651LL * 24 * 3'600'000);
  CHECK(create(kept_for(spec(), ms, 0)).status().field() == "spec.retention.completed_ms");
  CHECK(create(kept_for(spec(), 0, ms)).status().field() == "spec.retention.failed_ms");
  CHECK(set_default_queue(kept_for(v1::Queue{}, 0, 0, ms)).status().field() == "queue.retention.canceled_ms");
}

TEST_CASE_METHOD(outcome_retention_fixture, "a retention by outcome does not cut the time of a unique key short") {
  set_default_queue(kept_for(v1::Queue{}, 1'000, 0));
  v1::TaskSpec throttled = spec();
  throttled.mutable_unique()->set_key("scan");
  throttled.mutable_unique()->set_lasting(v1::Unique::ALWAYS);
  throttled.mutable_unique()->set_on_conflict(v1::Unique::RETURN);
  throttled.mutable_unique()->set_for_ms(60'000);
  const auto id = created(throttled);
  end_as(id, v1::TASK_STATE_COMPLETED);
  check_purged_after(id, 60'000);
}

TEST_CASE_METHOD(deliveries_fixture, "a task that completes with lost work is kept like a failed task") {
  const std::uint64_t id = run(kept_for(holder_spec(), 1'000, 9'000));
  v1::TaskReport loss = step_report(id, step_named("say.state:1"));
  loss.mutable_record()->mutable_step()->set_dropped_message("signal say: no funds");
  sent(id, loss);
  finish(id);
  pass(5'000);
  CHECK(task(id).state() == v1::TASK_STATE_COMPLETED);
  CHECK(task(id).has_lost_work());
  pass(6'000);
  CHECK_FALSE(views::read_status(tables, id).has_value());
}

TEST_CASE_METHOD(journal_fixture, "an array that completes with a failed item is kept like a failed task") {
  v1::TaskSpec many = kept_for(of_type("child"), 1'000, 9'000);
  fan_out(many, 1, 1);
  v1::Command command;
  *command.mutable_create_task()->mutable_spec() = many;
  const std::uint64_t array = applied(command).id();
  give_up(take().at(0).task_id());
  pass(5'000);
  CHECK(task(array).state() == v1::TASK_STATE_COMPLETED);
  pass(5'000);
  CHECK_FALSE(views::read_status(tables, array).has_value());
}

TEST_CASE_METHOD(journal_fixture, "a child outlasts its own retention only while a retry of its parent needs it") {
  const std::uint64_t parent = run();
  const v1::TaskSpec child = kept_for(of_type("child"), 1'000, 1'000);
  const std::uint64_t completed = call(parent, child, 1).child_task_id();
  const std::uint64_t broken = call(parent, child, 2).child_task_id();
  take();
  finish(completed, "7");
  give_up(broken);
  give_up(parent, 2);
  pass(3'000);
  CHECK_FALSE(views::read_status(tables, completed).has_value());
  CHECK(entries(parent).at(0).value() == "7");
  CHECK(views::read_status(tables, broken).has_value());
  purge_task(parent);
  pass(62'000);
  CHECK_FALSE(views::read_status(tables, broken).has_value());
}

}  // namespace
}  // namespace hive::core
