#pragma once

#include "apps/hivectl/tasks/task_actions.hpp"

/// Commands about all tasks that a filter finds.
namespace hive::hivectl {

/// The cluster makes the change of all tasks that the filter finds; waits for its end, and prints how many were changed
/// and why others were not.
int change_found(session& context, const change_tasks_options& options, v1::BulkChange change);
/// Of one that has begun.
int follow_change(session& context, client& connection, const v1::BulkChange& started);
/// "12 canceled, 3 refused".
std::string describe(const v1::BulkChange& change);
/// Shows how far it is on stderr, on a terminal, until it has ended.
result<v1::BulkChange> watch_bulk_change(client& connection, const v1::BulkChange& started);

struct failures_options {
  task_filter_options filter;
  std::string retried_group;
  bool with_retried = false;
};
int show_failures(session& context, const failures_options& options);

}  // namespace hive::hivectl
