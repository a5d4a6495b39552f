#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "core/rerun/stored_plan.hpp"
#include "core/scope/plan_scope.hpp"

namespace hive::core {

/// Whether a template of the task names one of `values`, such as "params.size".
bool names_any_value(const v1::TaskSpec& task, const std::set<std::string>& values);

/// Compares the steps of a new plan with those of the same name in an earlier one.
///
/// Both payloads are filled in with the earlier plan's results and with their own plan's arguments, so ids and times
/// make no difference. Other fields, and a payload that differs from item to item, are compared as written, with the
/// parameters that they name. No cache key is compared, so a new form of the key never makes a step run again.
class step_changes {
 public:
  /// The definitions of `next` have been linked. All three must outlive this.
  step_changes(const table_reader& tables, const stored_plan& earlier, const plan_draft& next);

  /// Why the earlier step's outcome does not hold for the new step, given equal inputs; empty if it does.
  std::string find(std::uint32_t earlier_index, std::uint32_t next_index);
  /// Whether the two payloads could differ with other inputs than the earlier ones.
  [[nodiscard]] bool may_differ(std::uint32_t earlier_index, std::uint32_t next_index) const;
  /// Whether the new step, or a step of its sub-plan, may go to another queue.
  [[nodiscard]] bool has_moved(std::uint32_t earlier_index, std::uint32_t next_index) const;

 private:
  /// One of the two plans.
  struct version {
    version(const table_reader& tables, const stored_plan& earlier, const plan_draft& own);

    const plan_draft& draft;
    v1::PlanSpec spec;  // the earlier plan's, with this version's arguments
    plan_scope scope;
  };

  /// The largest difference between two sub-plans, at any depth.
  enum class difference : std::uint8_t { none, queue, work };
  [[nodiscard]] difference compare_sub_plans(const v1::PlanStep& was, const v1::PlanStep& is) const;
  [[nodiscard]] difference compare_documents(const v1::PreparedPlan& earlier, const v1::PreparedPlan& next) const;

  version old_;
  version new_;
  std::set<std::string> changed_values_;  // such as "params.size" and "plan.name"
  mutable std::map<std::pair<std::uint32_t, std::uint32_t>, difference> differences_;  // by the documents' numbers
};

}  // namespace hive::core
