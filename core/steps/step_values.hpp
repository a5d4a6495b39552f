#pragma once

#include <string>
#include <utility>

#include "base/result.hpp"
#include "core/expr/budget.hpp"
#include "core/expr/json.hpp"
#include "core/scope/plan_scope.hpp"
#include "core/state/plan_record.hpp"
#include "core/tasks/item_values.hpp"

namespace hive::core {

/// The expressions of one step, or of a plan, and their values. All of a step share one budget, whose work counts to
/// the command's (context::work_done).
class step_values {
 public:
  step_values(context& on, const plan_record& plan)
      : on_(on), plan_(plan), scope_(on.tables, {plan.id, plan.spec, plan.status}, on.now, &on.state.signatures) {}
  /// Of a step that has run, or of one of its items, whose task is another one.
  step_values(context& on, const plan_record& plan, const v1::TaskStatus& own, task_id own_id) : step_values(on, plan) {
    scope_.name_attempt(own, own_id);
  }
  step_values(const step_values&) = delete;
  step_values& operator=(const step_values&) = delete;
  ~step_values() { on_.work_done += cost_.work_done; }

  /// The expressions that follow are those of an item.
  void name_item(expr::value item, std::uint32_t index, std::uint64_t array) {
    scope_.name_item(std::move(item), index, array);
  }

  /// A condition. invalid_argument or resource_exhausted, with `field` as the field, if it has no value, or another one
  /// than true or false.
  result<bool> holds(const std::string& condition, const char* field);
  /// Sets whether the step, or its item, may fail, if an expression says so; null is no. Does not store the status.
  result<void> decide_failure(const v1::PlanStep& step, v1::TaskStatus& status);

  /// Gives title, payload and requirements of a step their values, if it has templates, and stores both step and task.
  /// What they were made from is kept with the step, for the next time that it is decided. Does not store the status.
  result<void> fill(v1::PlanStep& step, v1::TaskStatus& status);
  /// Gives the templates of a step, or of its item, their values in `spec`. After a failure it is partly filled.
  result<void> fill(const v1::PlanStep& step, v1::TaskSpec& spec);
  /// After fill(step, spec): the task receives what the items carry whose `item_files` were read. Does not
  /// store the status.
  void note_items_read(v1::TaskStatus& status);
  /// The items that a step's fan_out says, its templates filled in.
  result<item_values> list(const v1::FanOut& fan_out);
  /// Whether all items of this array get a folder with parts as an input.
  bool shares_large_folder(const v1::TaskSpec& spec);

  /// The value of an expression as JSON.
  result<std::string> evaluate_json(const std::string& expression);

 private:
  result<expr::value> evaluate(const std::string& expression, const char* field);
  /// Whether the payload can contain shell code that values must be kept out of.
  bool is_process(const v1::PlanStep& step, const v1::TaskSpec& spec);
  result<void> fill_templates(v1::TaskSpec& spec, bool is_sub_plan, bool is_process);
  result<void> fill_templates_and_files(const v1::PlanStep& step, v1::TaskSpec& spec);
  /// Adds the files that a command names to the inputs of `spec`.
  result<std::string> fill_payload(v1::TaskSpec& spec, bool is_process);
  /// Fails if a null has become empty text since the last check.
  result<void> check_null_text(const char* field);
  result<void> fill_placement(const v1::StepPlacement& placement, v1::TaskSpec& spec);
  /// `source`: the payload before it was filled.
  result<void> keep_own_secrets(const std::string& source, v1::TaskSpec& spec);
  result<void> fill_json(std::string& json, const char* field);
  // If the plan has a scope: refuse the types, queues and files that expressions have chosen outside it.
  [[nodiscard]] result<void> check_scope(const v1::PlanStep& step, const v1::TaskSpec& filled) const;
  [[nodiscard]] result<void> check_files_in(std::string_view json, const char* field) const;
  /// What a worker must have. An expression that gives null asks for nothing.
  result<void> fill_requirements(v1::TaskSpec& spec);
  result<std::optional<std::string>> fill_text(const std::string& text, const char* field);

  context& on_;
  const plan_record& plan_;
  plan_scope scope_;
  expr::budget cost_;
};

/// A task that stands in no line asks for what its filled spec says from now on. Nothing is changed after a failure.
std::optional<error> place_task(context& on, const v1::PlanStep& step, v1::TaskStatus& status,
                                const v1::TaskSpec& spec);

}  // namespace hive::core
