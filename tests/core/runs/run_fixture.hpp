#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "core/queries/version_queries.hpp"
#include "core/records/run_kinds.hpp"
#include "tests/core/journal/journal_fixture.hpp"

namespace hive::core {

/// Plays several workers, which differ in their journal level and version. `worker` is the one that acts.
struct run_fixture : journal_fixture {
  run_fixture() { end_worker(false); }

  static v1::WorkerSpec older(const std::string& name) {
    v1::WorkerSpec made;
    made.set_name(name);
    made.set_slots(100);
    return made;
  }
  /// An app without workflows. If its functions use a journal, they make the plain runs that older data has.
  static v1::WorkerSpec plain(const std::string& name, const std::string& version = {}) {
    v1::WorkerSpec made = older(name);
    test::set_app_fields(made);
    made.set_version(version);
    return made;
  }
  static v1::WorkerSpec with_workflow(v1::WorkerSpec made) {
    test::add_workflow(made, "function");
    return made;
  }
  static v1::WorkerSpec newer(const std::string& name, const std::string& version = {}) {
    return with_workflow(plain(name, version));
  }
  v1::Outcome try_join(const v1::WorkerSpec& spec) {
    v1::Command command;
    *command.mutable_register_worker()->mutable_spec() = spec;
    return apply(std::move(command));
  }
  void join(const v1::WorkerSpec& spec) {
    const v1::Outcome outcome = try_join(spec);
    REQUIRE(is_ok(outcome.status()));
    worker = workers[spec.name()] = outcome.worker();
  }
  void act_as(const std::string& name) { worker = workers.at(name); }
  void end_worker(bool is_lost) {
    v1::Command command;
    command.mutable_end_worker()->set_worker_id(worker.id());
    command.mutable_end_worker()->set_is_lost(is_lost);
    applied(std::move(command));
  }

  /// With a seed, as the leader would send it.
  v1::Command seeded(v1::Command command) {
    command.set_seed_high(++last_seed);
    command.set_seed_low(7);
    return command;
  }
  std::uint64_t submit(const v1::TaskSpec& made = of_type("function")) {
    v1::Command command;
    *command.mutable_create_task()->mutable_spec() = made;
    return applied(seeded(std::move(command))).id();
  }
  v1::TaskAssignment take_one() {
    const auto taken = take();
    REQUIRE(taken.size() == 1);
    return taken.front();
  }
  /// A new run of the acting worker, which has done a step and waits for the signal "go".
  std::uint64_t suspended_run() {
    const std::uint64_t id = submit();
    take();
    do_step(id, "first");
    suspend(id, {signal_named("go")});
    return id;
  }
  void restart(std::uint64_t id) {
    v1::TaskReport made;
    made.mutable_restarted();
    sent(id, made);
  }

  v1::Outcome drain(const std::string& version, bool undrain = false) {
    v1::Command command;
    command.mutable_drain_version()->set_version(version);
    command.mutable_drain_version()->set_undrain(undrain);
    return apply(std::move(command));
  }
  v1::Outcome move_to(std::uint64_t id, const std::string& version) {
    v1::Command command;
    command.mutable_move_task()->set_task_id(id);
    command.mutable_move_task()->set_to_version(version);
    return apply(std::move(command));
  }
  /// "v1: 2 workers, 3 runs, 0 held; ...".
  [[nodiscard]] std::string versions() const {
    std::string text;
    const v1::ListWorkerVersionsResponse all = list_worker_versions(tables.inner);
    for (const v1::WorkerVersion& one : all.versions()) {
      text += (text.empty() ? "" : "; ") + one.version() + (one.is_draining() ? " draining: " : ": ") +
              std::to_string(one.workers()) + " workers, " + std::to_string(one.runs()) + " runs, " +
              std::to_string(one.held_tasks()) + " held";
    }
    return text;
  }
  [[nodiscard]] std::string explanation(std::uint64_t id) const {
    const auto why = explain_task(tables.inner, task_id{id}, now, [](worker_id) { return worker_liveness{true, 1}; });
    REQUIRE(why);
    std::string text = why->summary();
    for (const std::string& detail : why->details()) text += "\n" + detail;
    return text;
  }

  std::map<std::string, v1::Worker> workers;
  std::uint64_t last_seed = 0;
};

}  // namespace hive::core
