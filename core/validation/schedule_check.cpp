#include "core/validation/schedule_check.hpp"

#include <string>
#include <vector>

#include "core/expr/json_template.hpp"
#include "core/expr/text_template.hpp"
#include "core/validation/apply_set_name.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

/// "" if a template of a schedule may name this.
std::string fault_of(const std::vector<std::string>& reference) {
  const bool is_known = reference.size() >= 2 && reference[0] == "schedule" &&
                        (reference[1] == "name" || reference[1] == "fire_time" || reference[1] == "fire_time_ms");
  return is_known ? ""
                  : "a schedule's templates can use only schedule.name, schedule.fire_time and schedule.fire_time_ms";
}

result<void> check_json(const std::string& json, const char* field) {
  if (json.find("${{") == std::string::npos) return {};
  const auto checked = expr::check_json_template(json, fault_of);
  return checked ? result<void>{} : invalid(field, checked.failure().message);
}

result<void> check_task(const v1::TaskSpec& task) {
  if (!task.idempotency_key().empty())
    return invalid("task.idempotency_key", "cannot be set in a schedule, because each run creates a new task");
  if (task.not_before_unix_ms() != 0)
    return invalid("task.not_before_unix_ms", "cannot be set in a schedule, which decides when the task starts");
  const auto title = expr::text_template::parse(task.title());
  if (!title) return invalid("task.title", title.failure().message);
  if (auto checked = title->check_references(fault_of); !checked)
    return invalid("task.title", checked.failure().message);
  if (task.content_type().find("json") == std::string::npos) return {};
  return check_json(task.payload(), "task.payload");
}

result<void> check_policies(const v1::ScheduleSpec& spec) {
  if (!v1::OverlapPolicy_IsValid(spec.overlap()))
    return invalid("overlap", "must be skip, queue_one, queue_all, cancel_other or allow");
  if (!v1::CatchUp_IsValid(spec.catch_up())) return invalid("catch_up", "must be none, last or all");
  if (spec.catch_up_max() > catch_up_max_max)
    return out_of_range("catch_up_max", spec.catch_up_max(), 0, catch_up_max_max);
  if (auto checked = check_duration(spec.catch_up_window_ms(), "catch_up_window_ms"); !checked) return checked;
  return check_duration(spec.jitter_ms(), "jitter_ms");
}

}  // namespace

result<void> check_schedule(const v1::ScheduleSpec& spec, const core_limits& limits) {
  if (auto named = check_name(spec.name(), limits.name_bytes_max, "name"); !named) return named;
  if (spec.name().find('/') != std::string::npos)
    return invalid("name", "cannot contain '/', because the name is used in URLs");
  if (auto checked = check_apply_set(spec.apply_set(), "apply_set"); !checked) return checked;
  if (auto checked = check_policies(spec); !checked) return checked;
  if (spec.has_definition()) {
    if (spec.has_task() || spec.has_plan()) return invalid("definition", "cannot be combined with a task or a plan");
    return check_json(spec.definition().arguments(), "definition.arguments");
  }
  if (spec.has_task() == spec.has_plan()) return invalid("task", "a schedule needs either a task or a plan, not both");
  if (spec.has_task()) return check_task(spec.task());
  return check_json(spec.plan().arguments(), "plan.arguments");
}

}  // namespace hive::core
