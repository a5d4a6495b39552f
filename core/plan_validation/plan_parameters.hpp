#pragma once

#include <string>

#include "base/result.hpp"
#include "core/expr/value.hpp"
#include "core/validation/limits.hpp"
#include "hive/v1/plan.pb.h"

namespace hive::core {

/// The values of a plan's parameters, as PlanSpec has them.
struct plan_arguments {
  std::string json;
  google::protobuf::RepeatedPtrField<v1::Label> number_spellings;
};

/// The value of each parameter that a plan has, as a JSON object: what was given for it, else its default, else null.
/// An empty text if the plan has none. invalid_argument, with the path of the field, for a parameter that contradicts
/// itself, and for values that are not among `parameters`, are missing, or do not fit.
result<plan_arguments> resolve_arguments(const v1::PlanDocument& document, const core_limits& limits);

/// Sets the document's arguments to values that another plan has, in which a secret is {"secret": REFERENCE}. The
/// spellings of the defaults that they replace are dropped.
void set_given_arguments(expr::map values, v1::PlanDocument& document);

/// Whether the parameters contradict themselves; without their values.
result<void> check_parameters(const v1::PlanDocument& document, const core_limits& limits);

/// What it says, or the type of its default, or that of the values that it allows if they are of one kind. Expressions
/// see a parameter that is a number by this as a double.
v1::PlanParameter::Type stated_type(const v1::PlanParameter& parameter);

/// The type that a parameter's values have: the stated one, or that which its limits or its pattern are about.
/// Unspecified if none says one.
v1::PlanParameter::Type type_of(const v1::PlanParameter& parameter);

}  // namespace hive::core
