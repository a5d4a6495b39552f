#include "apps/hivectl/tasks/task_sets.hpp"

#include <algorithm>
#include <iostream>
#include <vector>

#include "apps/hivectl/arguments/id_arguments.hpp"
#include "apps/hivectl/arguments/word_argument.hpp"
#include "apps/hivectl/output/terminal_text.hpp"
#include "base/normal_word.hpp"
#include "base/text.hpp"
#include "base/utf8.hpp"
#include "core/records/journal_reader.hpp"

namespace hive::hivectl {
namespace {

constexpr std::size_t error_bytes_shown = 160;

result<void> add_wanted_states(const task_filter_options& options, v1::ListTasksRequest& request) {
  for (const std::string& given : options.states) {
    const std::string name = to_upper(normal_word(given));
    if (name == "PENDING") {
      for (const auto state : {v1::TASK_STATE_SCHEDULED, v1::TASK_STATE_BLOCKED, v1::TASK_STATE_QUEUED})
        request.add_states(state);
      continue;
    }
    v1::TaskState state = v1::TASK_STATE_UNSPECIFIED;
    if (!v1::TaskState_Parse("TASK_STATE_" + name, &state) || state == v1::TASK_STATE_UNSPECIFIED) {
      return error{errc::invalid_argument,
                   "there is no state '" + given +
                       "'; the states are pending, scheduled, blocked, queued, leased, running, completed, failed, "
                       "canceled, skipped",
                   "--state"};
    }
    request.add_states(state);
  }
  return {};
}

result<void> add_wanted_reasons(const task_filter_options& options, v1::ListTasksRequest& request) {
  const auto& known = *v1::Reason_descriptor();
  for (const std::string& given : options.reasons) {
    const auto reason = parse_word<v1::Reason>(normal_word(given), known);
    if (reason == v1::REASON_UNSPECIFIED) {
      return error{errc::invalid_argument,
                   "there is no reason '" + given + "'; use one that task list shows, such as retry_backoff",
                   "--reason"};
    }
    request.add_reasons(reason);
  }
  return {};
}

result<v1::ListTasksResponse> read_groups(client& connection, const v1::ListTasksRequest& filter) {
  v1::ListTasksRequest request = filter;
  request.set_with_error_groups(true);
  request.set_limit(1);
  return connection.list_tasks(request);
}

/// Selects parked runs by their latest error.
v1::ListTasksRequest of_parked_runs(v1::ListTasksRequest filter) {
  filter.set_is_parked(true);
  filter.set_with_retried(true);
  return filter;
}

/// Adds the parked runs as retrying. Those with lost work are among the failures already.
void add_parked_groups(const v1::ListTasksResponse& parked, v1::ListTasksResponse& failures) {
  auto& groups = *failures.mutable_error_groups();
  for (const v1::ErrorGroup& group : parked.error_groups()) {
    if (group.retrying() == 0) continue;
    const auto same = std::ranges::find(groups, group.id(), &v1::ErrorGroup::id);
    if (same == groups.end()) {
      *groups.Add() = group;
    } else {
      same->set_count(same->count() + group.retrying());
      same->set_retrying(group.retrying());
    }
  }
  std::stable_sort(groups.pointer_begin(), groups.pointer_end(),
                   [](const auto* left, const auto* right) { return left->count() > right->count(); });
}

int start_retry(session& context, client& connection, const v1::ListTasksRequest& filter) {
  v1::BulkChange change;
  change.set_action(v1::BulkChange::ACTION_RETRY);
  *change.mutable_filter() = filter;
  const auto started = connection.start_bulk_change(std::move(change));
  return started ? follow_change(context, connection, *started) : fail(context, started.failure());
}

/// The cluster runs all of the group again, by and by: its failed tasks, and its parked runs.
int retry_group(session& context, client& connection, const v1::ListTasksRequest& filter) {
  const auto known = read_groups(connection, filter);
  if (!known) return fail(context, known.failure());
  const bool has_failed = !known->error_groups().empty();
  const auto parked = read_groups(connection, of_parked_runs(filter));
  if (!parked) return fail(context, parked.failure());
  const bool has_parked = !parked->error_groups().empty() && parked->error_groups(0).retrying() != 0;
  if (!has_failed && !has_parked)
    return fail(
        {errc::not_found, "there is no group " + filter.error_group() + "; its tasks may have been retried or purged",
         "--retry"},
        "hivectl task failures");
  const int status = has_failed ? start_retry(context, connection, filter) : 0;
  return status == 0 && has_parked ? start_retry(context, connection, of_parked_runs(filter)) : status;
}

/// "12", "12 (3 retrying, 8 recovered)" or "12 (needs an operator)".
std::string group_count_text(client& connection, const v1::ErrorGroup& group) {
  std::string count = std::to_string(group.count());
  if (group.retrying() + group.recovered() == 0) return count;
  // The node keeps the runs that need an operator in groups of their own.
  const auto newest = connection.get_task(task_id{group.task_id()}, {false, false});
  if (newest && core::needs_operator(newest->status())) return count + " (needs an operator)";
  return count + " (" + std::to_string(group.retrying()) + " retrying, " + std::to_string(group.recovered()) +
         " recovered)";
}

std::string error_text(const v1::ErrorGroup& group) {
  if (group.message().empty()) return name_of(group.reason());
  const bool is_lost_work = group.reason() == v1::REASON_CLEANUP_FAILED || group.reason() == v1::REASON_MESSAGE_DROPPED;
  return (is_lost_work ? name_of(group.reason()) + ": " : "") + one_line(cut_utf8(group.message(), error_bytes_shown));
}

}  // namespace

bool task_filter_options::is_empty() const {
  return type.empty() && labels.empty() && queue.empty() && plan.empty() && title_contains.empty() && stage.empty() &&
         annotations.empty() && life.created_after.empty() && life.created_before.empty() &&
         life.finished_after.empty() && life.finished_before.empty() && !is_parked && version.empty() &&
         states.empty() && reasons.empty() && error_contains.empty() && ran_on_version.empty() && min_failures == 0;
}

std::string refuse_empty_version(const std::string& version) { return version.empty() ? "must not be empty" : ""; }

result<v1::ListTasksRequest> make_filter(const task_filter_options& options) {
  v1::ListTasksRequest request;
  if (const auto added = add_wanted_states(options, request); !added) return added.failure();
  if (const auto added = add_wanted_reasons(options, request); !added) return added.failure();
  if (const auto added = add_pairs(options.labels, "--label", *request.mutable_labels()); !added)
    return added.failure();
  if (const auto added = add_pairs(options.annotations, "--annotation", *request.mutable_annotations()); !added)
    return added.failure();
  if (!options.plan.empty()) {
    const auto id = read_plan_id(options.plan, "--plan");
    if (!id) return id.failure();
    request.set_plan_id(id->value);
  }
  if (const auto life = set_life(options.life, request); !life) return life.failure();
  request.set_type(options.type);
  request.set_queue(options.queue);
  request.set_title_contains(options.title_contains);
  request.set_stage(options.stage);
  request.set_is_parked(options.is_parked);
  request.set_version(options.version);
  request.set_error_contains(options.error_contains);
  request.set_ran_on_version(options.ran_on_version);
  request.set_min_failures(options.min_failures);
  return request;
}

void add_filter_options(CLI::App& command, task_filter_options& options) {
  command
      .add_option("--state", options.states,
                  "Only these states, comma-separated: pending (scheduled, blocked or queued), leased, running, "
                  "completed, failed, canceled, skipped")
      ->delimiter(',')
      ->allow_extra_args(false);
  command
      .add_option("--reason", options.reasons,
                  "Only tasks that are in their state for these reasons, such as retry_backoff")
      ->delimiter(',')
      ->allow_extra_args(false);
  command.add_option("--type", options.type, "Only tasks of this type");
  command.add_option("--label", options.labels, "Only tasks with this label, as KEY=VALUE; repeat to require several")
      ->allow_extra_args(false);
  command.add_option("--queue", options.queue, "Only tasks in this queue");
  command.add_option("--plan", options.plan, "Only steps of this plan");
  command.add_option("--title-contains", options.title_contains, "Only tasks whose title contains this text");
  command.add_option("--stage", options.stage, "Only tasks with this stage");
  command.add_option("--annotation", options.annotations, "Only tasks with this annotation, as KEY=VALUE; repeatable")
      ->allow_extra_args(false);
  command.add_flag("--parked", options.is_parked, "Only workflows that are parked");
  command.add_option("--version", options.version, "Only workflows that are pinned to this worker version")
      ->check(refuse_empty_version);
  command.add_option("--ran-on-version", options.ran_on_version,
                     "Only tasks with a recent attempt on this worker version");
  command.add_option("--error-contains", options.error_contains, "Only tasks with this text in a recent error");
  command.add_option("--min-failures", options.min_failures, "Only tasks with at least this many failed attempts")
      ->check(CLI::Range(1, 1'000));
  add_life_options(command, options.life);
}

int change_found(session& context, const change_tasks_options& options, v1::BulkChange change) {
  const task_filter_options& filter = options.filter;
  if (filter.is_empty())
    return fail_usage("give task ids, or a filter: --type, --label, --queue, --plan, --title-contains or a time option",
                      {});
  if (!options.revision.empty()) return fail_usage("--if-revision needs exactly one task id", {});
  auto request = make_filter(filter);
  if (!request) return fail(context, request.failure());
  change.mutable_filter()->Swap(&*request);
  change.set_rate(options.rate);
  change.set_is_dry_run(options.is_dry_run);
  const auto connection = context.connection();
  if (!connection) return context.failed_status;
  const auto started = connection->start_bulk_change(std::move(change));
  return started ? follow_change(context, *connection, *started) : fail(context, started.failure());
}

int show_failures(session& context, const failures_options& options) {
  auto filter = make_filter(options.filter);
  if (!filter) return fail(context, filter.failure());
  const auto connection = context.connection();
  if (!connection) return context.failed_status;
  if (!options.retried_group.empty()) {
    filter->set_error_group(options.retried_group);
    return retry_group(context, *connection, *filter);
  }
  filter->set_with_retried(options.with_retried);
  auto found = read_groups(*connection, *filter);
  if (!found) return fail(context, found.failure());
  if (!options.with_retried) {
    const auto parked = read_groups(*connection, of_parked_runs(*filter));
    if (!parked) return fail(context, parked.failure());
    add_parked_groups(*parked, *found);
  }
  if (!context.out.is_table()) {
    std::vector<const google::protobuf::Message*> groups;
    for (const v1::ErrorGroup& group : found->error_groups()) groups.push_back(&group);
    context.out.print_list(groups);
    return 0;
  }
  table rows{{"GROUP", "COUNT", "TYPE", "FIRST", "LAST", "NEWEST", "ERROR"}, {}};
  for (const v1::ErrorGroup& group : found->error_groups())
    rows.rows.push_back({group.id(), group_count_text(*connection, group), group.type(),
                         short_time(group.first_unix_ms()), short_time(group.last_unix_ms()),
                         to_string(task_id{group.task_id()}), error_text(group)});
  context.out.print(rows);
  if (found->are_error_groups_partial())
    std::cerr << (options.with_retried ? "only the newest 100,000 tasks are counted in full\n"
                                       : "only the newest 100,000 failed tasks are counted\n");
  return 0;
}

}  // namespace hive::hivectl
