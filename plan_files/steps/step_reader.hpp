#pragma once

#include <optional>

#include "hive/v1/plan.pb.h"
#include "plan_files/local_file_finder.hpp"
#include "plan_files/yaml/yaml_json.hpp"

namespace hive::plan_files {

/// What `defaults:` gives to every step that does not say otherwise.
struct step_defaults {
  v1::PlanStepSpec step;
  json process = json::object();         // keys of a process payload; used by process steps only
  std::optional<v1::CachePolicy> cache;  // used only by steps that can have one
};

/// What a step may say.
const std::vector<std::string>& step_keys();

/// The keys of a task that is written like a step but belongs to no plan, such as a schedule's.
std::vector<std::string> single_task_keys();

/// Pairs of a part of a field's path and the keys that can set that field, the most likely first.
using key_names = std::vector<std::pair<std::string, std::vector<const char*>>>;
/// The first key in `map` that `names` lists for the field at `path`.
std::optional<field> find_named(const map_reader& map, const key_names& names, const std::string& path);
/// The key of `step` that sets the field at `path`, such as `if` for "steps[3].condition".
std::optional<field> find_step_key(const map_reader& step, const std::string& path);

/// Reads the mapping `defaults:`, which overrides `defaults` as a step's keys do.
step_defaults read_defaults(const field& where, step_defaults defaults);

/// The defaults of a plan that is written in `step`, whose keys are `map`.
step_defaults inherited_defaults(step_defaults outer, const map_reader& map, const v1::PlanStepSpec& step);

/// Reads one item of `steps:`. Names of needs are not resolved here.
v1::PlanStepSpec read_step(const field& where, const step_defaults& defaults, const local_file_finder& find = {},
                           bool is_finally = false);

/// Labels given later win over those that stand there already.
void read_labels(const field& where, google::protobuf::RepeatedPtrField<v1::Label>& labels, bool may_be_template);

/// Reads `limits:`: each NAME:KEY=UNITS, or a mapping, whose key can be an expression.
void read_limits(const field& where, google::protobuf::RepeatedPtrField<v1::LimitUse>& uses);

/// The task type that the process executor takes.
constexpr const char* process_type = "process";

}  // namespace hive::plan_files
