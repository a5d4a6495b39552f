#pragma once

#include <string>
#include <vector>

#include "core/checker/check.hpp"
#include "core/queries/queries.hpp"
#include "tests/core/machine/machine_fixture.hpp"

namespace hive::core {

/// A machine that knows schedules. The test says the next times, as the node that leads does.
struct schedule_fixture : machine_fixture {
  using machine_fixture::machine_fixture;

  static v1::ScheduleSpec task_schedule(const std::string& name, v1::OverlapPolicy overlap = v1::OVERLAP_POLICY_SKIP) {
    v1::ScheduleSpec spec;
    spec.set_name(name);
    spec.set_every_ms(1000);
    spec.set_overlap(overlap);
    *spec.mutable_task() = machine_fixture::spec();
    spec.mutable_task()->set_content_type("application/json");
    return spec;
  }

  v1::Outcome set(const v1::ScheduleSpec& spec, std::int64_t next, bool is_new = false) {
    v1::Command command;
    auto& body = *command.mutable_set_schedule();
    *body.mutable_spec() = spec;
    body.set_next_fire_unix_ms(next);
    body.set_next_start_unix_ms(next);
    body.set_is_new(is_new);
    return apply(std::move(command));
  }
  std::uint64_t made(const v1::ScheduleSpec& spec, std::int64_t next) {
    const auto outcome = set(spec, next, true);
    INFO(outcome.status().message());
    REQUIRE(is_ok(outcome.status()));
    return outcome.schedule().id();
  }
  static v1::FireSchedule firing(std::uint64_t schedule, std::int64_t time, std::int64_t next) {
    v1::FireSchedule fire;
    fire.set_schedule_id(schedule);
    fire.set_due_unix_ms(time);
    fire.set_fire_unix_ms(time);
    fire.set_fire_time("time " + std::to_string(time));
    fire.set_next_fire_unix_ms(next);
    fire.set_next_start_unix_ms(next);
    return fire;
  }
  v1::Outcome fire(const v1::FireSchedule& what) {
    v1::Command command;
    *command.mutable_fire_schedule() = what;
    return apply(std::move(command));
  }
  v1::Outcome fire(std::uint64_t schedule, std::int64_t time, std::int64_t next) {
    return fire(firing(schedule, time, next));
  }
  v1::Outcome fire_by_hand(std::uint64_t schedule, std::int64_t time) {
    v1::FireSchedule what;
    what.set_schedule_id(schedule);
    what.set_fire_unix_ms(time);
    what.set_is_by_hand(true);
    return fire(what);
  }
  v1::Outcome pause(const std::string& name, bool is_paused, std::int64_t next = 0) {
    v1::Command command;
    command.set_by("user carol");
    command.mutable_pause_schedule()->set_name(name);
    command.mutable_pause_schedule()->set_is_paused(is_paused);
    command.mutable_pause_schedule()->set_message("why not");
    command.mutable_pause_schedule()->set_next_fire_unix_ms(next);
    command.mutable_pause_schedule()->set_next_start_unix_ms(next);
    return apply(std::move(command));
  }
  v1::Outcome remove(const std::string& name) {
    v1::Command command;
    command.mutable_delete_schedule()->set_name(name);
    return apply(std::move(command));
  }

  [[nodiscard]] v1::Schedule get(const std::string& name = "s") const {
    auto found = get_schedule(tables, name);
    REQUIRE(found);
    return *found;
  }
  /// Names of the events of the last command that are about schedules.
  [[nodiscard]] std::vector<std::string> told() const {
    std::vector<std::string> names;
    for (const auto& event : out.events) {
      if (event.has_schedule()) names.push_back(event.schedule().name());
    }
    return names;
  }
  /// The tasks and plans that schedules made and that have not ended.
  [[nodiscard]] std::vector<std::uint64_t> runs() const {
    std::vector<std::uint64_t> found;
    tables.scan(table::schedule_run, "", [&](std::string_view at, std::string_view) {
      found.push_back(read_u64(at, 8));
      return true;
    });
    return found;
  }
  void check_tables() {
    rules.flush(tables);
    const auto response = check(tables);
    for (const auto& violation : response.violations()) UNSCOPED_INFO(violation);
    REQUIRE(response.violations().empty());
  }
};

}  // namespace hive::core
