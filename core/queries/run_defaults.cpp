#include "core/queries/run_defaults.hpp"

#include "core/queries/queries.hpp"
#include "core/records/record_reader.hpp"
#include "core/tables/keys.hpp"
#include "core/validation/spec_rules.hpp"
#include "hive/v1/command.pb.h"

namespace hive::core {

void take_run_defaults(const table_reader& tables, const core_limits& limits, v1::TaskSpec& task) {
  const v1::RetryPolicy asked = task.retry();
  take_queue_defaults(tables, asked, task);
  choose_attempts(*task.mutable_retry(), limits);
  v1::TaskSpec policies;  // the other fields are in their stored form already
  policies.set_type("task");
  *policies.mutable_retry() = task.retry();
  if (normalize_spec(policies, limits, "task.")) *task.mutable_retry() = policies.retry();
}

void set_run_policies(const v1::TaskSpec& run, v1::Schedule& schedule) {
  *schedule.mutable_status()->mutable_run_retry() = run.retry();
  schedule.mutable_status()->mutable_run_retry()->clear_has_default_attempts();
  if (run.timeouts().ByteSizeLong() != 0) *schedule.mutable_status()->mutable_run_timeouts() = run.timeouts();
}

void add_run_policies(const table_reader& tables, const core_limits& limits, v1::Schedule& schedule) {
  if (!schedule.spec().has_task()) return;
  auto work = views::read_record<v1::ScheduledWork>(tables, table::schedule_work, key{}.u64(schedule.id()));
  if (!work) return;
  v1::TaskSpec& run = *work->mutable_task();
  if (work->takes_queue_defaults()) take_run_defaults(tables, limits, run);
  set_run_policies(run, schedule);
}

}  // namespace hive::core
