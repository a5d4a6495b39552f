#pragma once

#include <caf/result.hpp>

#include "actors/plans/plan_supervisor.hpp"

/// What plan_supervisor does with requests about schedules. It says when they fire next: the rules know no time zones.
namespace hive {

caf::result<v1::SetScheduleResponse> set_schedule(plan_supervisor_state& state, v1::SetScheduleRequest& request);
caf::result<v1::GetScheduleResponse> get_schedule(plan_supervisor_state& state, const v1::GetScheduleRequest& request);
caf::result<v1::ListSchedulesResponse> list_schedules(plan_supervisor_state& state,
                                                      const v1::ListSchedulesRequest& request);
caf::result<v1::DeleteScheduleResponse> delete_schedule(plan_supervisor_state& state,
                                                        const v1::DeleteScheduleRequest& request);
caf::result<v1::PauseScheduleResponse> pause_schedule(plan_supervisor_state& state,
                                                      const v1::PauseScheduleRequest& request);
caf::result<v1::ResumeScheduleResponse> resume_schedule(plan_supervisor_state& state,
                                                        const v1::ResumeScheduleRequest& request);
caf::result<v1::TriggerScheduleResponse> trigger_schedule(plan_supervisor_state& state,
                                                          const v1::TriggerScheduleRequest& request);

}  // namespace hive
