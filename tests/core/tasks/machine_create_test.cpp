#include "core/checker/check.hpp"
#include "core/state/machine_state.hpp"
#include "core/state/task_state.hpp"
#include "tests/core/machine/machine_fixture.hpp"

using namespace hive;
using namespace hive::core;
using names = std::vector<std::string>;

TEST_CASE("a new task is queued and says so") {
  machine_fixture hive;
  const auto outcome = hive.create(hive.spec());
  REQUIRE(is_ok(outcome.status()));
  CHECK(outcome.id() == make_id(1, 1));
  CHECK(outcome.state() == v1::TASK_STATE_QUEUED);
  CHECK(hive.event_names() == names{"task.created", "task.queued"});
  CHECK(hive.out.events[0].task().state() == v1::TASK_STATE_QUEUED);
  CHECK(hive.out.events[0].task().type() == "analysis");
  const auto status = hive.status(outcome.id());
  CHECK(status.reason() == v1::REASON_WAITS_FOR_WORKER);
  CHECK(status.created_seq() == 1);
  CHECK(hive.rules.startable() == 1);
  CHECK(hive.count(v1::TASK_STATE_QUEUED) == 1);
}

TEST_CASE("a task with a time in the future waits for it") {
  machine_fixture hive;
  auto spec = hive.spec();
  spec.set_not_before_unix_ms(hive.now + 500);
  const auto task = hive.created(spec);
  CHECK(hive.event_names() == names{"task.created"});
  CHECK(hive.out.events[0].task().due_unix_ms() == hive.now + 500);
  CHECK(hive.status(task).state() == v1::TASK_STATE_SCHEDULED);
  CHECK(hive.status(task).reason() == v1::REASON_NOT_BEFORE);
  CHECK(hive.rules.next_due_unix_ms(hive.tables) == hive.now + 500);
  hive.now += 499;
  CHECK(hive.tick().count() == 0);
  hive.now += 1;
  CHECK(hive.tick().count() == 1);
  CHECK(hive.event_names() == names{"task.queued"});
  CHECK(hive.status(task).state() == v1::TASK_STATE_QUEUED);
}

TEST_CASE("a delay counts from the command that creates the task") {
  machine_fixture hive;
  auto spec = hive.spec();
  spec.set_delay_ms(500);
  // Beside a time the later of the two counts.
  const std::int64_t not_before = GENERATE(0, 1'000'100, 1'000'900);
  spec.set_not_before_unix_ms(not_before);
  const auto task = hive.created(spec);
  const auto due = std::max<std::int64_t>(hive.now + 500, not_before);
  CHECK(hive.status(task).state() == v1::TASK_STATE_SCHEDULED);
  CHECK(hive.status(task).due_unix_ms() == due);
  hive.now = due;
  hive.tick();
  CHECK(hive.status(task).state() == v1::TASK_STATE_QUEUED);
  // A retry does not wait again.
  hive.cancel(task);
  hive.retry(task);
  CHECK(hive.status(task).state() == v1::TASK_STATE_QUEUED);
}

TEST_CASE("the same idempotency key creates once") {
  machine_fixture hive;
  auto spec = hive.spec();
  spec.set_idempotency_key("order 7");
  const auto task = hive.created(spec);
  const auto before = hive.tables;
  const auto again = hive.create(spec);
  CHECK(again.id() == task);
  CHECK(again.is_replay());
  CHECK(hive.out.events.empty());
  hive.rules.flush(hive.tables);
  auto flushed_before = before;
  CHECK(hive.tables.size(table::task_spec) == flushed_before.size(table::task_spec));

  hive.cancel(task);
  REQUIRE(is_ok(hive.purge(task).status()));
  const auto anew = hive.create(spec);
  CHECK_FALSE(anew.is_replay());
  CHECK(anew.id() != task);
}

