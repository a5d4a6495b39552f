#pragma once

#include <array>
#include <span>
#include <string_view>

#include "core/expr/expression.hpp"
#include "hive/v1/plan.pb.h"

namespace hive::core {

// What the expressions of a plan can name besides its parameters; docs/reference/expressions.md says what each is.

inline constexpr std::array<std::string_view, 3> expression_roots = {"params", "steps", "plan"};
inline constexpr std::array<std::string_view, 6> step_fields = {"state",  "reason", "attempt",
                                                                "output", "json",   "exit_code"};
/// Of a step with items.
inline constexpr std::array<std::string_view, 7> array_fields = {"state", "reason",  "attempt",     "count",
                                                                 "items", "results", "failed_items"};
constexpr std::span<const std::string_view> fields_of_step(bool is_array) {
  return is_array ? std::span<const std::string_view>{array_fields} : step_fields;
}
/// Of a step with items too, but not a part of its record: the outputs of each item, by the item's name or index.
inline constexpr std::string_view item_files_field = "item_files";
/// In the fields of a step with items.
inline constexpr std::array<std::string_view, 2> item_names = {"item", "item_index"};
/// Of the step itself, when an attempt has ended: in `until` and `retry.when`.
inline constexpr std::array<std::string_view, 5> attempt_names = {"output", "json", "exit_code", "attempt", "round"};
/// In the fields of a step that is repeated.
inline constexpr std::array<std::string_view, 2> round_names = {"round", "last"};
inline constexpr std::array<std::string_view, 8> plan_fields = {"id",           "name",       "state",  "failed_steps",
                                                                "failed_count", "started_ms", "now_ms", "labels"};

/// The types of these names and of the parameters of `head`, as far as they are known before the plan runs.
expr::type_lookup types_of_names(const v1::PlanDocument& head);

}  // namespace hive::core
