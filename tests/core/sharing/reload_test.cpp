// Where signatures are listed in memory depends on history, and must never show: under random commands, a machine that
// is loaded before each one writes the same bytes. Limits hold, the status agrees with the tables, and all work drains.
#include <catch2/catch.hpp>
#include <map>
#include <string>
#include <vector>

#include "tests/core/model/random_source.hpp"
#include "tests/core/plans/plan_fixture.hpp"
#include "tests/core/sharing/busy_fixture.hpp"
#include "tests/core/sharing/counted_usage.hpp"

using namespace hive;
using namespace hive::core;

namespace {

class reloaded_life {
 public:
  explicit reloaded_life(std::uint64_t seed) : random_(seed), hive_(seed % 4 == 0 ? rules_level_min : rules_level_max) {
    v1::WorkerSpec narrow = machine_fixture::worker_spec("narrow");
    narrow.add_task_types("t");
    narrow.add_queues("q0");
    workers_ = {hive_.worker, hive_.register_worker(narrow).worker()};
    for (const std::string name : {"x", "y"}) hive_.set(name, 3);
    hive_.rules.flush(hive_.tables);
    other_ = hive_.tables;
    replayed_ = hive_.log.size();
  }

  void act() {
    hive_.now += static_cast<std::int64_t>(random_.below(900));
    const std::uint32_t choice = below(20);
    if (choice < 7) {
      hive_.create(any_task());
    } else if (choice < 8) {
      hive_.apply(any_plan());
    } else if (choice < 10) {
      change_settings();
    } else if (choice < 11) {
      hive_.tick();
    } else if (choice < 16) {
      lease(below(2), 1 + below(3));
    } else {
      end_one();
    }
    replay();
  }

  void raise() {
    hive_.raise_rules(rules_level_max);
    replay();
  }

  void check() {
    hive_.check_tables();
    const v1::StatusResponse status = hive_.node_status();
    std::map<std::string, std::vector<std::uint64_t>> told;
    for (const auto& one : status.limits()) told["limit " + one.name()] = {one.waiting(), one.used()};
    for (const auto& one : status.queues()) told["queue " + one.name()] = {one.waiting(), one.running()};
    std::map<std::string, std::vector<std::uint64_t>> stored;
    for (const auto& one : all_limits(hive_)) stored["limit " + one.limit().name()] = {one.waiting(), one.used()};
    for (const auto& one : all_queues(hive_)) stored["queue " + one.queue().name()] = {one.waiting(), one.running()};
    CHECK(told == stored);
    check_usage_lists(hive_);
    std::uint64_t not_held_up = 0;
    for (const auto& type : status.tasks()) not_held_up += type.by_state(v1::TASK_STATE_QUEUED) - type.held_up();
    CHECK(not_held_up == hive_.rules.startable());
    v1::GetLimitRequest request;
    request.set_name("y");  // its maximum never changes
    const auto limit = get_limit(hive_.tables, request);
    for (const auto& one : limit->keys()) CHECK(one.used() <= 3);
  }

  void drain() {
    hive_.set("x", 0);
    for (int round = 0; round < 300 && (round < 30 || hive_.tables.size(table::ready) != 0); ++round) {
      hive_.now += 1'000;
      hive_.tick();
      lease(0, 100);
      while (!held_.empty()) end_one();
    }
    replay();
    for (const auto where : {table::ready, table::lease, table::plan_line}) CHECK(hive_.tables.size(where) == 0);
    check();
  }

 private:
  std::uint32_t below(std::uint32_t count) { return static_cast<std::uint32_t>(random_.below(count)); }
  std::string any(const std::string& prefix, std::uint32_t count) { return prefix + std::to_string(below(count)); }

  void replay() {
    hive_.rules.flush(hive_.tables);
    machine again;
    REQUIRE(again.load(other_));
    effects out;
    for (; replayed_ < hive_.log.size(); ++replayed_) {
      const v1::Outcome outcome = again.apply(hive_.log[replayed_], other_, out);
      REQUIRE(outcome.status().code() != v1::ERROR_CODE_INTERNAL);
    }
    again.flush(other_);
    REQUIRE(other_ == hive_.tables);
  }

  v1::TaskSpec any_work() {
    v1::TaskSpec wanted = busy_fixture::job(any("tenant", 3));
    wanted.set_type(below(3) == 0 ? "analysis" : "t");
    wanted.set_priority(below(5) == 0 ? 1 : 0);
    wanted.set_queue(any("q", 3));
    if (below(3) != 0) wanted = busy_fixture::keyed(wanted, 1 + below(2));
    if (below(3) != 0) wanted = busy_fixture::limited(wanted, "x", below(4) == 0 ? 2 + below(2) : 1, any("k", 2));
    return below(6) == 0 ? busy_fixture::array_of(wanted, 3) : wanted;
  }
  v1::TaskSpec any_task() {
    return below(3) == 0 ? busy_fixture::limited(any_work(), "y", 1 + below(3), any("k", 2)) : any_work();
  }
  v1::Command any_plan() {
    v1::PlanDocument made = plan_fixture::document({{"a"}, {"b"}});
    const std::string limit_key = any("k", 2);
    *made.mutable_limits() = busy_fixture::limited({}, "y", 1 + below(3), limit_key).limits();
    for (auto& step : *made.mutable_steps())
      *step.mutable_task() = busy_fixture::limited(any_work(), "y", 1 + below(2), limit_key);
    return plan_fixture::create_command(made);
  }

  void change_settings() {
    const std::uint32_t choice = below(5);
    if (choice == 0) hive_.set_limit("x", 3, below(2) * 3, 1'000);
    if (choice == 1) hive_.set("x", 3, 1 + below(3), 1'000, 3);
    if (choice == 2) hive_.hold("x", any("k", 2), 1'500);
    if (choice == 3) hive_.cancel(make_id(1, 1 + below(60)));
    if (choice != 4) return;
    hive_.set_queue(any("q", 3), [&](v1::Queue& queue) {
      queue.set_weight(below(3));
      queue.set_aging_ms(below(3) == 0 ? 2'000 : 0);
      queue.set_max_running(below(4));
    });
  }

  void lease(std::size_t worker, std::uint32_t slots) {
    hive_.offer(workers_[worker], slots);
    for (const auto& made : hive_.out.assignments) held_[made.message.task_id()] = {worker, made.message.attempt()};
  }
  void end_one() {
    if (held_.empty()) return;
    const auto one = held_.extract(std::next(held_.begin(), below(static_cast<std::uint32_t>(held_.size()))));
    if (one.key() % 4 == 0) hive_.update(one.key(), v1::TASK_STATE_FAILED, one.mapped().second);
    if (one.key() % 8 == 0) return;  // its worker never confirms
    hive_.complete(workers_[one.mapped().first], one.key(), one.mapped().second);
  }

  test::random_source random_;
  busy_fixture hive_;
  std::vector<v1::Worker> workers_;
  memory_tables other_;
  std::size_t replayed_ = 0;
  std::map<std::uint64_t, std::pair<std::size_t, std::uint32_t>> held_;  // by task: worker and attempt
};

}  // namespace

TEST_CASE(
    "tenants, limit keys, reservations and plans are scheduled alike by a machine that is reloaded all the time") {
  for (std::uint64_t seed = 1; seed <= 16; ++seed) {
    CAPTURE(seed);
    reloaded_life life{seed};
    for (int step = 0; step < 160; ++step) {
      CAPTURE(step);
      if (step == 80) life.raise();
      life.act();
      if (step % 10 == 0) life.check();
    }
    life.drain();
  }
}