TEST_CASE("the same idempotency key with other content is refused and names its holder") {
  machine_fixture hive;
  const auto create = [&](std::uint64_t content_hash) {
    v1::Command command;
    *command.mutable_create_task()->mutable_spec() = hive.spec();
    command.mutable_create_task()->mutable_spec()->set_idempotency_key("order 7");
    command.mutable_create_task()->set_content_hash(content_hash);
    return hive.apply(command);
  };
  SECTION("when both are known") {
    const auto task = create(1).id();
    const auto refused = create(2);
    CHECK(refused.status().code() == v1::ERROR_CODE_ALREADY_EXISTS);
    CHECK(refused.status().field() == "spec.idempotency_key");
    CHECK_THAT(refused.status().message(), Catch::Contains("belongs to task " + to_string(task_id{task})));
    CHECK(create(1).is_replay());
  }
  SECTION("but not where one of the two comes from an older version") {
    create(0);
    CHECK(create(2).is_replay());
  }
}

TEST_CASE("a spec that is not normalized is refused with its field") {
  machine_fixture hive;
  auto spec = hive.spec();
  std::string field;
  SECTION("no type") {
    spec.clear_type();
    field = "spec.type";
  }
  SECTION("unsorted capabilities") {
    spec.add_required_capabilities("b");
    spec.add_required_capabilities("a");
    field = "spec.required_capabilities[1]";
  }
  SECTION("a capability twice") {
    spec.add_required_capabilities("a");
    spec.add_required_capabilities("a");
    field = "spec.required_capabilities[1]";
  }
  SECTION("an empty label") {
    spec.add_labels();
    field = "spec.labels[0].key";
  }
  SECTION("a large payload") {
    spec.set_payload(std::string(core_limits{}.payload_bytes_max + 1, 'x'));
    field = "spec.payload";
  }
  SECTION("a step") {
    spec.set_plan_id(1);
    field = "spec.plan_id";
  }
  SECTION("too many attempts") {
    spec.mutable_retry()->set_max_attempts(1001);
    field = "spec.retry.max_attempts";
  }
  SECTION("a negative timeout") {
    spec.mutable_timeouts()->set_run_ms(-1);
    field = "spec.timeouts.run_ms";
  }
  const auto outcome = hive.create(spec);
  CHECK(outcome.status().code() == v1::ERROR_CODE_INVALID_ARGUMENT);
  CHECK(outcome.status().field() == field);
  CHECK(hive.tables == machine_fixture{}.tables);
}

TEST_CASE("the number of signatures is limited") {
  core_limits limits;
  limits.signatures_max = 2;
  machine_fixture hive{limits};
  hive.created(hive.spec("a"));
  hive.created(hive.spec("b"));
  CHECK(hive.create(hive.spec("c")).status().code() == v1::ERROR_CODE_RESOURCE_EXHAUSTED);
  CHECK(is_ok(hive.create(hive.spec("a")).status()));
}

TEST_CASE("signatures without tasks make room for new ones, for the workers as well") {
  core_limits limits;
  limits.signatures_max = 3;
  machine_fixture hive{limits};
  auto gpu = hive.worker_spec("gpu");
  gpu.add_task_types("type-7");
  const auto picky = hive.register_worker(gpu).worker();
  const auto any = hive.registered("any");
  const auto kept = hive.created(hive.spec("kept"));
  // Far more than the limit in a lifetime, never more than two at a time.
  for (int i = 0; i < 20; ++i) {
    const auto task = hive.created(hive.spec("type-" + std::to_string(i)));
    CHECK(hive.rules.has_ready_for({picky.id()}) == (i == 7));
    if (i == 7) CHECK(hive.leased(picky) == std::vector{task});
    REQUIRE(is_ok(hive.cancel(task).status()));
    if (i == 7) REQUIRE(is_ok(hive.confirm_cancel(picky, task).status()));
    CHECK(hive.count(v1::TASK_STATE_CANCELED, "type-" + std::to_string(i)) == 1);
    REQUIRE(is_ok(hive.purge(task).status()));
    hive.rules.flush(hive.tables);
    CHECK(check(hive.tables).violations_size() == 0);
    if (i % 5 == 4) REQUIRE(hive.rules.load(hive.tables));
  }
  CHECK(hive.tables.size(table::signature) == 3);
  CHECK(hive.leased(any) == std::vector{kept});
  CHECK(hive.count(v1::TASK_STATE_LEASED, "kept") == 1);
  CHECK(hive.count(v1::TASK_STATE_CANCELED, "type-3") == 0);
  hive.created(hive.spec("a"));
  hive.created(hive.spec("b"));
  CHECK(hive.create(hive.spec("c")).status().code() == v1::ERROR_CODE_RESOURCE_EXHAUSTED);
}
