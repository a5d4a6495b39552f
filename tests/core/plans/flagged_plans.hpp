#pragma once

#include "base/plan_flags.hpp"
#include "hive/v1/command.pb.h"
#include "hive/v1/plan.pb.h"

/// Gives the tests' plans the flags that the node sets in every request.
namespace hive::test {

using hive::set_plan_flags;

/// For the plan that a command brings, if it has one.
inline void set_plan_flags(v1::Command& command) {
  const auto set = [](v1::CreatePlan& plan) {
    if (plan.has_begin()) set_plan_flags(*plan.mutable_begin()->mutable_document());
  };
  if (command.has_begin_plan()) set_plan_flags(*command.mutable_begin_plan()->mutable_document());
  if (command.has_create_plan()) set(*command.mutable_create_plan());
  if (command.has_child_plan()) set(*command.mutable_child_plan());
  if (command.define_plan().has_create_plan()) set(*command.mutable_define_plan()->mutable_create_plan());
  if (command.define_plan().has_document()) set_plan_flags(*command.mutable_define_plan()->mutable_document());
  if (command.set_schedule().spec().has_plan())
    set_plan_flags(*command.mutable_set_schedule()->mutable_spec()->mutable_plan());
  if (command.set_schedule().has_plan()) set(*command.mutable_set_schedule()->mutable_plan());
}

/// A document without steps.
inline v1::PlanDocument new_plan() {
  v1::PlanDocument document;
  set_plan_flags(document);
  return document;
}

/// As a plan file lists the step under `finally`.
inline void make_finally(v1::PlanStepSpec& step) {
  step.set_is_finally(true);
  step.set_fails_plan(true);
}

}  // namespace hive::test
