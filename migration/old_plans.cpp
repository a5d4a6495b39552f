#include "migration/old_plans.hpp"

#include <algorithm>
#include <optional>
#include <vector>

#include "base/plan_flags.hpp"
#include "core/plan_documents/document_rows.hpp"
#include "core/records/argument_rows.hpp"
#include "core/records/record_reader.hpp"
#include "core/scope/array_rows.hpp"
#include "core/tables/scans.hpp"

namespace hive::migration {
namespace {

using core::table;

/// What the steps of one document were written for.
struct old_rules {
  bool is_old = false;
  bool has_guarded_steps = false;  // edition 2027
  bool has_external_inputs = false;
  bool is_validated_again = false;
  bool has_other_end = false;  // its result or its outputs could differ

  /// The rules of a document within this plan. `head` is a v1::PlanDocument or a v1::PlanSpec.
  template <class Head>
  [[nodiscard]] old_rules of(const Head& head) const {
    old_rules inner = *this;
    inner.is_old = !head.has_guarded_inputs();
    inner.has_guarded_steps = head.has_guarded_steps();
    inner.has_other_end = !head.result().empty() || (!head.has_guarded_steps() && !head.outputs().empty());
    return inner;
  }
};

bool has_expressions(const v1::PlanStep& step, const v1::TaskSpec& task) {
  return step.has_templates() || step.has_placement() || step.has_repeat() || !step.condition().empty() ||
         !step.retry_condition().empty() || !step.failure_condition().empty() ||
         task.fan_out().SerializeAsString().contains("${{");
}

/// Other steps are stored as they will run.
bool step_could_differ(const old_rules& rules, const v1::PlanStep& step, const v1::TaskSpec& task) {
  if (!rules.is_old) return false;
  if (rules.has_external_inputs || rules.has_other_end || has_expressions(step, task)) return true;
  if (rules.has_guarded_steps) return false;
  if (rules.is_validated_again && (task.type() == "process" || (step.is_finally() && !step.fails_plan()))) return true;
  // Items and arguments now keep the order of their keys. A retry would take a sub-plan's arguments for new ones.
  return task.has_fan_out() || step.made_from().has_fan_out() || (step.sub_plan() != 0 && task.payload().contains(':'));
}

bool takes_external_inputs(const v1::PlanDocument& head) {
  const auto is_external = [](const auto& value) { return value.external() != v1::FINGERPRINT_UNSPECIFIED; };
  return std::ranges::any_of(head.parameters(), [&](const v1::PlanParameter& one) {
    return is_external(one) || std::ranges::any_of(one.columns(), is_external);
  });
}

template <class Steps>
bool takes_fingerprints(const Steps& steps) {
  return std::ranges::any_of(steps, [](const v1::PlannedStep& one) { return one.step().takes_fingerprints(); });
}

/// Follows the steps into the documents of their sub-plans, and looks at each document once.
class document_walk {
 public:
  explicit document_walk(const v1::PlanDocuments& documents)
      : documents_(documents), results_(static_cast<std::size_t>(documents.plans_size())) {}

  // NOLINTNEXTLINE(misc-no-recursion): at most sub_plan_depth_max deep
  bool could_differ(const old_rules& rules, const v1::PlanStep& step, const v1::TaskSpec& task) {
    if (step_could_differ(rules, step, task)) return true;
    if (step.sub_plan() == 0 || step.sub_plan() > results_.size()) return false;
    std::optional<bool>& known = results_[step.sub_plan() - 1];
    if (known) return *known;
    known = false;
    const v1::PreparedPlan& document = documents_.plans(static_cast<int>(step.sub_plan()) - 1);
    old_rules inner = rules.of(document.head());
    inner.has_external_inputs |= takes_external_inputs(document.head()) || takes_fingerprints(document.steps());
    for (const v1::PlannedStep& one : document.steps()) known = *known || could_differ(inner, one.step(), one.task());
    return *known;
  }

