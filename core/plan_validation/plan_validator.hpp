#pragma once

#include <string>
#include <vector>

#include "base/packed_plan.hpp"
#include "base/result.hpp"
#include "core/validation/limits.hpp"
#include "hive/v1/command.pb.h"

namespace hive::core {

inline constexpr std::size_t description_bytes_max = 4096;

/// A plan document, checked and sorted: every need points to a smaller index.
struct validated_plan {
  std::vector<v1::PlannedStep> steps;
  std::string arguments;  // as PlanSpec has them
  google::protobuf::RepeatedPtrField<v1::Label> number_spellings;
  std::uint64_t edge_count = 0;
  v1::PlanDocuments documents;  // its parameters and sub-plans; definitions have not been looked up
};

/// Checks names, needs, task fields and the graph; sorts the steps topologically, keeping the
/// document's order where the graph allows it (Kahn's algorithm with a min-heap of positions,
/// O(steps log steps + edges)). Errors are invalid_argument with the field's path ("steps[3].needs[0]");
/// a cycle is named step by step ("a -> b -> a"). Empty plans, duplicate names, unknown needs,
/// duplicate needs, self-needs, expressions that cannot be read or name what is not there, values that do not fit their
/// parameters, and limits are refused. `finally` steps come last. Task specs are normalized as by
/// normalize_spec(). The steps are moved out of `document`.
result<validated_plan> validate_plan(v1::PlanDocument&& document, const core_limits& limits);

/// The same for one document by itself: the steps that run sub-plans keep these in `document`, and get no numbers.
result<validated_plan> validate_document(v1::PlanDocument&& document, const core_limits& limits);

/// Fills `documents.calls` from the steps of the outermost plan.
void list_sub_plan_calls(const std::vector<v1::PlannedStep>& steps, v1::PlanDocuments& documents);

/// Gives a step of a sub-plan its retry policy as `document` has it. The defaults are filled in when the sub-plan
/// starts, because only then is its queue known.
void keep_written_retry(const v1::PlanDocument& document, v1::PlannedStep& planned);

/// The same checks without the values of parameters, which need not be there yet. Takes little memory beside the plan.
result<void> check_plan(const packed_plan& plan, const core_limits& limits);

/// Checks what a plan says besides its steps, parameters and result.
result<void> check_head(const v1::PlanDocument& document, const core_limits& limits);

/// Checks what can be told of a step by itself: neither its needs nor its expressions. Its task is normalized. The
/// error's field is a path within the step.
result<void> check_step(v1::PlanStepSpec& step, const core_limits& limits);

}  // namespace hive::core
