#include "tests/mixed_plans/checks/feature_count.hpp"

#include "core/records/record_reader.hpp"

namespace hive::test::mixed {
namespace {

void count_completed_plan(const world& on, std::uint64_t id, const v1::TaskStatus& status) {
  const v1::PlanSpec plan = core::views::read_plan(on.node.tables(), id).value();
  on.log.count("plan");
  if (plan.depth() > 1) on.log.count("nested sub-plan");
  if (!plan.definition().empty()) on.log.count(status.is_sub_plan() ? "definition as sub-plan" : "definition");
  if (status.is_sub_plan() && status.has_result_files()) on.log.count("outputs of a sub-plan");
}

void count_completed_step(const world& on, const v1::TaskStatus& status, const v1::TaskSpec& spec) {
  const v1::PlanStep step = core::views::read_step(on.node.tables(), status.plan_id(), status.step_index()).value();
  if (step.is_finally()) on.log.count("finally");
  if (!step.condition().empty()) on.log.count("true condition");
  if (!step.wait().signal().empty()) on.log.count("wait for a signal");
  if (status.round() > 0) on.log.count("repeat");
  if (status.has_sub_plan()) on.log.count(core::views::is_item(status) ? "array of sub-plans" : "sub-plan");
  if (status.is_array()) on.log.count(status.has_result_files() ? "outputs of an array" : "array");
  if (!spec.fan_out().name_by().empty()) on.log.count("name_by");
  if (!spec.fan_out().items_of().empty()) on.log.count("items_of");
  if (!spec.fan_out().group_by().empty()) on.log.count("group_by");
  if (status.worker_id() == 0) return;
  if (!status.cache().withheld_variables().empty()) on.log.count("withheld variable");
  if (!status.lineage().needed_runs().empty()) on.log.count("run of a need");
  if (step.takes_fingerprints()) on.log.count("fingerprints");
  for (const v1::FileInput& input : spec.input_files()) {
    if (!input.external().empty()) on.log.count("external input");
  }
  for (const v1::OutputSpec& output : spec.outputs()) {
    if (output.is_glob()) on.log.count("glob");
    if (!output.path_template().empty()) on.log.count("output template");
  }
  if (status.has_grant()) on.log.count("resources");
  if (!spec.limits().empty()) on.log.count("limits");
  if (!spec.input_files().empty() && spec.input_files(0).has_file()) on.log.count("input file");
  if (!spec.outputs().empty() && status.has_result_files()) on.log.count("output file");
}

void count_journal(const world& on, std::uint64_t id) {
  const v1::JournalPage journal = on.node.journal(id);
  for (const v1::JournalEntry& entry : journal.entries()) {
    if (entry.outcome() == v1::JournalEntry::OUTCOME_CANCELED) on.log.count("canceled function");
    if (entry.outcome() != v1::JournalEntry::OUTCOME_COMPLETED) continue;
    on.log.count(entry.is_plan() ? "call of a plan" : v1::JournalKey::Kind_Name(entry.key().kind()));
  }
}

}  // namespace

void count_features(const world& on) {
  for (const auto& [id, status] : on.node.tasks()) {
    on.log.count("reason: " + core::views::name_of(status.reason()));
    if (status.has_journal() && !status.is_plan_parent()) count_journal(on, id);
    if (status.state() != v1::TASK_STATE_COMPLETED) continue;
    if (status.is_plan_parent()) count_completed_plan(on, id, status);
    if (status.plan_id() != 0)
      count_completed_step(on, status, core::views::read_spec_without_payload(on.node.tables(), id).value());
  }
}

}  // namespace hive::test::mixed
