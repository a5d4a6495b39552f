// What the writer does whoever puts its entries into order: a node that stands alone, or the members of a cluster (of
// one, which is its own majority).
#include "actors/writer/writer.hpp"

#include "core/state/assignment_size.hpp"
#include "core/state/rules_level.hpp"
#include "core/time/timer_rules.hpp"
#include "tests/actors/writer/writing_node.hpp"
#include "tests/core/plans/flagged_plans.hpp"
#include "tests/scenario_files.hpp"

namespace hive {
namespace {

struct writer_fixture : test::writing_node {
  writer_fixture() : writing_node(GENERATE(false, true)) {}

  /// An array of so many items of 1 MiB.
  void create_large_items(int count) {
    v1::CreateTasksRequest request;
    auto& spec = *request.add_specs();
    spec.set_type("noop");
    spec.set_payload(std::string(1 << 20, '1'));
    spec.mutable_fan_out()->set_range_first(1);
    spec.mutable_fan_out()->set_range_last(count);
    REQUIRE(ask<v1::CreateTasksResponse>(tasks(), request));
  }
};

}  // namespace

TEST_CASE_METHOD(writer_fixture,
                 "a command whose rule throws is refused alone, and its neighbours are written with it") {
  begin();
  const int before = store.commits();
  const auto found = create_together({"one", "poison", "three"});
  CHECK(is_ok(found[0]));
  CHECK(found[1].code() == v1::ERROR_CODE_INTERNAL);
  CHECK(found[1].message().find("thrown by the test") != std::string::npos);
  CHECK_THAT(test::text_of(folder.path() / "refused-command.txt"), Catch::Contains("title: \"poison\""));
  CHECK(is_ok(found[2]));
  CHECK(store.commits() == before + 1);
  CHECK(is_ok(create_together({"four"})[0]));
  check_tables();
}

TEST_CASE_METHOD(writer_fixture,
                 "a store that fails is everybody's answer, leaves nothing behind, and is tried again") {
  begin();
  create(1);
  const auto tasks_before = store.tables().size(core::table::task_spec);
  throw_at("three", core::table_error(errc::data_loss, "thrown by the test"));
  for (const auto& status : create_together({"two", "three"})) CHECK_FALSE(is_ok(status));
  CHECK(store.tables().size(core::table::task_spec) == tasks_before);
  store.on_put({});
  advance(std::chrono::milliseconds(1000));
  await_leadership();
  for (const auto& status : create_together({"two", "three"})) CHECK(is_ok(status));
  check_tables();
}

TEST_CASE_METHOD(writer_fixture, "a store that is nearly full refuses new work and lets work end") {
  begin();
  const auto created = create(2);
  const auto worker = connect_worker("w", 1);
  REQUIRE(worker.inbox->assignments.size() == 1);
  store.set_nearly_full(true);
  CHECK(create_together({"more"})[0].code() == v1::ERROR_CODE_RESOURCE_EXHAUSTED);
  const auto done = complete(worker, created.items(0).task_id(), 1);
  REQUIRE(done);
  CHECK(is_ok(done->items(0).status()));
  store.set_nearly_full(false);
  CHECK(is_ok(create_together({"more"})[0]));
  check_tables();
}

TEST_CASE("a member refuses a request that is too large for an entry, and goes on leading") {
  test::writing_node member{true};
  member.begin();
  const auto request = std::make_shared<ledger_request>();
  request->commands.emplace_back().mutable_create_task()->mutable_spec()->set_payload(std::string(65 << 20, '1'));
  const auto refused = member.ask<ledger_reply_ptr>(member.runtime->writer(), request);
  REQUIRE_FALSE(refused);
  CHECK(refused.failure().code == errc::invalid_argument);
  CHECK_THAT(refused.failure().message, Catch::Contains("split it into smaller requests"));
  CHECK(is_ok(member.create_together({"small"})[0]));
}

TEST_CASE_METHOD(writer_fixture, "ready tasks beyond the limit of a cycle are handed out by those that follow") {
  context->config.ledger.batch_commands_max = 4;
  begin();
  for (int i = 0; i < 5; ++i) create(2);
  const auto worker = connect_worker("w", 20);
  CHECK(worker.inbox->assignments.size() == 10);
  check_tables();
}

TEST_CASE_METHOD(writer_fixture, "large assignments go out as their worker reports on those that it has") {
  begin();
  create_large_items(80);
  const auto worker = connect_worker("w", 100);
  advance(std::chrono::milliseconds(300));
  const auto& assigned = worker.inbox->assignments;
  CHECK(assigned.size() == credit_book::unstarted_bytes_max >> 20);
  for (std::size_t i = 0; i < assigned.size(); ++i) {
    CHECK(assigned.size() - i <= (credit_book::unstarted_bytes_max + core::offer_bytes_max) >> 20);
    v1::TaskReport news;
    news.set_task_id(assigned[i].task_id());
    news.set_attempt(1);
    i % 2 == 0 ? static_cast<void>(news.mutable_started()) : static_cast<void>(news.mutable_completed());
    REQUIRE(report(worker, news));
  }
  CHECK(assigned.size() == 80);
  check_tables();
}

TEST_CASE_METHOD(writer_fixture, "workers take turns when an entry has no room for the assignments of all") {
  begin();
  std::vector<decltype(connect_worker("w", 1))> workers;
  for (int i = 0; i < 8; ++i) workers.push_back(connect_worker("w" + std::to_string(i), 32));
  create_large_items(96);
  advance(std::chrono::milliseconds(300));
  // The first entries go to all of them, and not to those with the lowest ids until they are full.
  const auto first_task = workers[0].inbox->assignments.at(0).task_id();
  for (const auto& worker : workers) CHECK(worker.inbox->assignments.at(0).task_id() - first_task < 36);
}

TEST_CASE_METHOD(writer_fixture, "the names of inputs count to the size of an assignment") {
  begin();
  v1::CreatePlanRequest plan;
  test::set_plan_flags(*plan.mutable_document());
  v1::PlanStepSpec each;
  for (int i = 0; i < 900; ++i) {
    each.add_needs(std::string(100, 'n') + std::to_string(i));
    plan.mutable_document()->add_steps()->set_name(each.needs(i));
  }
  each.set_name("each");
  each.mutable_task()->set_type("noop");
  each.mutable_task()->mutable_fan_out()->set_range_first(1);
  each.mutable_task()->mutable_fan_out()->set_range_last(400);
  *plan.mutable_document()->add_steps() = each;
  REQUIRE(ask<v1::CreatePlanResponse>(of<caf::actor>(runtime->directory().plan_supervisor), plan));
  const auto worker = connect_worker("w", 400);
  advance(std::chrono::milliseconds(300));
  std::uint64_t bytes = 0;
  for (const auto& assigned : worker.inbox->assignments) bytes += assigned.ByteSizeLong();
  CHECK(bytes > credit_book::unstarted_bytes_max / 2);
  CHECK(bytes < credit_book::unstarted_bytes_max);
}

TEST_CASE_METHOD(writer_fixture, "a task that is created, or made ready by an end, is leased in the same commit") {
  begin();
  const auto worker = connect_worker("w", 1);
  const int before = store.commits();
  const auto created = create(1);
  CHECK(worker.inbox->assignments.size() == 1);
  CHECK(store.commits() == before + 1);
  check_tables();
}

TEST_CASE_METHOD(writer_fixture, "a step is leased in the commit that ends the one it waits for") {
  begin();
  const auto worker = connect_worker("w", 1);
  const auto plan = test::chain_of({"first", "second", "third"});
  REQUIRE(ask<v1::CreatePlanResponse>(of<caf::actor>(runtime->directory().plan_supervisor), plan));
  for (std::size_t i = 0; i < 2; ++i) {
    REQUIRE(worker.inbox->assignments.size() == i + 1);
    const auto task = worker.inbox->assignments[i].task_id();
    const int before = store.commits();
    REQUIRE(complete(worker, task, 1));
    CHECK(worker.inbox->assignments.size() == i + 2);
    CHECK(store.commits() == before + 1);
  }
  check_tables();
}

TEST_CASE_METHOD(writer_fixture, "a report about a lease that has ended already takes and gives no slot") {
  begin();
  const auto worker = connect_worker("w", 1);
  v1::CreateTasksRequest request;
  auto& spec = *request.add_specs();
  spec.set_type("noop");
  spec.mutable_retry()->set_max_attempts(1);
  spec.mutable_timeouts()->set_run_ms(100);
  const auto created = ask<v1::CreateTasksResponse>(tasks(), request);
  REQUIRE(created);
  REQUIRE(worker.inbox->assignments.size() == 1);
  advance(std::chrono::milliseconds(500));
  create(2);
  CHECK(worker.inbox->assignments.size() == 1);  // its handler has not noticed yet
  v1::TaskReport late;
  late.set_task_id(created->items(0).task_id());
  late.set_attempt(1);
  late.mutable_canceled();
  for (int i = 0; i < 3; ++i) {
    REQUIRE(report(worker, late));
    CHECK(worker.inbox->assignments.size() == 2);
  }
  REQUIRE(complete(worker, worker.inbox->assignments[1].task_id(), 1));
  CHECK(worker.inbox->assignments.size() == 3);
  check_tables();
}

TEST_CASE_METHOD(writer_fixture, "since when a cycle is written can be seen while it is, and only then") {
  const auto none = std::chrono::steady_clock::time_point{};
  begin();
  std::chrono::steady_clock::time_point seen;
  store.on_put([&](core::table, std::string_view) { seen = context->writing_since; });
  const auto began = std::chrono::steady_clock::now();
  create(1);
  CHECK(seen >= began);
  CHECK(context->writing_since.load() == none);
  throw_at("lost", core::table_error(errc::data_loss, "thrown by the test"));
  create_together({"lost"});
  CHECK(context->writing_since.load() == none);
}

TEST_CASE_METHOD(writer_fixture, "a downtime is noted by the first cycle that becomes durable") {
  begin();
  create(1);
  wall_shift_ms = 24LL * 3600 * 1000;
  store.on_put([](core::table where, std::string_view) {
    if (where == core::table::task_spec) throw core::table_error(errc::unavailable, "thrown by the test");
  });
  begin_again();
  create_together({"lost"});
  store.on_put({});
  advance(std::chrono::milliseconds(1000));
  await_leadership();
  REQUIRE(is_ok(create_together({"kept"})[0]));
  const auto gaps = core::load_gaps(*store.read());
  REQUIRE(gaps.size() == 1);
  CHECK(gaps[0].ms >= wall_shift_ms - 60'000);
  check_tables();
}

TEST_CASE_METHOD(writer_fixture, "a new store goes by the newest rules from its first entry on") {
  begin();
  create(1);
  const auto snapshot = store.read();
  const auto stored = snapshot->get(core::table::meta, "rules_level");
  REQUIRE(stored);
  CHECK(core::read_u64(*stored, 0) == core::rules_level_max);
}

}  // namespace hive
