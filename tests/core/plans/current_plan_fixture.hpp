#pragma once

#include <string>
#include <utility>
#include <vector>

#include "core/queries/queries.hpp"
#include "core/scope/array_rows.hpp"
#include "core/state/rules_level.hpp"
#include "tests/core/plans/plan_fixture.hpp"

namespace hive::core {

using step_names = std::vector<std::string>;

/// A plan_fixture that also has plain tasks, files and bulk changes.
struct current_plan_fixture : plan_fixture {
  explicit current_plan_fixture(std::uint32_t level = rules_level_max) : plan_fixture({}, level) {}

  /// Replaces the worker with one that supports files.
  void register_file_worker() {
    v1::WorkerSpec made = worker.spec();
    made.set_supports_files(true);
    replace_worker(made);
  }

  /// Makes the task an array of `count` items, of which `failures_max` may fail.
  static void fan_out(v1::TaskSpec& task, std::int64_t count, std::uint32_t failures_max) {
    task.mutable_fan_out()->set_range_first(1);
    task.mutable_fan_out()->set_range_last(count);
    task.mutable_fan_out()->set_max_failures(failures_max);
  }
  /// Creates a task outside any plan, which goes by `name` from then on. Its items go by "[INDEX]".
  std::uint64_t create_task(const std::string& name, const v1::TaskSpec& spec) {
    v1::Command command;
    *command.mutable_create_task()->mutable_spec() = spec;
    return ids[name] = applied(std::move(command)).id();
  }
  [[nodiscard]] v1::ItemCounts items_of(const std::string& name) const {
    return counts_of(read_array(tables.inner, status(name).array_id()));
  }

  std::uint64_t start_bulk(const v1::BulkChange& change) {
    v1::Command command;
    *command.mutable_start_bulk_change()->mutable_change() = change;
    return applied(std::move(command)).bulk_change().id();
  }
  [[nodiscard]] v1::BulkChange bulk(std::uint64_t id) const {
    v1::GetBulkChangeRequest request;
    request.set_id(id);
    const auto found = get_bulk_change(tables.inner, request);
    REQUIRE(found);
    return found->change();
  }
  v1::BulkChange run_bulk(const v1::BulkChange& change) {
    const std::uint64_t id = start_bulk(change);
    tick_all();
    REQUIRE(bulk(id).ended_unix_ms() != 0);
    return bulk(id);
  }
};

}  // namespace hive::core