 private:
  const v1::PlanDocuments& documents_;
  std::vector<std::optional<bool>> results_;
};

bool prepared_could_differ(const v1::CreatePlan& plan, old_rules rules) {
  rules = rules.of(plan.begin().document());
  rules.has_external_inputs =
      takes_fingerprints(plan.steps()) || takes_external_inputs(plan.begin().documents().head());
  document_walk walk{plan.begin().documents()};
  return std::ranges::any_of(
      plan.steps(), [&](const v1::PlannedStep& one) { return walk.could_differ(rules, one.step(), one.task()); });
}

/// A retry can repeat the failed items of an array that has completed, even after its plan has.
bool has_failed_items(const core::table_reader& tables, const v1::TaskStatus& step) {
  const auto array = core::views::read_record<v1::Array>(tables, table::array, core::key{}.u64(step.array_id()));
  return array && array->failed() + array->canceled() != 0;
}

/// Whether a retry of the plan can run this step although it has completed. `may_run` has the steps before it.
bool may_run_again(const v1::PlanStep& step, const std::vector<bool>& may_run) {
  return step.is_finally() || step.ends_plan() != v1::PLAN_END_UNSPECIFIED || step.takes_fingerprints() ||
         std::ranges::any_of(step.needs(), [&](std::uint32_t need) { return may_run.at(need); });
}

bool is_old_plan(const v1::BeginPlan& plan) {
  return plan.step_count() != 0 && (!plan.document().has_guarded_inputs() ||
                                    std::ranges::any_of(plan.documents().plans(), is_old_document<v1::PreparedPlan>));
}

template <class Record, class Predicate>
bool has_record(const core::table_reader& tables, table where, const Predicate& is_wanted) {
  bool is_found = false;
  core::scan_records<Record>(tables, where, [&](const Record& record) {
    is_found = is_wanted(record);
    return !is_found;
  });
  return is_found;
}

/// A sub-plan that has not started yet may be older than the plan that runs it.
bool has_old_document(const core::table_reader& tables) {
  bool is_found = false;
  tables.scan(table::plan_document, {}, [&](std::string_view at, std::string_view row) {
    const bool is_head = core::read_u32(at, 8) != core::arguments_document && core::read_u32(at, 12) == 0;
    is_found = is_head && is_old_document(core::parse_row<v1::PreparedPlan>(table::plan_document, row));
    return !is_found;
  });
  return is_found;
}

}  // namespace

bool has_old_plans(const core::table_reader& tables) {
  const auto is_old_spec = [](const v1::PlanSpec& plan) { return !plan.has_guarded_inputs(); };
  const auto has_old_plan = [](const auto& stored) { return is_old_plan(stored.create_plan().begin()); };
  return has_record<v1::PlanSpec>(tables, table::plan, is_old_spec) || has_old_document(tables) ||
         has_record<v1::ScheduledWork>(tables, table::schedule_work, has_old_plan) ||
         has_record<v1::StoredDefinition>(tables, table::definition_version, has_old_plan);
}

bool brings_old_plan(const v1::Command& command) {
  return is_old_plan(command.begin_plan()) || is_old_plan(command.create_plan().begin()) ||
         is_old_plan(command.child_plan().begin()) || is_old_plan(command.set_schedule().plan().begin()) ||
         is_old_plan(command.define_plan().create_plan().begin());
}

bool plan_could_differ(const core::table_reader& tables, std::uint64_t id, const v1::PlanSpec& plan) {
  const auto status = core::views::read_plan_status(tables, id);
  if (!status || status->sweep() == v1::PlanStatus::SWEEP_PURGE || status->sweep() == v1::PlanStatus::SWEEP_DROP)
    return false;
  const old_rules rules = old_rules{.has_external_inputs = status->has_fingerprints()}.of(plan);
  // A client's upload ends with the node, but a sub-plan will get the rest of its steps.
  if (status->state() == v1::PLAN_STATE_STAGED) return rules.is_old && plan.parent_step_id() != 0;
  std::optional<v1::PlanDocuments> documents;
  std::optional<document_walk> walk;
  bool may_retry = status->state() != v1::PLAN_STATE_COMPLETED;
  std::vector<bool> may_run(plan.step_count());
  for (std::uint32_t index = 0; index < plan.step_count(); ++index) {
    const auto step_status = core::views::read_status(tables, plan.first_step_task_id() + index);
    const auto step = core::views::read_step(tables, id, index);
    if (!step_status || !step) continue;  // a repair has removed the row, and removes the plan next
    const bool has_completed = step_status->state() == v1::TASK_STATE_COMPLETED;
    const bool has_items_to_retry = has_completed && has_failed_items(tables, *step_status);
    may_retry = may_retry || has_items_to_retry;
    may_run[index] = has_items_to_retry || (may_retry && (!has_completed || may_run_again(*step, may_run)));
    if (!may_run[index]) continue;
    const auto task = core::views::read_spec(tables, plan.first_step_task_id() + index);
    if (!task) continue;
    if (step->sub_plan() != 0 && !walk)
      walk.emplace(documents.emplace(core::read_documents(tables, core::root_of(id, plan))));
    if (walk ? walk->could_differ(rules, *step, *task) : step_could_differ(rules, *step, *task)) return true;
  }
  return false;
}

bool schedule_could_differ(const v1::ScheduledWork& work) { return prepared_could_differ(work.create_plan(), {}); }

bool could_differ_if_stored_again(const v1::CreatePlan& plan) {
  return prepared_could_differ(plan, {.is_validated_again = true});
}

}  // namespace hive::migration
