#include "plan_files/steps/sub_plan_fields.hpp"

#include <algorithm>
#include <cstdint>

#include "plan_files/steps/process_fields.hpp"
#include "plan_files/steps/rule_fields.hpp"
#include "plan_files/yaml/yaml_json.hpp"

namespace hive::plan_files {
namespace {

constexpr std::size_t reference_bytes_max = 4096;

void read_plan_reference(const field& where, v1::SubPlan& sub_plan) {
  if (where.node.is_text()) {
    if (is_template(where)) refuse(where, "a path cannot contain an expression; use {definition: ...}");
    return sub_plan.set_name(read_name(where, reference_bytes_max));
  }
  if (!where.node.is_mapping())
    refuse(where, "must be a path, a plan, or {definition: NAME}, not " + kind_of(where.node));
  const auto entries = read_entries(where);
  if (std::none_of(entries.begin(), entries.end(), [](const auto& entry) { return entry.first == "definition"; })) {
    sub_plan.mutable_document();
    return;
  }
  const map_reader map{where, {"definition", "version"}};
  sub_plan.set_definition(read_name(map.require("definition"), reference_bytes_max));
  if (const auto version = map.find("version"))
    sub_plan.set_version(static_cast<std::uint32_t>(read_integer(*version, 1, UINT32_MAX)));
}

}  // namespace

v1::PlanStepSpec sub_plan_defaults(const v1::PlanStepSpec& defaults) {
  v1::PlanStepSpec step;
  v1::TaskSpec& task = *step.mutable_task();
  *task.mutable_labels() = defaults.task().labels();
  task.set_queue(defaults.task().queue());
  task.set_priority(defaults.task().priority());
  if (defaults.task().has_fairness()) *task.mutable_fairness() = defaults.task().fairness();
  *step.mutable_placement() = defaults.placement();
  step.mutable_placement()->clear_type();
  return step;
}

void read_sub_plan_fields(const map_reader& map, v1::PlanStepSpec& step) {
  const auto plan = map.find("plan");
  const auto params = map.find_filled("params");
  if (params && !plan) refuse(*params, "needs 'plan'; the plan's own parameters go at the top of the file");
  if (!plan) return;
  const auto refuse_key = [&](const std::string& key) {
    if (const auto found = map.find(key)) refuse(*found, "cannot be combined with 'plan', which runs another plan");
  };
  for (const char* key : {"type", "payload", "content_type", "wait", "end_plan", "on_exit"}) refuse_key(key);
  for (const std::string& key : process_keys) refuse_key(key);
  read_plan_reference(*plan, *step.mutable_sub_plan());
  if (!params) return;
  if (!params->node.is_mapping() && !is_template(*params))
    refuse(*params, "must be a mapping, not " + kind_of(params->node));
  step.mutable_task()->set_payload(json_text(to_json(*params)));
}

}  // namespace hive::plan_files
