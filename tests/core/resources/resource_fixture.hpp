#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "base/resources.hpp"
#include "core/checker/check.hpp"
#include "tests/core/machine/machine_fixture.hpp"

namespace hive::core {

/// A machine with workers that offer pools.
class resource_fixture : public machine_fixture {
 public:
  using amounts = std::map<std::string, std::string>;
  using task_ids = std::vector<std::uint64_t>;

  using machine_fixture::machine_fixture;

  static void put_amounts(const amounts& from, label_pairs& to) {
    for (const auto& [name, amount] : from) {
      v1::Label& label = *to.Add();
      label.set_key(name);
      label.set_value(amount);
    }
  }
  /// One slot, and lanes for 256 tasks with a request.
  static v1::WorkerSpec with_pools(const amounts& pools, const std::string& name = "w") {
    v1::WorkerSpec made = worker_spec(name);
    made.set_slots(1);
    made.set_grants_max(256);
    put_amounts(pools, *made.mutable_resources());
    return made;
  }
  v1::Worker offering(const amounts& pools, const std::string& name = "w") {
    return register_worker(with_pools(pools, name)).worker();
  }
  static v1::TaskSpec asking(const amounts& request, std::int64_t run_ms = 0) {
    v1::TaskSpec made = spec();
    put_amounts(request, *made.mutable_resources());
    if (run_ms != 0) made.mutable_timeouts()->set_run_ms(run_ms);
    return made;
  }
  std::uint64_t ask(const amounts& request, std::int64_t run_ms = 0) { return created(asking(request, run_ms)); }

  /// The tasks of an offer for all that the worker has room for.
  task_ids fill(const v1::Worker& worker, std::uint32_t prefetch = 0) {
    const worker_capacity capacity = rules.capacity_of({worker.id()});
    v1::Command command;
    v1::OfferSlots& body = *command.mutable_offer_slots();
    body.set_worker_id(worker.id());
    body.set_session(worker.session());
    body.set_slots(1'000);
    body.set_free_slots(capacity.slots - capacity.held);
    body.set_prefetch(prefetch);
    REQUIRE(is_ok(apply(command).status()));
    task_ids ids;
    for (const assignment& made : out.assignments) ids.push_back(made.message.task_id());
    return ids;
  }
  /// The items of the task's first share, joined.
  [[nodiscard]] std::string items(std::uint64_t task) const {
    const v1::TaskStatus held = status(task);
    std::string text;
    for (const std::string& item : held.grant().shares(0).items()) text += item;
    return text;
  }
  /// Runs the checker, then continues from the tables alone.
  void restart() {
    rules.flush(tables);
    const v1::CheckResponse checked = check(tables);
    INFO(checked.DebugString());
    REQUIRE(checked.violations().empty());
    REQUIRE(rules.load(tables).has_value());
  }
};

}  // namespace hive::core
