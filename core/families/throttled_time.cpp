#include "core/families/throttled_time.hpp"

#include <algorithm>
#include <vector>

#include "core/admission/array_record.hpp"
#include "core/records/family_rows.hpp"
#include "core/records/record_reader.hpp"
#include "core/state/plan_record.hpp"
#include "core/tasks/stopping.hpp"

namespace hive::core {
namespace {

// Both are part of the rules.
constexpr std::int64_t timeout_check_ms = 1'000;
/// A sub-plan with more steps and running items than this, at all depths together, is taken to be at work.
constexpr std::size_t tasks_read_max = 2'000;

bool has_started_sub_plan(const v1::TaskStatus& status) {
  return status.reason() == v1::REASON_SUB_PLAN && status.sub_plan().attempt() == status.attempt();
}

/// Whether the sub-plan of this step has throttled work, and all of its other steps have ended or wait for steps.
bool is_only_throttled(const context& on, const v1::TaskStatus& step) {
  if (!has_started_sub_plan(step)) return false;
  bool has_throttled = false;
  std::size_t read = 0;
  for (std::vector<plan_id> plans{plan_id{step.sub_plan().plan_id()}}; !plans.empty();) {
    const auto plan = load_plan(on, plans.back());
    plans.pop_back();
    if (!plan || plan->status.state() != v1::PLAN_STATE_RUNNING) return false;
    const std::vector<task_id> running = read_running_sub_plans(on, plan->id, 0, tasks_read_max);
    read += plan->spec.step_count() + running.size();
    if (read > tasks_read_max) return false;
    for (std::uint32_t index = 0; index < plan->spec.step_count(); ++index) {
      const v1::TaskStatus one = require_step(on, step_task(*plan, index));
      if (one.reason() == v1::REASON_ITEMS) {
        const v1::Array array = require_array(on, one.array_id()).row;
        // Items that run sub-plans are among `running`.
        if (!one.has_sub_plan() && (!array.is_held_up() || array.under_way() != 0)) return false;
        has_throttled = has_throttled || array.is_held_up();
      } else if (one.reason() == v1::REASON_THROTTLED) {
        has_throttled = true;
      } else if (!is_final(one.state()) && one.reason() != v1::REASON_DEPENDENCIES &&
                 one.reason() != v1::REASON_SUB_PLAN) {
        return false;
      }
    }
    for (const task_id id : running) {
      const v1::TaskStatus one = require_step(on, id);
      if (has_started_sub_plan(one)) plans.push_back(plan_id{one.sub_plan().plan_id()});
      has_throttled = has_throttled || !has_started_sub_plan(one);
    }
  }
  return has_throttled;
}

}  // namespace

bool postpone_run_timeout(context& on, task_id id, const v1::TaskStatus& status) {
  if (!has_started_sub_plan(status)) return false;
  const auto load = read_family_load(on.tables, find_family_place(on.tables, id.value, status).root_task_id());
  if (!load || load->turn_unix_ms() == 0 || !is_only_throttled(on, status)) return false;
  arm_timer(on, due_after(on.now, timeout_check_ms), timer_kind::run_timeout, id.value);
  return true;
}

void extend_run_timeouts_above(context& on, const v1::TaskStatus& throttled, std::int64_t waited_ms) {
  for (std::uint64_t plan = throttled.plan_id(); plan != 0 && waited_ms > 0;) {
    const task_id id{views::read_plan(on.tables, plan).value_or(v1::PlanSpec{}).parent_step_id()};
    auto step = load_status(on, id);
    if (!step) return;
    plan = step->plan_id();
    if (!step->has_timeouts()) continue;
    if (!is_only_throttled(on, *step)) return;  // nor are the steps above it
    step->set_leased_unix_ms(std::min(on.now, due_after(step->leased_unix_ms(), waited_ms)));
    arm_run_timeout(on, id, *step, require_spec_without_payload(on, id));
    store_status(on, id, *step);
  }
}

}  // namespace hive::core
