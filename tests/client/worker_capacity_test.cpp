#include <catch2/catch.hpp>

#include <atomic>
#include <future>
#include <memory>

#include <caf/send.hpp>

#include "tests/client/worker_script.hpp"

namespace hive {
namespace {

using namespace std::chrono_literals;
using namespace test::worker_script;
using test::fake_node;
using test::node_script;

TEST_CASE("tasks of one lane run one at a time, beside other lanes and the slots") {
  fake_node node;
  auto options = options_for(node);
  options.slots = 1;
  options.resources = {{"gpus", "[a,b]"}};
  handler_gate in_slot;
  handler_gate in_lane;
  worker one(options);
  one.on("echo", [](task_context& task) { return task.payload(); });
  one.on("in_slot", [&](task_context& task) { return in_slot.pass(task); });
  one.on("in_lane", [&](task_context& task) { return in_lane.pass(task); });
  REQUIRE(one.start());
  REQUIRE(one.wait_active(10s));
  const auto assign = [&node](std::uint64_t task, const std::string& type, std::uint64_t lane) {
    auto assignment = assignment_of(task, 1, type);
    assignment.mutable_grant()->set_lane(lane);
    v1::ResourceShare& share = *assignment.mutable_grant()->add_shares();
    share.set_name("gpus");
    share.set_amount("1");
    share.add_items(lane == 1 ? "a" : "b");
    node.assign(assignment);
  };
  node.assign(assignment_of(1, 1, "in_slot"));
  assign(2, "in_lane", 1);
  assign(3, "echo", 1);
  assign(4, "echo", 2);
  assign(5, "echo", 2);
  CHECK(wait_report(node, 5, v1::TaskReport::kCompleted));
  REQUIRE(wait_report(node, 3, v1::TaskReport::kReturned));
  CHECK(node.script().wait_for([&] {
    return find_report(node.script(), 3, v1::TaskReport::kReturned)->returned().is_untouched() &&
           node.script().registrations.front().spec().grants_max() == options.grants_max;
  }));
  in_lane.open();
  REQUIRE(wait_report(node, 2, v1::TaskReport::kCompleted));
  assign(6, "echo", 1);
  CHECK(wait_report(node, 6, v1::TaskReport::kCompleted));
  in_slot.open();
  CHECK(wait_report(node, 1, v1::TaskReport::kCompleted));
}

TEST_CASE("a hung handler gives its slot back, and the fourth ends the worker but not its process") {
  constexpr int limit = 4;
  const auto gate = std::make_shared<std::atomic<bool>>(false);
  fake_node node;
  auto options = options_for(node);
  options.slots = 1;
  options.kill_grace = 1ms;
  options.install_signal_handling = false;
  worker one(options);
  one.on("echo", [gate](task_context& task) {
    const std::stop_callback told{task.cancel_token(), [&task] { task.progress(0.5); }};
    gate->wait(false);
    return task.payload();
  });
  node_script& script = node.script();
  // The worker learns that the attempt is over when the node refuses the handler's progress.
  const auto cancel_and_end = [&script](std::uint64_t task) {
    v1::CancelAssignments cancel;
    cancel.add_tasks()->set_task_id(task);
    cancel.mutable_tasks(0)->set_attempt(1);
    const std::lock_guard lock(script.mutex);
    script.refuse_reports = true;
    caf::anon_send(caf::actor_cast<caf::actor>(script.worker), std::move(cancel));
  };
  auto ended = std::async(std::launch::async, [&] { return one.run(); });
  for (int hung = 0; hung < limit; ++hung) {
    CHECK(script.wait_for([&] {
      if (script.last_heartbeat.hung_size() != hung || script.last_heartbeat.slots_free() != 1) return false;
      script.refuse_reports = false;
      return true;
    }));
    const auto task = static_cast<std::uint64_t>(hung) + 1;
    node.assign(assignment_of(task, 1));
    CHECK(wait_report(node, task, v1::TaskReport::kStarted));
    cancel_and_end(task);
  }
  CHECK(ended.wait_for(20s) == std::future_status::ready);
  *gate = true;
  gate->notify_all();
  one.stop();
  CHECK(ended.get().failure().field == "hung_handlers");
}

TEST_CASE("a started worker leaves by itself when it is idle, or at the end of its lifetime") {
  fake_node node;
  auto options = options_for(node);
  const bool has_lifetime = GENERATE(false, true);
  (has_lifetime ? options.lifetime : options.idle_exit) = 100ms;
  worker one(options);
  one.on("echo", [](task_context& task) { return task.payload(); });
  REQUIRE(one.start());
  CHECK(one.wait(10s));
}

TEST_CASE("a worker lists no more tasks than the node takes, by leaving out those whose end it has sent") {
  fake_node node;
  worker one(options_for(node));
  one.on("echo", [](task_context& task) { return task.payload(); });
  REQUIRE(one.start());
  REQUIRE(one.wait_active(10s));
  {
    const std::lock_guard lock(node.script().mutex);
    node.script().reports_to_swallow = 1'000;
  }
  constexpr int listed_max = 4'096;
  constexpr std::uint64_t last = listed_max + 1;
  for (std::uint64_t task = 1; task <= last; ++task) node.assign(assignment_of(task, 1));
  CHECK(node.script().wait_for([&] {
    const auto& running = node.script().last_heartbeat.running();
    return running.size() == listed_max && running.rbegin()->task_id() == last;
  }));
}

}  // namespace
}  // namespace hive
