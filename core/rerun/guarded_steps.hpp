#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "core/rerun/stored_plan.hpp"

namespace hive::core {

/// What a rerun has found out about a step of the new plan.
struct step_fate {
  bool is_reused = false;
  bool is_changed = false;          // it is new, or would do other work
  bool has_new_result = false;      // a result that it once gave is replaced
  std::string lost_dependent = {};  // a step that needed this one, and no longer does
};

/// Finds changes among the steps that an approval guards: all that depend on it, directly or not.
class guarded_steps {
 public:
  /// `fates` has an entry for each step. `work_left` bounds the searches. It and `plan` must outlive this.
  guarded_steps(const plan_draft& plan, std::vector<step_fate> fates, std::int64_t& work_left);

  /// Why the earlier answer to this step no longer holds; empty if it does. None holds once the work is spent.
  std::string find_change(std::uint32_t approval);

 private:
  std::string find_new_input(std::uint32_t approval);

  const plan_draft& plan_;
  std::vector<step_fate> fates_;  // changes and new results are passed on to dependents
  std::int64_t& work_left_;
  std::vector<std::vector<std::uint32_t>> dependents_;
  std::vector<const std::string*> changed_behind_;  // the name of a changed step that depends on this one, or null
  std::vector<bool> has_new_result_behind_;
  std::vector<std::uint32_t> guarded_by_;  // the approval whose search has last reached the step, plus 1
};

}  // namespace hive::core
