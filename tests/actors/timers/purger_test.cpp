// What storage.keep_bytes_max makes a node do, by a clock that the tests move.
#include "actors/timers/purger.hpp"
#include "core/records/event_rows.hpp"
#include "core/tables/keys.hpp"
#include "tests/actors/fixture.hpp"
#include "tests/core/plans/flagged_plans.hpp"

namespace hive {
namespace {

using namespace std::chrono_literals;
using ids = std::vector<std::uint64_t>;

constexpr std::size_t payload_bytes = 100'000;
constexpr std::uint64_t keep_bytes = 10 * payload_bytes;

v1::TaskSpec large_spec() {
  v1::TaskSpec spec;
  spec.set_type("by_hand");
  spec.set_payload(std::string(payload_bytes, 'x'));
  return spec;
}

struct purger_fixture : test::node_fixture {
  explicit purger_fixture(std::uint64_t keep_bytes_max = keep_bytes) {
    context->config.storage.keep_bytes_max = keep_bytes_max;
    context->config.storage.keep_percent_max = 0;
    start();
  }

  ids create_large(int count) {
    v1::CreateTasksRequest request;
    *request.add_specs() = large_spec();
    ids made;
    for (int i = 0; i < count; ++i) {
      const auto response = ask<v1::CreateTasksResponse>(tasks(), request);
      REQUIRE(response);
      made.push_back(response->items(0).task_id());
    }
    return made;
  }
  std::uint64_t create_plan(int steps) {
    v1::CreatePlanRequest request;
    test::set_plan_flags(*request.mutable_document());
    for (int i = 0; i < steps; ++i) {
      auto& step = *request.mutable_document()->add_steps();
      step.set_name("s" + std::to_string(i));
      *step.mutable_task() = large_spec();
    }
    const auto asker = system.spawn(test::recording_session, std::make_shared<test::session_inbox>());
    sessions.push_back(asker);
    const auto made =
        ask_as<v1::CreatePlanResponse>(asker, of<caf::actor>(runtime->directory().plan_supervisor), request);
    REQUIRE(made);
    return made->plan_id();
  }
  /// One after the other.
  void end(const ids& tasks_to_end) {
    for (const auto id : tasks_to_end) {
      v1::CancelTasksRequest request;
      request.add_task_ids(id);
      REQUIRE(ask<v1::CancelTasksResponse>(tasks(), request));
      advance(10ms);
    }
  }
  [[nodiscard]] ids left_of(const ids& made) const {
    ids left;
    for (const auto id : made) {
      if (store.tables().get(core::table::task_status, core::key{}.u64(id))) left.push_back(id);
    }
    return left;
  }
};

}  // namespace

TEST_CASE_METHOD(purger_fixture, "what ended first is purged two minutes after its end, and no more than has to be") {
  const ids waiting = create_large(2);
  const ids made = create_large(12);
  end({made.rbegin(), made.rbegin() + 5});
  advance(1s);  // tasks that end in the same second are purged in the order of their ids
  end({made.rbegin() + 5, made.rend()});
  advance(114s);
  CHECK(left_of(made) == made);
  advance(10s);
  CHECK(left_of(made) == ids(made.begin(), made.begin() + 7));
  CHECK(left_of(waiting) == waiting);
  CHECK(store.state_bytes() <= keep_bytes);
  check_tables();
}

TEST_CASE_METHOD(purger_fixture, "an unreadable task does not keep older ones from being purged") {
  const ids made = create_large(12);
  end(made);
  const auto change = store.write();
  change->put(core::table::task_status, core::key{}.u64(made.back()), "\xff");
  REQUIRE(change->commit());
  advance(130s);
  CHECK(left_of(made) == ids(made.begin() + 3, made.end()));
}

TEST_CASE("events go with the tasks that they tell of, and further ones only when no task is left") {
  purger_fixture node{2 * keep_bytes};
  const auto events = [&] { return core::stored_events(node.store.tables()).count(); };
  const ids made = node.create_large(24);
  node.end(made);
  for (int i = 0; i < 3; ++i) node.create(500);
  node.advance(125s);
  const ids left = node.left_of(made);
  CHECK(left.size() > 10);
  CHECK(left.size() < made.size());
  CHECK(events() > 1'500);
  node.create_large(20);
  node.advance(20s);
  CHECK(node.left_of(made).empty());
  CHECK(events() <= 1'000);
}

TEST_CASE_METHOD(purger_fixture, "a purge that fails is tried again") {
  const std::uint64_t plan = create_plan(12);
  end({plan});
  advance(115s);
  REQUIRE(left_of({plan}) == ids{plan});
  SECTION("the write fails") { store.fail_commits({errc::unavailable, "made up by the test", {}}, 2); }
  SECTION("the tables cannot be read") {
    store.on_read([left = 3]() mutable {
      if (left > 0 && left-- > 0) throw core::table_error(errc::resource_exhausted, "made up by the test");
    });
  }
  advance(20s);
  CHECK(left_of({plan}).empty());
  CHECK(store.state_bytes() <= keep_bytes);
  check_tables();
}

TEST_CASE("a purge that is refused is tried again") {
  purger_fixture node{0};
  const std::uint64_t plan = node.create_plan(12);
  node.end({plan});
  node.advance(125s);
  node.context->config.storage.keep_bytes_max = keep_bytes;
  std::vector<std::uint64_t> asked;
  const auto refuses = node.system.spawn([&asked]() -> ledger_actor::behavior_type {
    return {[&asked](const ledger_request_ptr& request) {
              auto reply = std::make_shared<ledger_reply>();
              for (const auto& command : request->commands) {
                asked.push_back(command.purge_task().task_id());
                reply->outcomes.emplace_back().mutable_status()->set_code(v1::ERROR_CODE_FAILED_PRECONDITION);
              }
              return ledger_reply_ptr{reply};
            },
            [](flush_batch) {}, [](flush_effects) {}, [](const session_closed&) {}, [](const ledger_sinks_ptr&) {}};
  });
  const auto purges = node.system.spawn(purger, node.context, refuses);
  node.advance(3'500ms);
  CHECK(asked == ids{plan, plan, plan});
  caf::anon_send_exit(purges, caf::exit_reason::kill);
  caf::anon_send_exit(refuses, caf::exit_reason::kill);
  node.settle();
}

}  // namespace hive
