// The order in which entities get slots.
#include <catch2/catch.hpp>
#include <cstdint>
#include <vector>

#include "core/records/ticket_rows.hpp"
#include "tests/core/deliveries/deliveries_fixture.hpp"

namespace hive::core {
namespace {

using task_ids = std::vector<std::uint64_t>;

struct turns_fixture : deliveries_fixture {
  static v1::TaskSpec labeled() {
    v1::TaskSpec made = of_type("function");
    v1::Label& label = *made.add_labels();
    label.set_key("team");
    label.set_value("chat");
    return made;
  }
  static v1::TaskSpec with_gpus(std::uint32_t units) {
    v1::TaskSpec made = labeled();
    made.add_limits()->set_name("gpu");
    made.mutable_limits(0)->set_units(units);
    return made;
  }
  std::uint64_t idle_entity(const v1::TaskSpec& made = labeled()) {
    const auto id = run(made);
    idle(id, 0);
    return id;
  }
  std::uint64_t newcomer() { return create_task("function", labeled()); }
  void set_aging(std::int64_t aging_ms) {
    v1::Command command;
    command.mutable_set_queue()->mutable_queue()->set_name("default");
    command.mutable_set_queue()->mutable_queue()->set_aging_ms(aging_ms);
    applied(command);
    tick_all();
  }
  void set_priority(std::uint64_t id, std::int32_t priority) {
    v1::Command command;
    command.mutable_move_task()->set_task_id(id);
    command.mutable_move_task()->set_priority(priority);
    applied(command);
  }
  /// Also checks that a node which has just restarted writes the same rows.
  task_ids leased(std::uint32_t slots = 10) {
    v1::Command command;
    command.set_time_unix_ms(now);
    command.mutable_offer_slots()->set_worker_id(worker.id());
    command.mutable_offer_slots()->set_session(worker.session());
    command.mutable_offer_slots()->set_slots(slots);
    memory_tables copied = tables.inner;
    machine restarted;
    REQUIRE(restarted.load(copied));
    effects ignored;
    restarted.apply(command, copied, ignored);
    restarted.flush(copied);
    applied(command);
    CHECK(copied == tables.inner);
    task_ids found;
    for (const auto& made : out.assignments) found.push_back(made.message.task_id());
    return found;
  }
};

}  // namespace

TEST_CASE_METHOD(turns_fixture, "entities and new tasks start in the order in which their work arrived") {
  set_aging(GENERATE(0, 1'000));
  const auto oldest = idle_entity();
  pass(5'000);
  const auto younger = idle_entity();
  pass(5'000);
  const auto early = newcomer();
  signal(younger, "say");
  signal(oldest, "say");
  const auto late = newcomer();
  signal(younger, "say");  // it keeps its place
  CHECK(leased() == task_ids{early, younger, oldest, late});
}

TEST_CASE_METHOD(turns_fixture, "an entity that wakes in an empty queue has not aged while it was idle") {
  set_aging(1'000);
  const auto entity = idle_entity();
  pass(5'000);
  signal(entity, "say");
  const auto urgent = newcomer();
  set_priority(urgent, 1);
  CHECK(leased() == task_ids{urgent, entity});
}

TEST_CASE_METHOD(turns_fixture, "entities whose inboxes are never empty take turns") {
  const v1::TaskReport last = GENERATE(restarting(), suspension({}), suspension({signal_named("say", 1)}));
  const task_ids entities{idle_entity(), idle_entity(), idle_entity()};
  for (const auto id : entities) signal(id, "say");
  for (int round = 0; round < 3; ++round) {
    for (const auto id : entities) {
      REQUIRE(leased(1) == task_ids{id});
      sent(id, last);
    }
  }
}

TEST_CASE_METHOD(turns_fixture, "a started workflow or handler continues before a backlog") {
  const auto workflow = run();
  suspend(workflow, {signal_named("say", 1)});
  const auto entity = idle_entity();
  signal(entity, "say");
  take();
  const auto receiver = ask_and_wait(entity, 0);
  const auto backlog = newcomer();
  signal(workflow, "say");
  signal(entity, "say");
  reply(receiver, 1, "1");
  CHECK(leased() == task_ids{workflow, entity, backlog});
}

TEST_CASE_METHOD(turns_fixture, "an entity that waits for its turn can reserve units of a limit") {
  v1::WorkerSpec code = worker.spec();
  for (v1::WorkflowType& workflow : *code.mutable_workflows()) workflow.set_keeps_limits(false);  // or it needs none
  replace_worker(code);
  v1::Command command;
  command.mutable_set_limit()->mutable_limit()->set_name("gpu");
  command.mutable_set_limit()->mutable_limit()->set_max_running(2);
  applied(command);
  const auto entity = idle_entity(with_gpus(2));
  const auto holder = create_task("holder", with_gpus(1));
  signal(entity, "say");
  REQUIRE(tables.inner.get(table::meta, ticket_row(entity)));
  pass(11'000);
  const auto small = create_task("small", with_gpus(1));
  REQUIRE(leased() == task_ids{holder});
  SECTION("it gets the freed unit") {
    idle(holder, 0);
    CHECK(leased() == task_ids{entity});
  }
  SECTION("a lower priority ends the reservation") {
    set_priority(entity, -1);
    CHECK(leased() == task_ids{small});
  }
}

TEST_CASE_METHOD(messages_fixture, "an entity that is not guarded keeps the place of its creation") {
  use_plain_runs();
  const auto id = run();
  sent(id, publishing({{"state", "[7]"}}, 0, suspension({signal_named("say", 1)})));
  create_task("function", of_type("function"));
  signal(id, "say");
  CHECK(take().at(0).task_id() == id);
}

TEST_CASE_METHOD(turns_fixture, "an entity that waits for its turn is treated like any queued task") {
  const auto entity = idle_entity();
  pass(5'000);
  const auto early = newcomer();
  signal(entity, "say");
  const auto late = newcomer();
  SECTION("lists show and count it") {
    v1::ListTasksRequest request;
    request.add_states(v1::TASK_STATE_QUEUED);
    request.set_limit(1);
    request.set_with_counts(true);
    request.set_newest_first(GENERATE(false, true));
    if (GENERATE(false, true)) *request.mutable_labels() = labeled().labels();
    task_ids found;
    for (int pages = 0; pages < 3; ++pages) {
      const auto page = list_tasks(tables.inner, request, now);
      REQUIRE(page);
      CHECK(page->counts().total() == 3);
      for (const v1::Task& one : page->tasks()) found.push_back(one.id());
      request.set_page_token(page->next_page_token());
    }
    CHECK(found == (request.newest_first() ? task_ids{late, early, entity} : task_ids{early, entity, late}));
  }
  SECTION("its queue can be sorted") {
    set_aging(1'000);
    CHECK(leased() == task_ids{early, entity, late});
  }
  SECTION("it can get another priority") {
    set_priority(entity, 1);
    CHECK(leased() == task_ids{entity, early, late});
  }
  SECTION("a move does not give it the age of its creation") {
    set_aging(1'000);
    set_priority(entity, -1);
    CHECK(leased() == task_ids{early, late, entity});
  }
  SECTION("it can be canceled") {
    cancel_and_confirm(entity);
    CHECK_FALSE(tables.inner.get(table::meta, ticket_row(entity)));
  }
  SECTION("the checker finds a stray ticket") {
    tables.inner.put(table::meta, ticket_owner_row(late + 1), key{}.u64(entity));
    CHECK(check(tables.inner).violations_size() == 1);
  }
}

}  // namespace hive::core
