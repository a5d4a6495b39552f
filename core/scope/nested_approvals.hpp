#pragma once

#include <optional>
#include <string_view>

#include "base/ids.hpp"
#include "core/tables/table.hpp"
#include "hive/v1/plan.pb.h"

/// Keeps the approvals inside an array or a sub-plan that a rerun repeats. They do not exist when the rerun is
/// submitted, so it marks the step above them, and each looks up its answer in the earlier plan when it is ready.
namespace hive::core {

/// The mark is an early answer without a result, whose text is the caller. A retry of the step therefore removes it.
/// The caller must be allowed to answer all approvals in the step, and in the earlier step of its name.
inline void keep_nested_approvals(v1::PlanStep& step, std::string_view caller) {
  step.mutable_early_answer()->set_text(caller.data(), caller.size());
}

inline bool keeps_nested_approvals(const v1::PlanStep& step) {
  return step.has_early_answer() && step.early_answer().result().empty();
}

/// The answer to the completed approval `earlier`, for a step that is decided again. Nothing if it had timed out.
std::optional<v1::StepAnswer> kept_answer(const table_reader& tables, task_id earlier, std::string_view caller);

/// The answer for an approval below a marked step. Nothing unless the earlier plan has an approval at the same place,
/// and it was given. Steps are matched by name, and items as `items_of` matches them.
std::optional<v1::StepAnswer> find_nested_answer(const table_reader& tables, task_id id, const v1::TaskStatus& status);

}  // namespace hive::core
