#include "apps/hivectl/tasks/task_sets.hpp"

namespace hive::hivectl {
namespace {

/// What holds it up besides workers: docs/use/concurrency-and-rate-limits.md.
void add_limit_options(CLI::App& to, create_task_options& options) {
  to.add_option("--queue", options.queue, "The line that it waits in (default: default)");
  to.add_option("--limit", options.limits,
                "NAME or NAME:KEY of a limit that it counts for, with =UNITS if not 1; may be repeated")
      ->allow_extra_args(false);
  to.add_option("--fair-key", options.fair_key,
                "KEY that takes turns with others of its queue, such as a customer; KEY=3 gets three times as much");
  auto* unique = to.add_option("--unique", options.unique.key, "Only one task of this key at a time");
  to.add_option("--unique-while", options.unique.lasting, "It has the key while waiting, active (default) or always")
      ->check(CLI::IsMember({"waiting", "active", "always"}))
      ->needs(unique);
  to.add_option("--unique-for", options.unique.duration, "It has the key so long at most, from its creation")
      ->needs(unique);
  to.add_option(
        "--on-conflict", options.unique.on_conflict,
        "If another has the key: return that one (default), reject, replace it while it waits, or restart: cancel it,\n"
        "and start when it has ended")
      ->check(CLI::IsMember({"return", "reject", "replace", "restart"}))
      ->needs(unique);
}

}  // namespace

void add_spec_options(CLI::App& to, create_task_options& options) {
  to.add_option("--type", options.type, "Handler that executes it; not needed with a command");
  to.add_option("--title", options.title, "For people, at most 256 bytes (default: the command)");
  to.add_option("--payload", options.payload, "Text, @FILE, or - for the standard input");
  to.add_option("--content-type", options.content_type, "Of the payload (default application/json)");
  to.add_option("--priority", options.priority, "Higher goes first; first in, first out within one (default 0)");
  to.add_option("--require", options.capabilities, "Capability that the worker must have; may be repeated")
      ->allow_extra_args(false);
  to.add_option("--label", options.labels, "KEY=VALUE, for filters; may be repeated")->allow_extra_args(false);
  to.add_option("--worker-label", options.worker_labels, "KEY=VALUE that the worker must have; may be repeated")
      ->allow_extra_args(false);
  add_limit_options(to, options);
  to.add_option("--max-attempts", options.attempts_max, "Tries before it fails, 1..1000 (default 3)")
      ->check(CLI::Range(0, 1'000));
  to.add_option("--backoff", options.backoff, "Wait before the second try, e.g. 1s; doubles from then on");
  to.add_option("--queue-timeout", options.queue_timeout, "Fail if it waits longer for a worker");
  to.add_option("--run-timeout", options.run_timeout, "Fail an attempt that runs longer");
  to.add_option("--total-timeout", options.total_timeout, "Fail if it is not done this long after its creation");
  auto* range = to.add_option("--array", options.items.range,
                              "Run it once for each number of a range, such as 1-1000, as one array");
  auto* lines = to.add_option("--each-line", options.items.lines,
                              "Run it once for each line of this file, or - for the standard input");
  to.add_option("--from-json", options.items.json_list, "Run it once for each item of the JSON list in this file")
      ->excludes(range)
      ->excludes(lines);
  lines->excludes(range);
  to.add_option("--max-parallel", options.items.max_parallel, "Of an array: at most so many items at a time")
      ->check(CLI::Range(1U, 1'000'000U));
  to.add_option("--max-failures", options.items.max_failures,
                "Of an array: start nothing more once more items have failed; a number, or a percentage like 5%");
  // CLI11 takes a word like [1,2] for a list of several and cuts it up, unless an option takes no extra arguments.
  constexpr int every_word = CLI::detail::expected_max_vector_size;
  to.add_option("command", options.command, "Program and arguments, after -- (task type process)")
      ->expected(every_word, every_word)
      ->multi_option_policy(CLI::MultiOptionPolicy::TakeAll)
      ->allow_extra_args(false);
}

namespace {

constexpr const char* raw_help = "Also on a terminal byte for byte: escape sequences are commands to it";

void add_create(CLI::App& tasks, session& context) {
  auto* command = tasks.add_subcommand("create", "Create a task; prints its id.");
  auto options = std::make_shared<create_task_options>();
  add_spec_options(*command, *options);
  command->add_option("--delay", options->delay, "Not before this time has passed, e.g. 30s");
  command->add_option("--key", options->key,
                      "Idempotency key: the same key creates once, and is refused for another task");
  command->add_flag("--wait", options->is_waiting, "Wait for its end; status 3 if it did not complete");
  command->add_flag("--watch", options->is_watching, "The same with live progress");
  command->footer(
      "Examples:\n  hivectl task create --watch -- sh -c 'echo hello'\n"
      "  hivectl task create --type resize --payload @job.json --require gpu --label team=web\n"
      "  hivectl task create --array 1-1000 --watch -- sh -c 'echo item $HIVE_ITEM'");
  command->callback(
      [&context, options] { context.action = [&context, options] { return create_task(context, *options); }; });
}

void add_list(CLI::App& tasks, session& context) {
  auto* command = tasks.add_subcommand("list", "List tasks, oldest first.");
  auto options = std::make_shared<list_tasks_options>();
  command
      ->add_option("--state", options->states,
                   "Only these: pending (scheduled, blocked or queued), leased, running, completed, failed, canceled, "
                   "skipped; separated by commas")
      ->delimiter(',')
      ->allow_extra_args(false);
  command->add_option("--type", options->type, "Only this type");
  command->add_option("--label", options->labels, "KEY=VALUE; all must match")->allow_extra_args(false);
  command->add_option("--queue", options->queue, "Only of this queue");
  command->add_option("--plan", options->plan, "Only steps of this plan");
  command->add_option("--array", options->array, "Only items of this array, as far as they have been started");
  command->add_option("--worker", options->worker, "Only tasks that this worker holds now (its id or name)");
  command->add_option("--title-contains", options->title_contains, "Only with this text in the title");
  add_life_options(*command, options->life);
  auto* limit = command->add_option("--limit", options->limit, "At most so many (default 100)");
  limit->check(CLI::Range(1, 1'000'000));
  command->add_flag("--newest", options->is_newest_first, "Newest first");
  command->add_flag("--count", options->is_counting, "Only say how many there are, by state")->excludes(limit);
  command->footer(
      "Examples:\n  hivectl task list --state failed,canceled --newest --limit 20\n"
      "  hivectl task list --finished-after 1h --count");
  command->callback(
      [&context, options] { context.action = [&context, options] { return list_tasks(context, *options); }; });
}

using one_id_action = int (*)(session&, const std::string&);
using change_action = int (*)(session&, const change_tasks_options&);

void add_for_one(CLI::App& tasks, session& context, const char* name, const char* about, one_id_action action) {
  auto* command = tasks.add_subcommand(name, about);
  auto id = std::make_shared<std::string>();
  command->add_option("id", *id, "Task, e.g. task-0000000000001")->required();
  command->callback(
      [&context, id, action] { context.action = [&context, id, action] { return action(context, *id); }; });
}

std::pair<CLI::App*, std::shared_ptr<change_tasks_options>> add_change(CLI::App& tasks, session& context,
                                                                       const char* name, const char* about,
                                                                       change_action action) {
  auto* command = tasks.add_subcommand(name, about);
  auto options = std::make_shared<change_tasks_options>();
  command->add_option("ids", options->ids, "Tasks; or leave them out and say which by the options below");
  add_revision_option(*command, options->revision);
  add_filter_options(*command, options->filter);
  command->add_flag("--dry-run", options->is_dry_run, "Only say how many tasks the options find");
  command->add_option("--rate", options->rate, "Change at most so many a second, of those that the options find")
      ->check(CLI::Range(1, 1'000'000));
  command->callback([&context, options, action] {
    context.action = [&context, options, action] { return action(context, *options); };
  });
  return {command, options};
}

void add_cancel(CLI::App& tasks, session& context) {
  const auto [command, options] =
      add_change(tasks, context, "cancel",
                 "Cancel tasks: queued ones at once, running ones when their handler has stopped.", cancel_tasks);
  command->add_option("--message", options->message, "Why, kept with the task");
  command->add_option("--grace", options->grace, "How long a handler may take to stop (default: the node's)");
}

/// What waits has not ended.
void remove_end_options(CLI::App& command) {
  for (const char* const of_ended : {"--finished-after", "--finished-before"})
    command.remove_option(command.get_option(of_ended));
}

void add_move(CLI::App& tasks, session& context) {
  const auto [command, options] =
      add_change(tasks, context, "move", "Give tasks that wait another queue or earliest start.", move_tasks);
  remove_end_options(*command);
  command->add_option("--to-queue", options->to_queue, "The queue to wait in from now on");
  command->add_option("--delay", options->delay, "Not before this time has passed; 0s: as soon as they can");
  command->footer(
      "Examples:\n  hivectl task move task-0000000000001 --delay 1h\n"
      "  hivectl task move --queue default --label team=web --to-queue night");
}

void add_reprioritize(CLI::App& tasks, session& context) {
  const auto [command, options] =
      add_change(tasks, context, "reprioritize", "Give tasks that wait another priority.", move_tasks);
  remove_end_options(*command);
  command->add_option("--priority", options->priority, "Higher goes first")->required();
  command->footer(
      "Examples:\n  hivectl task reprioritize task-0000000000001 --priority 10\n"
      "  hivectl task reprioritize --label customer=acme --priority 5");
}

void add_failures(CLI::App& tasks, session& context) {
  auto* command = tasks.add_subcommand("failures", "Group failed tasks by their error, the most frequent first.");
  auto options = std::make_shared<failures_options>();
  add_filter_options(*command, options->filter);
  command->add_option("--retry", options->retried_group, "Run all tasks of this group again, as GROUP names it");
  command->footer("Example:\n  hivectl task failures --finished-after 1h");
  command->callback(
      [&context, options] { context.action = [&context, options] { return show_failures(context, *options); }; });
}

void add_result(CLI::App& tasks, session& context) {
  auto* command = tasks.add_subcommand("result", "Print a task's result, byte for byte.");
  auto options = std::make_shared<task_result_options>();
  command->add_option("id", options->id, "Task")->required();
  command->add_flag("--stdout", options->is_stdout_only,
                    "Of a process task: only what it wrote to its standard output");
  command->add_flag("--raw", options->is_raw, raw_help);
  command->callback(
      [&context, options] { context.action = [&context, options] { return print_result(context, *options); }; });
}

void add_logs(CLI::App& tasks, session& context) {
  auto* command =
      tasks.add_subcommand("logs", "Print what a task wrote while it ran: its stdout to stdout, its stderr to stderr.");
  auto options = std::make_shared<task_logs_options>();
  command->add_option("id", options->id, "Task")->required();
  command->add_flag("-f,--follow", options->is_following, "Go on until the task has ended");
  auto* only_stdout = command->add_flag("--only-stdout", options->is_stdout_only, "Leave stderr out");
  command->add_flag("--only-stderr", options->is_stderr_only, "Leave stdout out")->excludes(only_stdout);
  command->add_flag("--raw", options->is_raw, raw_help);
  command->callback(
      [&context, options] { context.action = [&context, options] { return print_logs(context, *options); }; });
}

void add_wait(CLI::App& tasks, session& context) {
  auto* command = tasks.add_subcommand("wait", "Wait until tasks have ended; status 3 if one did not complete.");
  auto options = std::make_shared<wait_tasks_options>();
  command->add_option("ids", options->ids, "Tasks")->required();
  command->add_option("--for", options->limit, "Give up after this time, each (default: never)");
  command->add_flag("--watch", options->is_watching, "Live progress on stderr");
  command->callback(
      [&context, options] { context.action = [&context, options] { return wait_tasks(context, *options); }; });
}

}  // namespace

void add_task_commands(CLI::App& app, session& context) {
  auto* tasks = app.add_subcommand("task", "Create, find, follow and change tasks.");
  tasks->require_subcommand(1);
  add_create(*tasks, context);
  add_for_one(*tasks, context, "get", "Show one task.", get_task);
  add_list(*tasks, context);
  add_cancel(*tasks, context);
  add_change(*tasks, context, "retry", "Queue failed or canceled tasks again.", retry_tasks);
  add_move(*tasks, context);
  add_reprioritize(*tasks, context);
  add_failures(*tasks, context);
  add_result(*tasks, context);
  add_logs(*tasks, context);
  add_wait(*tasks, context);
  add_for_one(*tasks, context, "explain", "Say why a task is not running yet, from live state.", explain_task);
  auto* const purge =
      add_change(*tasks, context, "purge", "Remove final tasks before their retention ends.", purge_tasks).first;
  purge->remove_option(purge->get_option("--plan"));  // steps go with their plan
}

}  // namespace hive::hivectl
