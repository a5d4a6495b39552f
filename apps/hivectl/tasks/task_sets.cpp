#include "apps/hivectl/tasks/task_sets.hpp"

#include <iostream>
#include <vector>

#include "apps/hivectl/output/terminal_text.hpp"
#include "base/utf8.hpp"

namespace hive::hivectl {
namespace {

constexpr std::size_t error_bytes_shown = 160;

result<v1::ListTasksRequest> make_filter(const task_filter_options& filter) {
  list_tasks_options listed;
  listed.type = filter.type;
  listed.labels = filter.labels;
  listed.queue = filter.queue;
  listed.plan = filter.plan;
  listed.title_contains = filter.title_contains;
  listed.stage = filter.stage;
  listed.annotations = filter.annotations;
  listed.life = filter.life;
  listed.is_parked = filter.is_parked;
  listed.version = filter.version;
  auto request = make_list_request(listed);
  if (request) request->clear_limit();
  return request;
}

result<v1::ListTasksResponse> read_groups(client& connection, const v1::ListTasksRequest& filter) {
  v1::ListTasksRequest request = filter;
  request.set_with_error_groups(true);
  request.set_limit(1);
  return connection.list_tasks(request);
}

/// The cluster runs all of the group again, by and by.
int retry_group(session& context, client& connection, const v1::ListTasksRequest& filter) {
  const auto known = read_groups(connection, filter);
  if (!known) return fail(context, known.failure());
  if (known->error_groups().empty())
    return fail(
        {errc::not_found, "there is no group " + filter.error_group() + "; its tasks may have been retried or purged",
         "--retry"},
        "hivectl task failures");
  v1::BulkChange change;
  change.set_action(v1::BulkChange::ACTION_RETRY);
  *change.mutable_filter() = filter;
  const auto started = connection.start_bulk_change(std::move(change));
  return started ? follow_change(context, connection, *started) : fail(context, started.failure());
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
         life.finished_after.empty() && life.finished_before.empty() && !is_parked && version.empty();
}

std::string refuse_empty_version(const std::string& version) { return version.empty() ? "must not be empty" : ""; }

void add_version_filter(CLI::App& command, std::string& version) {
  command.add_option("--version", version, "Only durable functions that are pinned to this worker version")
      ->check(refuse_empty_version);
}

void add_filter_options(CLI::App& command, task_filter_options& options) {
  command.add_option("--type", options.type, "Only tasks of this type");
  command.add_option("--label", options.labels, "Only tasks with this label, as KEY=VALUE; repeat to require several")
      ->allow_extra_args(false);
  command.add_option("--queue", options.queue, "Only tasks in this queue");
  command.add_option("--plan", options.plan, "Only steps of this plan");
  command.add_option("--title-contains", options.title_contains, "Only tasks whose title contains this text");
  command.add_option("--stage", options.stage, "Only tasks with this stage");
  command.add_option("--annotation", options.annotations, "Only tasks with this annotation, as KEY=VALUE; repeatable")
      ->allow_extra_args(false);
  command.add_flag("--parked", options.is_parked, "Only durable functions that are parked");
  add_version_filter(command, options.version);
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
  const auto found = read_groups(*connection, *filter);
  if (!found) return fail(context, found.failure());
  if (!context.out.is_table()) {
    std::vector<const google::protobuf::Message*> groups;
    for (const v1::ErrorGroup& group : found->error_groups()) groups.push_back(&group);
    context.out.print_list(groups);
    return 0;
  }
  table rows{{"GROUP", "COUNT", "TYPE", "FIRST", "LAST", "NEWEST", "ERROR"}, {}};
  for (const v1::ErrorGroup& group : found->error_groups())
    rows.rows.push_back({group.id(), std::to_string(group.count()), group.type(), short_time(group.first_unix_ms()),
                         short_time(group.last_unix_ms()), to_string(task_id{group.task_id()}), error_text(group)});
  context.out.print(rows);
  if (found->are_error_groups_partial()) std::cerr << "only the newest 100,000 failed tasks are counted\n";
  return 0;
}

}  // namespace hive::hivectl
