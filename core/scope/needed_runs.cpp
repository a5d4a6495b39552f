#include "core/scope/needed_runs.hpp"

#include <algorithm>
#include <set>

#include "core/records/lineage_digest.hpp"
#include "core/records/record_reader.hpp"
#include "core/scope/array_rows.hpp"
#include "core/scope/earlier_items.hpp"
#include "core/scope/step_references.hpp"

namespace hive::core {
namespace {

std::string run_of_task(const table_reader& tables, std::uint64_t task) {
  return recorded_run(task_id{task}, views::read_status(tables, task).value_or(v1::TaskStatus{}));
}

/// The runs are sorted, so that the names and order of the needs do not count.
std::string digest_of_runs(const std::set<std::string>& runs) {
  lineage_digest digest;
  for (const std::string& run : runs) digest.add_digest({}, run);
  return digest.finish();
}

}  // namespace

std::string own_run(task_id id, const v1::TaskStatus& status) {
  lineage_digest digest;
  digest.add_value(std::to_string(status.reason() == v1::REASON_CACHED ? status.cache().source_task_id() : id.value));
  // A task that has not completed can run again under its id.
  if (status.state() != v1::TASK_STATE_COMPLETED) digest.add_value(std::to_string(status.attempt()));
  return digest.finish();
}

std::string recorded_run(task_id id, const v1::TaskStatus& status) {
  const bool is_recorded = views::is_final_state(status.state()) && !status.lineage().run().empty();
  return is_recorded ? status.lineage().run() : own_run(id, status);
}

std::string runs_above(const table_reader& tables, const v1::PlanSpec& plan) {
  const auto caller = plan.parent_step_id() == 0 ? std::nullopt : views::read_status(tables, plan.parent_step_id());
  return caller ? needed_runs_of(tables, task_id{plan.parent_step_id()}, *caller) : plan.outer_runs();
}

void note_needed_runs(const table_reader& tables, const v1::PlanSpec& plan, task_id step, v1::Lineage& made) {
  const v1::TaskSpec spec = views::read_spec_without_payload(tables, step.value).value_or(v1::TaskSpec{});
  const auto& sources = spec.fan_out().items_of();
  std::set<std::string> runs{runs_above(tables, plan)};
  std::set<std::string> read_whole;
  if (!sources.empty()) {
    // Whether an earlier item hands over a file is known only when that item has ended.
    *made.mutable_unreferenced_sources() = sources;
    read_whole = steps_read_as_a_whole(views::read_spec(tables, step.value).value_or(spec));
  }
  for (const unreferenced_need& need : unreferenced_needs(tables, step.value)) {
    if (std::ranges::count(sources, need.name) == 0 || read_whole.contains(need.name))
      runs.insert(run_of_task(tables, need.task));
  }
  made.set_needed_runs(digest_of_runs(runs));
}

std::string needed_runs_of(const table_reader& tables, task_id id, const v1::TaskStatus& status) {
  if (!views::is_item(status)) return status.lineage().needed_runs();
  const std::uint64_t head_id = read_array(tables, status.array_id()).task_id();
  const v1::TaskStatus head = views::read_status(tables, head_id).value_or(v1::TaskStatus{});
  std::set<std::string> runs{head.lineage().needed_runs()};
  for (const std::string& name : head.lineage().unreferenced_sources()) {
    const auto earlier = read_earlier_task(tables, id, status, name);
    if (earlier && !takes_file_from(tables, head_id, name, earlier->id.value))
      runs.insert(recorded_run(earlier->id, earlier->status));
  }
  return digest_of_runs(runs);
}

std::string runs_passed_on(const table_reader& tables, task_id id, const v1::TaskStatus& status) {
  std::set<std::string> runs{"no work"};
  if (views::is_item(status)) {
    runs.insert(needed_runs_of(tables, id, status));
    return digest_of_runs(runs);
  }
  if (const auto plan = views::read_plan(tables, status.plan_id())) runs.insert(runs_above(tables, *plan));
  const v1::PlanStep step = views::read_step(tables, status.plan_id(), status.step_index()).value_or(v1::PlanStep{});
  for (const std::uint32_t need : step.needs()) runs.insert(run_of_task(tables, id.value - status.step_index() + need));
  return digest_of_runs(runs);
}

}  // namespace hive::core
