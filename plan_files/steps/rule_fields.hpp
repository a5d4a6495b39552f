#pragma once

#include "hive/v1/plan.pb.h"
#include "plan_files/yaml/yaml_reader.hpp"

namespace hive::plan_files {

/// Keys of a step that say when it runs, what it waits for, and what its end means.
extern const std::vector<std::string> rule_keys;

/// Reads those that `map` has into `step`.
void read_rules(const map_reader& map, v1::PlanStepSpec& step);

/// Whether the step is no work by what it says: it waits, or ends the plan.
bool is_no_work(const v1::PlanStepSpec& step);

/// An expression where nothing else can stand: with `${{ }}` around it, or without.
std::string read_expression(const field& where);

/// Marks the step if there is a template in its title or payload.
void find_templates(v1::PlanStepSpec& step);

/// Keys of a parameter in its long form.
extern const std::vector<std::string> parameter_keys;

/// The key `fingerprint` of an external input, or its default.
v1::Fingerprint read_fingerprint(const map_reader& map);

/// The mapping `params`: what the plan can be given.
void read_parameters(const field& where, v1::PlanDocument& head);

/// Whether it is a text with `${{`.
bool is_template(const field& where);

}  // namespace hive::plan_files
