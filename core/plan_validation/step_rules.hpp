#pragma once

#include <array>
#include <optional>
#include <string>
#include <utility>

#include "base/errc.hpp"
#include "hive/v1/plan.pb.h"

namespace hive::core {

/// Whether the plan has more to read of this step before it starts or ends than its needs and its trigger.
bool has_step_rules(const v1::PlanStep& step);
/// Whether the step has more than a name and needs.
bool is_ruled(const v1::PlanStep& step);

/// Whether a document says more of a step than its task and its needs.
bool has_rules(const v1::PlanStepSpec& step);
/// What that is, in the stored form.
v1::PlanStep rules_of(const v1::PlanStepSpec& step);

/// A map in a task that selects workers, and whose values can be templates.
struct requirement_map {
  using labels = google::protobuf::RepeatedPtrField<v1::Label>;
  const char* field;  // in the schema
  const char* key;    // in plan files
  const labels& (v1::TaskSpec::*read)() const;
  labels* (v1::TaskSpec::*change)();
  bool is_indexed = false;  // errors name an entry by its index instead of its key
};

/// Templates are filled in in this order, and the first error is stored, so add new maps at the end.
inline constexpr std::array<requirement_map, 3> requirement_maps{{
    {"worker_selector", "worker_labels", &v1::TaskSpec::worker_selector, &v1::TaskSpec::mutable_worker_selector, true},
    {"prefer", "prefer", &v1::TaskSpec::prefer, &v1::TaskSpec::mutable_prefer},
    {"resources", "resources", &v1::TaskSpec::resources, &v1::TaskSpec::mutable_resources},
}};

/// Whether what it asks of a worker, or of limits, has templates: known only when the step, or an item of it, is about
/// to start.
bool has_requirement_templates(const v1::TaskSpec& task);

/// Copies the capabilities, the worker selector and the limits.
void copy_requirements(const v1::TaskSpec& from, v1::TaskSpec& to);
/// Copies the fields for which `placement` has a template.
void copy_placement(const v1::StepPlacement& placement, const v1::TaskSpec& from, v1::TaskSpec& to);
/// Puts the templates that `step.made_from` has kept back into the step's task.
void restore_templates(const v1::PlanStep& step, v1::TaskSpec& task);

/// The type of a step whose placement has not said one yet. No worker gets it.
inline constexpr const char* undecided_type = "plan.undecided";
/// Each with the name of its field.
std::array<std::pair<const char*, const std::string*>, 4> templates_of(const v1::StepPlacement& placement);

/// What a step that is an array cannot be.
std::optional<error> check_array_rules(const v1::PlanStep& step, const std::string& path);

/// Ranges of what a step's rules say, and what excludes each other. Does not look into expressions. invalid_argument,
/// the field with `path` before it.
std::optional<error> check_step_rules(const v1::PlanStep& step, const std::string& path);

}  // namespace hive::core
