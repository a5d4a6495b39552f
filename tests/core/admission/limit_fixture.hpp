#pragma once

#include <string>
#include <vector>

#include "core/checker/check.hpp"
#include "core/queries/queries.hpp"
#include "core/views/usage_summary.hpp"
#include "tests/core/machine/machine_fixture.hpp"

namespace hive::core {

/// A machine with the newest rules, and a worker with slots for all.
struct limit_fixture : machine_fixture {
  explicit limit_fixture(std::uint32_t level = rules_level_max) : machine_fixture(level) {
    auto spec = worker_spec("w");
    spec.set_slots(1000);
    worker = register_worker(spec).worker();
  }

  static v1::TaskSpec asking(const std::vector<std::string>& limits, std::int32_t priority = 0) {
    v1::TaskSpec wanted = spec("analysis", priority);
    for (const std::string& text : limits) {
      v1::LimitUse& use = *wanted.add_limits();
      use.set_name(text.substr(0, text.find(':')));
      if (text.find(':') != std::string::npos) use.set_key(text.substr(text.find(':') + 1));
      use.set_units(1);
    }
    return wanted;
  }
  v1::Outcome set(const std::string& name, std::uint32_t max_running, std::uint32_t count = 0, std::int64_t per_ms = 0,
                  std::uint32_t burst = 0) {
    v1::Command command;
    v1::Limit& limit = *command.mutable_set_limit()->mutable_limit();
    limit.set_name(name);
    limit.set_max_running(max_running);
    if (count != 0) {
      limit.mutable_rate()->set_count(count);
      limit.mutable_rate()->set_per_ms(per_ms);
      limit.mutable_rate()->set_burst(burst);
    }
    return apply(std::move(command));
  }
  v1::Outcome hold(const std::string& name, const std::string& key, std::int64_t duration_ms) {
    v1::Command command;
    command.mutable_hold_limit()->set_name(name);
    command.mutable_hold_limit()->set_key(key);
    command.mutable_hold_limit()->set_duration_ms(duration_ms);
    return apply(std::move(command));
  }
  template <class Change>
  v1::Outcome set_queue(const std::string& name, const Change& change) {
    v1::Command command;
    v1::Queue& queue = *command.mutable_set_queue()->mutable_queue();
    queue.set_name(name);
    change(queue);
    return apply(std::move(command));
  }
  v1::Outcome pause(const std::string& queue, bool is_paused) {
    v1::Command command;
    command.mutable_pause_queue()->set_name(queue);
    command.mutable_pause_queue()->set_is_paused(is_paused);
    return apply(std::move(command));
  }
  std::size_t lease_count(std::uint32_t slots = 100) { return leased(worker, slots).size(); }

  /// The counts of a node's status.
  v1::StatusResponse node_status() {
    rules.flush(tables);
    usage.apply(rules.take_usage_changes());
    v1::StatusResponse counts = summarize(tables);
    add_limits(tables, usage.report(), counts);
    return counts;
  }

  /// Everything that follows from the tables is as they say, in a machine that reads them anew as well.
  void check_tables() {
    rules.flush(tables);
    const auto found = check(tables);
    for (const auto& violation : found.violations()) FAIL_CHECK(violation);
    machine again;
    REQUIRE(again.load(tables));
    // What asks for several limits may count as startable until it is looked at.
    CHECK(again.startable() <= rules.startable());
    CHECK((!again.has_ready_for(worker_id{worker.id()}) || rules.has_ready_for(worker_id{worker.id()})));
  }

  v1::Worker worker;
  usage_summary usage;
};

}  // namespace hive::core
