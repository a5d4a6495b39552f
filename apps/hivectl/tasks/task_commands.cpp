#include "apps/hivectl/journal/journal_commands.hpp"
#include "apps/hivectl/tasks/task_sets.hpp"
#include "apps/hivectl/tasks/task_token_command.hpp"

namespace hive::hivectl {
namespace {

constexpr const char* raw_help = "Do not filter escape sequences when writing to a terminal";
constexpr const char* with_retried_help = "Include tasks that are being retried, or completed after a failed attempt";

void add_create(CLI::App& tasks, session& context) {
  auto* command = tasks.add_subcommand("create", "Create a task and print its id.");
  auto options = std::make_shared<create_task_options>();
  add_spec_options(*command, *options);
  add_creation_options(*command, *options);
  command->add_flag("--wait", options->is_waiting, "Wait for the task to finish; exit with 3 if it did not complete");
  command->add_flag("--watch", options->is_watching, "Like --wait, with live progress");
  on_chosen(*command, context, create_task, options);
}

void add_list(CLI::App& tasks, session& context) {
  auto* command = tasks.add_subcommand("list", "List tasks, oldest first.");
  auto options = std::make_shared<list_tasks_options>();
  add_filter_options(*command, options->filter);
  command->add_option("--array", options->array, "Only the started items of this array");
  command->add_option("--parent", options->parent, "Only the children of this workflow");
  command->add_flag("--needs-approval", options->needs_approval, "Only functions and steps that wait for an approval");
  command->add_option("--worker", options->worker, "Only tasks currently assigned to this worker (id or name)");
  command->add_option("--label-contains", options->label_contains, "Only tasks with this text in a label's value");
  auto* group = command->add_option("--error-group", options->error_group, "Only tasks in this group of task failures");
  command->add_flag("--with-retried", options->with_retried, with_retried_help)->needs(group);
  command->add_option("--unique", options->unique_key, "Only the task that holds this unique key now");
  command->add_option("--key", options->idempotency_key, "Only the task that this idempotency key leads to");
  command->add_flag("--with-payload", options->with_payload, "Include payloads in JSON and YAML output");
  command->add_flag("--with-result", options->with_result, "Include results in JSON and YAML output");
  auto* limit = command->add_option("--limit", options->limit, "Maximum number of tasks to list (default 100)");
  limit->check(CLI::Range(1, 1'000'000));
  auto* newest = command->add_flag("--newest", options->is_newest_first, "Newest first");
  command->add_flag("--slowest", options->is_slowest_first, "Recent tasks with the longest run time first")
      ->excludes(newest);
  command->add_flag("--count", options->is_counting, "Print only the number of tasks in each state")->excludes(limit);
  on_chosen(*command, context, list_tasks, options);
}

using one_id_action = int (*)(session&, const std::string&);
using change_action = int (*)(session&, const change_tasks_options&);

void add_for_one(CLI::App& tasks, session& context, const char* name, const char* about, one_id_action action) {
  auto* command = tasks.add_subcommand(name, about);
  auto id = std::make_shared<std::string>();
  command->add_option("id", *id, "Task id, such as task-0000000000001")->required();
  on_chosen(*command, context, action, id);
}

std::pair<CLI::App*, std::shared_ptr<change_tasks_options>> add_change(CLI::App& tasks, session& context,
                                                                       const char* name, const char* about,
                                                                       change_action action) {
  auto* command = tasks.add_subcommand(name, about);
  auto options = std::make_shared<change_tasks_options>();
  command->add_option("ids", options->ids, "Task ids; or select tasks with the filter options");
  add_revision_option(*command, options->revision);
  add_filter_options(*command, options->filter);
  command->add_flag("--dry-run", options->is_dry_run, "Only count the tasks that match the filter");
  command->add_option("--rate", options->rate, "Change at most this many matching tasks per second")
      ->check(CLI::Range(1, 1'000'000));
  on_chosen(*command, context, action, options);
  return {command, options};
}

void add_cancel(CLI::App& tasks, session& context) {
  const auto [command, options] = add_change(
      tasks, context, "cancel",
      "Cancel tasks. Waiting tasks are canceled at once, running ones when their handler stops.", cancel_tasks);
  command->add_option("--message", options->message, "Reason, stored with the task");
  auto* grace = command->add_option("--grace", options->grace,
                                    "Time that a running handler gets to stop (default: tasks.cancel_grace_ms), or a "
                                    "workflow to undo its work (default: 24h; 5m for a task that records steps)");
  command->add_flag("--now", options->is_immediate, "Give a workflow no time to undo its work")->excludes(grace);
}

/// What waits has not ended.
void remove_end_options(CLI::App& command) {
  for (const char* const of_ended : {"--finished-after", "--finished-before"})
    command.remove_option(command.get_option(of_ended));
}

void add_move(CLI::App& tasks, session& context) {
  const auto [command, options] =
      add_change(tasks, context, "move",
                 "Move waiting tasks to another queue or start time, or runs to another version.", move_tasks);
  remove_end_options(*command);
  command->add_option("--to-queue", options->to_queue, "Destination queue");
  command->add_option("--delay", options->delay, "New delay from now; 0s to start as soon as possible");
  auto* to_version = command->add_option("--to-version", options->to_version,
                                         "Pin workflows to this worker version, from their next attempt on");
  to_version->check(refuse_empty_version);
  command->add_flag("--unpin", options->unpins, "Let workers of any version continue them")->excludes(to_version);
}

void add_reprioritize(CLI::App& tasks, session& context) {
  const auto [command, options] =
      add_change(tasks, context, "reprioritize", "Change the priority of waiting tasks.", move_tasks);
  remove_end_options(*command);
  command->add_option("--priority", options->priority, "New priority; higher starts first")->required();
}

void add_annotate(CLI::App& tasks, session& context) {
  auto* command = tasks.add_subcommand("annotate", "Change a task's stage or annotations, in any state.");
  auto options = std::make_shared<annotate_task_options>();
  command->add_option("id", options->id, "Task")->required();
  auto* stage = command->add_option("--stage", options->stage, "New stage");
  command->add_flag("--no-stage", options->clears_stage, "Remove the stage")->excludes(stage);
  command->add_option("--set", options->annotations, "Annotation to add or replace, as KEY=VALUE; repeatable")
      ->allow_extra_args(false);
  command->add_option("--remove", options->removed, "Key of an annotation to remove; repeatable")
      ->allow_extra_args(false);
  add_revision_option(*command, options->revision);
  on_chosen(*command, context, annotate_task, options);
}

void add_failures(CLI::App& tasks, session& context) {
  auto* command = tasks.add_subcommand("failures", "Group failed tasks and parked runs by error, most frequent first.");
  auto options = std::make_shared<failures_options>();
  add_filter_options(*command, options->filter);
  command->remove_option(command->get_option("--parked"));
  command->remove_option(command->get_option("--state"));
  auto* retry =
      command->add_option("--retry", options->retried_group, "Retry all tasks of this group (from the GROUP column)");
  command->add_flag("--with-retried", options->with_retried, with_retried_help)->excludes(retry);
  on_chosen(*command, context, show_failures, options);
}

void add_result(CLI::App& tasks, session& context) {
  auto* command = tasks.add_subcommand("result", "Print a task's result, byte for byte.");
  auto options = std::make_shared<task_result_options>();
  command->add_option("id", options->id, "Task")->required();
  command->add_flag("--stdout", options->is_stdout_only, "Print only the standard output of a process task");
  command->add_flag("--raw", options->is_raw, raw_help);
  on_chosen(*command, context, print_result, options);
}

void add_logs(CLI::App& tasks, session& context) {
  auto* command = tasks.add_subcommand(
      "logs", "Print the log of a task, or of all parts of a plan or array: stdout to stdout, and stderr to stderr.");
  auto options = std::make_shared<task_logs_options>();
  command->add_option("id", options->id, "Task")->required();
  command->add_flag("-f,--follow", options->is_following, "Keep printing until the task finishes");
  auto* only_stdout = command->add_flag("--only-stdout", options->is_stdout_only, "Omit stderr");
  command->add_flag("--only-stderr", options->is_stderr_only, "Omit stdout")->excludes(only_stdout);
  command->add_flag("--raw", options->is_raw, raw_help);
  on_chosen(*command, context, print_logs, options);
}

void add_wait(CLI::App& tasks, session& context) {
  auto* command = tasks.add_subcommand("wait", "Wait for tasks to finish. Exits with 3 if any did not complete.");
  auto options = std::make_shared<wait_tasks_options>();
  command->add_option("ids", options->ids, "Task ids")->required();
  command->add_option("--for", options->limit, "Timeout for each task (default: none)");
  auto* watch = command->add_flag("--watch", options->is_watching, "Show live progress on stderr");
  command
      ->add_option("--asks", options->asked_name,
                   "Wait until the function asks for this approval or signal instead; exits with 3 if it ends first")
      ->excludes(watch);
  on_chosen(*command, context, wait_tasks, options);
}

}  // namespace

void add_task_commands(CLI::App& app, session& context) {
  auto* tasks = app.add_subcommand("task", "Create, find, follow and change tasks.");
  tasks->require_subcommand(1);
  add_create(*tasks, context);
  add_for_one(*tasks, context, "get", "Show one task.", get_task);
  add_list(*tasks, context);
  add_cancel(*tasks, context);
  add_change(*tasks, context, "retry", "Retry failed, canceled or parked tasks.", retry_tasks);
  add_move(*tasks, context);
  add_reprioritize(*tasks, context);
  add_annotate(*tasks, context);
  add_failures(*tasks, context);
  add_result(*tasks, context);
  add_logs(*tasks, context);
  add_wait(*tasks, context);
  add_for_one(*tasks, context, "explain", "Explain why a task is waiting or how it ended.", explain_task);
  add_journal_commands(*tasks, context);
  add_task_token_command(*tasks, context);
  auto* const purge =
      add_change(*tasks, context, "purge", "Delete finished tasks before their retention period ends.", purge_tasks)
          .first;
  purge->remove_option(purge->get_option("--plan"));  // steps go with their plan
  purge->remove_option(purge->get_option("--parked"));
}

}  // namespace hive::hivectl
