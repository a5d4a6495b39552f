#pragma once

#include "base/message_parts.hpp"
#include "hive/v1/command.pb.h"
#include "hive/v1/plan.pb.h"

/// Gives the tests' plans the flags of `edition: 2028`.
namespace hive::test {

inline void set_edition(v1::PlanDocument& document, bool has_edition = true) {
  document.set_is_strict(has_edition);
  document.set_has_guarded_steps(has_edition);
  document.set_has_hermetic_cache(has_edition);
  document.set_has_guarded_inputs(has_edition);
}

/// For the plan that a command brings, if it has one.
inline void set_edition(v1::Command& command, bool has_edition = true) {
  const auto set = [has_edition](v1::CreatePlan& plan) {
    if (plan.has_begin()) set_edition(*plan.mutable_begin()->mutable_document(), has_edition);
  };
  if (command.has_begin_plan()) set_edition(*command.mutable_begin_plan()->mutable_document(), has_edition);
  if (command.has_create_plan()) set(*command.mutable_create_plan());
  if (command.has_child_plan()) set(*command.mutable_child_plan());
  if (command.define_plan().has_create_plan()) set(*command.mutable_define_plan()->mutable_create_plan());
  if (command.set_schedule().has_plan()) set(*command.mutable_set_schedule()->mutable_plan());
}

/// A document without steps.
inline v1::PlanDocument new_plan() {
  v1::PlanDocument document;
  set_edition(document);
  return document;
}

/// As a plan file lists the step under `finally`.
inline void make_finally(v1::PlanStepSpec& step) {
  step.set_is_finally(true);
  step.set_fails_plan(true);
}

/// The document and its sub-plans as the rules levels below 23 store them.
inline v1::PlanDocument without_edition(v1::PlanDocument document) {
  set_edition(document, false);
  for (v1::PlanStepSpec& step : *document.mutable_steps())
    for_each_part<v1::PlanDocument>(step, [](v1::PlanDocument& inner) { set_edition(inner, false); });
  return document;
}

}  // namespace hive::test
