#include "core/schedules/schedule_work.hpp"

#include <string>
#include <utility>

#include "base/message_parts.hpp"
#include "base/schema_fields.hpp"
#include "base/spec_edits.hpp"
#include "core/definitions/definitions.hpp"
#include "core/definitions/step_defaults.hpp"
#include "core/queries/run_defaults.hpp"
#include "core/state/apply_sets.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

schedule_content split_content(const v1::SetSchedule& command, bool defers_defaults) {
  schedule_content content{command.spec(), {}};
  v1::ScheduleSpec& spec = content.spec;
  v1::ScheduledWork& work = content.work;
  work.set_takes_queue_defaults(defers_defaults);
  if (spec.has_task()) {
    if (defers_defaults) restore_policies(*spec.mutable_task(), command.asked());
    *work.mutable_task() = spec.task();
    spec.mutable_task()->clear_payload();
    spec.mutable_task()->clear_fan_out();
  } else if (spec.has_definition()) {
    *work.mutable_definition() = spec.definition();
    *work.mutable_create_plan() = command.plan();  // only the trace of its parent task
    spec.mutable_definition()->clear_arguments();
    spec.mutable_definition()->clear_number_spellings();
  } else {
    *work.mutable_plan() = spec.plan();
    *work.mutable_create_plan() = command.plan();
    if (defers_defaults)
      for_each_defaulted_step(work.plan(), *work.mutable_create_plan(), restore_policies<v1::TaskSpec>);
    spec.mutable_plan()->clear_steps();
    spec.mutable_plan()->clear_arguments();
    spec.mutable_plan()->clear_parameters();
    spec.mutable_plan()->clear_sub_plans();
  }
  return content;
}

/// The bytes by which two contents are compared. Only the presence of a trace counts: each request
/// brings a new one, and each firing replaces it.
std::pair<std::string, std::string> comparable(schedule_content content) {
  const auto hide_trace = [](v1::TaskSpec& task) {
    if (!task.trace_parent().empty()) task.set_trace_parent("traced");
    task.clear_trace_state();
  };
  if (content.work.has_task()) {
    hide_trace(*content.spec.mutable_task());
    hide_trace(*content.work.mutable_task());
  } else {
    v1::CreatePlan& plan = *content.work.mutable_create_plan();
    hide_trace(*plan.mutable_begin()->mutable_parent_spec());
    plan.mutable_begin()->clear_documents();  // they follow from the plan, and release 1.0.0 did not store them
    for (v1::PlannedStep& step : *plan.mutable_steps()) hide_trace(*step.mutable_task());
  }
  for_each_part<v1::TaskSpec>(content.spec, clear_attempts_mark);
  for_each_part<v1::TaskSpec>(content.work, clear_attempts_mark);
  return {content.spec.SerializeAsString(), content.work.SerializeAsString()};
}

void clear_code_hints(v1::TaskSpec& task) {
  task.clear_type_module();
  if (task.has_cache()) task.mutable_cache()->clear_source_hash();
}

v1::ScheduledWork require_work(const context& on, const v1::Schedule& schedule) {
  v1::ScheduledWork work;
  if (!read_message(on.tables, table::schedule_work, key{}.u64(schedule.id()), work))
    throw broken_invariant{"schedule " + in_quotes(schedule.spec().name()) + " has lost its task or plan"};
  return work;
}

}  // namespace

schedule_content content_of(const context& on, const v1::SetSchedule& command) {
  schedule_content content = split_content(command, command.has_asked());
  content.work.set_expression_version(1);  // as level 23 must write it
  set_seed(content.work, on.seed);
  return content;
}

bool is_same_schedule(const context& on, const v1::Schedule& known, const v1::SetSchedule& command) {
  schedule_content stored{known.spec(), require_work(on, known)};
  // A schedule of an earlier release is compared in that release's form, so setting it again leaves it as it is.
  schedule_content asked = split_content(command, stored.work.takes_queue_defaults() && command.has_asked());
  asked.spec.set_apply_set(next_apply_set(asked.spec, stored.spec));
  asked.work.set_expression_version(stored.work.expression_version());
  set_seed(asked.work, seed_of(stored.work));
  // A repeated create is a replay from any module. Any other request updates the modules.
  if (command.is_new()) {
    for (schedule_content* const content : {&stored, &asked}) {
      for_each_part<v1::TaskSpec>(content->spec, clear_code_hints);
      for_each_part<v1::TaskSpec>(content->work, clear_code_hints);
    }
  }
  return comparable(std::move(stored)) == comparable(std::move(asked));
}

v1::ScheduledWork load_work(const context& on, const v1::Schedule& schedule) {
  v1::ScheduledWork work = require_work(on, schedule);
  if (!work.takes_queue_defaults()) return work;
  if (work.has_task()) take_run_defaults(on.tables, on.state.limits, *work.mutable_task());
  if (work.has_plan()) renew_step_defaults(on, work.plan(), *work.mutable_create_plan());
  return work;
}

}  // namespace hive::core
