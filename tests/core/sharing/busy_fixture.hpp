#pragma once

#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "tests/core/admission/limit_fixture.hpp"

namespace hive::core {

/// Workers that take tasks whenever they have free slots, in virtual time. A task's title names its owner, and its
/// payload says how many milliseconds it runs.
struct busy_fixture : limit_fixture {
  using limit_fixture::limit_fixture;
  using starts = std::map<std::string, int>;

  static v1::TaskSpec job(const std::string& owner, std::int64_t run_ms = 50) {
    v1::TaskSpec wanted = spec();
    wanted.set_title(owner);
    wanted.set_payload(std::to_string(run_ms));
    return wanted;
  }
  static v1::TaskSpec keyed(v1::TaskSpec wanted, std::uint32_t weight = 1) {
    wanted.mutable_fairness()->set_key(wanted.title());
    wanted.mutable_fairness()->set_weight(weight);
    return wanted;
  }
  static v1::TaskSpec limited(v1::TaskSpec wanted, const std::string& name, std::uint32_t units = 1,
                              const std::string& limit_key = {}) {
    v1::LimitUse& use = *wanted.add_limits();
    use.set_name(name);
    use.set_key(limit_key);
    use.set_units(units);
    return wanted;
  }
  static v1::TaskSpec array_of(v1::TaskSpec wanted, std::int64_t items) {
    wanted.mutable_fan_out()->set_range_first(1);
    wanted.mutable_fan_out()->set_range_last(items);
    return wanted;
  }
  void create_many(const v1::TaskSpec& wanted, int count) {
    for (int i = 0; i < count; ++i) created(wanted);
  }
  v1::Outcome set_limit(const std::string& name, std::uint32_t max_running, std::uint32_t total,
                        std::int64_t reserve_after_ms = 0) {
    v1::Command command;
    v1::Limit& limit = *command.mutable_set_limit()->mutable_limit();
    limit.set_name(name);
    limit.set_max_running(max_running);
    limit.set_total(total);
    limit.set_reserve_after_ms(reserve_after_ms);
    return apply(std::move(command));
  }

  /// Adds a worker for tasks of this type.
  void add_pool(std::uint32_t slots, const std::string& type = "analysis") {
    v1::WorkerSpec wanted = worker_spec("pool " + std::to_string(pools.size()));
    wanted.set_slots(slots);
    wanted.add_task_types(type);
    pools.push_back({register_worker(wanted).worker(), slots});
  }

  /// Lets so much time pass. Returns how many tasks of each owner have started.
  starts run(std::int64_t duration_ms) {
    starts started;
    for (const std::int64_t end = now + duration_ms; now < end;) {
      while (!running.empty() && running.begin()->first <= now) {
        const auto [index, task] = running.begin()->second;
        running.erase(running.begin());
        REQUIRE(is_ok(complete(pools[index].worker, task, status(task).attempt()).status()));
        ++pools[index].free_slots;
      }
      while (is_timer_due(now)) tick();
      for (std::size_t index = 0; index < pools.size(); ++index) fill(index, started);
      const std::int64_t next = running.empty() ? end : std::min(end, running.begin()->first);
      now = is_timer_due(next) ? std::max(now, rules.next_due_unix_ms(tables)) : next;
    }
    return started;
  }

  std::string explain(std::uint64_t task) {
    rules.flush(tables);
    const auto why = explain_task(tables, task_id{task}, now, [](worker_id) { return worker_liveness{}; });
    REQUIRE(why);
    std::string text = why->summary();
    for (const std::string& detail : why->details()) text += "\n" + detail;
    return text;
  }

  struct pool {
    v1::Worker worker;
    std::uint32_t free_slots = 0;
  };
  std::vector<pool> pools;
  std::multimap<std::int64_t, std::pair<std::size_t, std::uint64_t>> running;  // by their ends: pool and task

 private:
  bool is_timer_due(std::int64_t unix_ms) const {
    const std::int64_t due = rules.next_due_unix_ms(tables);
    return due >= 0 && due <= unix_ms;
  }
  void fill(std::size_t index, starts& started) {
    pool& one = pools[index];
    if (one.free_slots == 0) return;
    REQUIRE(is_ok(offer(one.worker, one.free_slots).status()));
    for (const assignment& made : out.assignments) {
      ++started[made.message.spec().title()];
      running.emplace(now + std::stoll(made.message.spec().payload()), std::pair{index, made.message.task_id()});
      --one.free_slots;
    }
  }
};

}  // namespace hive::core
