#include "apps/hivectl/schedules/schedule_actions.hpp"

namespace hive::hivectl {
namespace {

constexpr const char* times_help =
    "A cron expression has 5 fields: minute, hour, day of month, month and day of week. You can also use @hourly,\n"
    "@daily, @weekly, @monthly or @yearly. For daylight saving time, see docs/use/schedules.md.";

void add_time_options(CLI::App& to, schedule_time_options& options) {
  to.add_option("--cron", options.cron, "Cron expression, such as '30 2 * * MON-FRI'; repeatable")
      ->allow_extra_args(false);
  to.add_option("--time-zone", options.time_zone, "Time zone for --cron, such as Europe/Berlin (default UTC)");
  to.add_option("--every", options.every, "Fixed interval, such as 10m, aligned to the Unix epoch");
  to.add_option("--offset", options.offset, "Shift the times of --every by this much, such as 2m");
  to.add_option("--until", options.until, "Stop firing after this time, such as 2027-12-31T00:00:00Z; none for no end");
}

void add_set(CLI::App& schedules, session& context, const char* name, const char* about, bool is_new) {
  auto* command = schedules.add_subcommand(name, about);
  auto options = std::make_shared<set_schedule_options>();
  options->is_new = is_new;
  command->add_option("name", options->name, "Schedule name")->required();
  add_time_options(*command, options->times);
  command->add_option("--overlap", options->overlap, "What to do if the previous run has not finished (default skip)")
      ->check(CLI::IsMember({"skip", "queue_one", "queue_all", "cancel_other", "allow"}));
  command->add_option("--catch-up", options->catch_up, "Which missed runs to make up (default last)")
      ->check(CLI::IsMember({"none", "last", "all"}));
  command->add_option("--catch-up-window", options->catch_up_window,
                      "Do not make up missed runs older than this (default 1h)");
  command->add_option("--catch-up-max", options->catch_up_max, "Maximum number of missed runs to make up (default 100)")
      ->check(CLI::Range(1, 1'000));
  command->add_option("--jitter", options->jitter,
                      "Delay every run by the same random time, up to this long, such as 5m");
  command->add_option("--max-firings", options->firings_max, "End the schedule after this many runs; none for no limit")
      ->transform([](const std::string& text) { return text == "none" ? "0" : text; })
      ->check(CLI::NonNegativeNumber);
  command->add_option("--plan", options->plan_file, "Run this plan file instead of a task; - for standard input");
  command->add_option("--definition", options->definition,
                      "Run this definition instead of a task: NAME for its newest version, or NAME@VERSION");
  add_source_options(*command, options->source);
  options->parameters.is_for_schedule = true;
  add_parameter_options(*command, options->parameters);
  command->add_flag("--dry-run", options->is_dry_run,
                    "Validate the schedule and show when it would fire; change nothing");
  const std::size_t own = command->get_options().size();
  add_spec_options(*command, options->task);
  command->footer(times_help);
  command->callback([&context, options, command, own] {
    const auto all = command->get_options();
    for (std::size_t i = own; i < all.size(); ++i) options->has_task_options |= all[i]->count() > 0;
    context.action = [&context, options] { return set_schedule(context, *options); };
  });
}

void add_list(CLI::App& schedules, session& context) {
  auto* command = schedules.add_subcommand("list", "List schedules with their next run times.");
  auto limit = std::make_shared<std::uint32_t>(100);
  command->add_option("--limit", *limit, "Maximum number of schedules to list (default 100)")
      ->check(CLI::Range(1, 100'000));
  on_chosen(*command, context, list_schedules, limit);
}

void add_pause(CLI::App& schedules, session& context) {
  auto* command = schedules.add_subcommand("pause", "Pause a schedule.");
  auto name = std::make_shared<std::string>();
  auto message = std::make_shared<std::string>();
  command->add_option("name", *name, "Schedule name")->required();
  command->add_option("--message", *message, "Reason, shown with the schedule");
  on_chosen(*command, context, pause_schedule, name, message);
}

void add_trigger(CLI::App& schedules, session& context) {
  auto* command = schedules.add_subcommand(
      "trigger", "Run a schedule now, ignoring its overlap policy, and print the new task's id.");
  auto options = std::make_shared<trigger_schedule_options>();
  command->add_option("name", options->name, "Schedule name")->required();
  on_chosen(*command, context, trigger_schedule, options);
}

void add_backfill(CLI::App& schedules, session& context) {
  auto* command = schedules.add_subcommand(
      "backfill", "Run a schedule for each of its times in a past range; one at a time, unless overlap is allowed.");
  auto options = std::make_shared<trigger_schedule_options>();
  command->add_option("name", options->name, "Schedule name")->required();
  command->add_option("--from", options->from, "Start of the range (inclusive), such as 2027-01-01T00:00:00Z")
      ->required();
  command->add_option("--to", options->to, "End of the range (exclusive)")->required();
  on_chosen(*command, context, trigger_schedule, options);
}

void add_next(CLI::App& schedules, session& context) {
  auto* command = schedules.add_subcommand("next", "Print the next run times of a schedule or a cron expression.");
  auto options = std::make_shared<next_times_options>();
  auto* name = command->add_option("name", options->name, "Schedule name; or use --cron or --every");
  add_time_options(*command, options->times);
  for (const char* option : {"--cron", "--time-zone", "--every", "--offset", "--until"})
    name->excludes(command->get_option(option));
  command->add_option("--count", options->count, "Number of times to print (default 10)")->check(CLI::Range(1, 1'000));
  command->footer(times_help);
  on_chosen(*command, context, print_next_times, options);
}

}  // namespace

void add_schedule_commands(CLI::App& app, session& context) {
  auto* schedules = app.add_subcommand("schedule", "Run tasks and plans on a cron schedule or at an interval.");
  schedules->require_subcommand(1);
  add_set(*schedules, context, "create", "Create a schedule and print its next run time.", true);
  add_named(*schedules, context, "show", "Show a schedule with its next and recent runs.", show_schedule,
            "Schedule name");
  add_named(*schedules, context, "explain", "Explain when a schedule fires next, or why it does not.", explain_schedule,
            "Schedule name");
  add_list(*schedules, context);
  add_set(*schedules, context, "update",
          "Update a schedule. Omitted settings keep their values, but any task option replaces the whole task.", false);
  add_pause(*schedules, context);
  add_named(*schedules, context, "resume", "Resume a paused schedule from its next run time.", resume_schedule,
            "Schedule name");
  add_trigger(*schedules, context);
  add_backfill(*schedules, context);
  add_next(*schedules, context);
  add_named(*schedules, context, "delete", "Delete a schedule. Its tasks and plans are kept.", delete_schedule,
            "Schedule name");
}

}  // namespace hive::hivectl
