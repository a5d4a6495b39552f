#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "apps/hivectl/arguments/plan_source.hpp"
#include "apps/hivectl/parameters/parameter_options.hpp"
#include "apps/hivectl/tasks/task_actions.hpp"

namespace hive::hivectl {

/// When a schedule fires, as it was typed.
struct schedule_time_options {
  std::vector<std::string> cron;
  std::string time_zone;
  std::string every;
  std::string offset;
  std::string until;
};

/// Options of `schedule create` and `schedule update`, which changes only what is given.
struct set_schedule_options {
  std::string name;
  schedule_time_options times;
  std::string overlap;
  std::string catch_up;
  std::string catch_up_window;
  std::uint32_t catch_up_max = 0;
  std::string jitter;
  std::optional<std::uint64_t> firings_max;  // 0: no limit
  create_task_options task;
  std::string plan_file;
  std::string definition;  // NAME[@VERSION]
  source_options source;
  parameter_options parameters;
  bool is_new = false;
  bool is_dry_run = false;
  bool has_task_options = false;  // any of `task` was given
};

/// Options of `schedule next`.
struct next_times_options {
  std::string name;  // of a schedule; else what `times` says
  schedule_time_options times;
  std::uint32_t count = 10;
};

/// Options of `schedule trigger`, and of `schedule backfill`, which has the times.
struct trigger_schedule_options {
  std::string name;
  std::string from;
  std::string to;
};

// Each runs its command and answers the exit status.
int set_schedule(session& context, const set_schedule_options& options);
int show_schedule(session& context, client& connection, const std::string& name);
int explain_schedule(session& context, client& connection, const std::string& name);
int list_schedules(session& context, client& connection, std::uint32_t limit);
int pause_schedule(session& context, client& connection, const std::string& name, const std::string& message);
int resume_schedule(session& context, client& connection, const std::string& name);
int delete_schedule(session& context, client& connection, const std::string& name);
int trigger_schedule(session& context, const trigger_schedule_options& options);
int print_next_times(session& context, const next_times_options& options);

}  // namespace hive::hivectl
