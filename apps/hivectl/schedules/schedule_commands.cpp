#include "apps/hivectl/schedules/schedule_actions.hpp"

namespace hive::hivectl {
namespace {

constexpr const char* times_help =
    "A cron line has 5 fields: minute, hour, day of the month, month, day of the week; or it is @hourly, @daily,\n"
    "@weekly, @monthly or @yearly. docs/use/schedules.md says what happens when the clocks change.";

void add_time_options(CLI::App& to, schedule_time_options& options) {
  to.add_option("--cron", options.cron, "When, such as '30 2 * * MON-FRI'; may be repeated: whichever comes next")
      ->allow_extra_args(false);
  to.add_option("--time-zone", options.time_zone, "Of the cron lines, such as Europe/Berlin (default UTC)");
  to.add_option("--every", options.every, "So long after each other, such as 10m, counted from 1970 in UTC");
  to.add_option("--offset", options.offset, "With --every: so much later, such as 2m");
  to.add_option("--until", options.until, "Never after this time, such as 2027-12-31T00:00:00Z");
}

void add_set(CLI::App& schedules, session& context, const char* name, const char* about, bool is_new,
             const char* examples) {
  auto* command = schedules.add_subcommand(name, about);
  auto options = std::make_shared<set_schedule_options>();
  options->is_new = is_new;
  command->add_option("name", options->name, "Of the schedule; unique")->required();
  add_time_options(*command, options->times);
  command
      ->add_option("--overlap", options->overlap,
                   "While what it made before still runs: skip (default), queue_one, queue_all, cancel_other, allow")
      ->check(CLI::IsMember({"skip", "queue_one", "queue_all", "cancel_other", "allow"}));
  command->add_option("--catch-up", options->catch_up, "Of times that were missed: none, last (default), all")
      ->check(CLI::IsMember({"none", "last", "all"}));
  command->add_option("--catch-up-window", options->catch_up_window, "But none that is older (default 1h)");
  command->add_option("--catch-up-max", options->catch_up_max, "Nor more than so many, 1..1000 (default 100)")
      ->check(CLI::Range(1, 1'000));
  command->add_option("--jitter", options->jitter, "Start up to so much later, always as much, such as 5m");
  command->add_option("--max-firings", options->firings_max, "End after so many")->check(CLI::PositiveNumber);
  command->add_option("--plan", options->plan_file, "Run this plan file instead of a task; - for the standard input");
  command->add_option("-p,--param", options->parameters, "NAME=VALUE for a parameter of the plan; may be repeated")
      ->allow_extra_args(false);
  command->add_flag("--dry-run", options->is_dry_run, "Check it and say when it would fire; change nothing");
  const std::size_t own = command->get_options().size();
  add_spec_options(*command, options->task);
  command->footer(std::string{examples} + "\n" + times_help);
  command->callback([&context, options, command, own] {
    const auto all = command->get_options();
    for (std::size_t i = own; i < all.size(); ++i) options->has_task_options |= all[i]->count() > 0;
    context.action = [&context, options] { return set_schedule(context, *options); };
  });
}

using name_action = int (*)(session&, const std::string&);

void add_for_name(CLI::App& schedules, session& context, const char* name, const char* about, name_action action) {
  auto* command = schedules.add_subcommand(name, about);
  auto schedule = std::make_shared<std::string>();
  command->add_option("name", *schedule, "As schedule list shows it")->required();
  command->callback([&context, schedule, action] {
    context.action = [&context, schedule, action] { return action(context, *schedule); };
  });
}

void add_list(CLI::App& schedules, session& context) {
  auto* command = schedules.add_subcommand("list", "List schedules by name, and when each fires next.");
  auto limit = std::make_shared<std::uint32_t>(100);
  command->add_option("--limit", *limit, "At most so many (default 100)")->check(CLI::Range(1, 100'000));
  command->callback(
      [&context, limit] { context.action = [&context, limit] { return list_schedules(context, *limit); }; });
}

void add_pause(CLI::App& schedules, session& context) {
  auto* command = schedules.add_subcommand("pause", "Let a schedule fire no more until it is resumed.");
  auto name = std::make_shared<std::string>();
  auto message = std::make_shared<std::string>();
  command->add_option("name", *name, "As schedule list shows it")->required();
  command->add_option("--message", *message, "Why, for whoever looks at it");
  command->callback([&context, name, message] {
    context.action = [&context, name, message] { return pause_schedule(context, *name, *message); };
  });
}

void add_trigger(CLI::App& schedules, session& context) {
  auto* command = schedules.add_subcommand("trigger", "Fire now, whatever else runs; prints the id of what it makes.");
  auto options = std::make_shared<trigger_schedule_options>();
  command->add_option("name", options->name, "As schedule list shows it")->required();
  command->callback(
      [&context, options] { context.action = [&context, options] { return trigger_schedule(context, *options); }; });
}

void add_backfill(CLI::App& schedules, session& context) {
  auto* command = schedules.add_subcommand("backfill", "Fire now for times that have passed, whatever else runs.");
  auto options = std::make_shared<trigger_schedule_options>();
  command->add_option("name", options->name, "As schedule list shows it")->required();
  command
      ->add_option("--from", options->from, "Once for each of its times from this one on, such as 2027-01-01T00:00:00Z")
      ->required();
  command->add_option("--to", options->to, "and before this one")->required();
  command->callback(
      [&context, options] { context.action = [&context, options] { return trigger_schedule(context, *options); }; });
}

void add_next(CLI::App& schedules, session& context) {
  auto* command = schedules.add_subcommand("next", "Print the next times of a schedule, or of a cron line.");
  auto options = std::make_shared<next_times_options>();
  auto* name = command->add_option("name", options->name, "Of a schedule; or say when with the options");
  add_time_options(*command, options->times);
  for (const char* option : {"--cron", "--time-zone", "--every", "--offset", "--until"})
    name->excludes(command->get_option(option));
  command->add_option("--count", options->count, "So many, 1..1000 (default 10)")->check(CLI::Range(1, 1'000));
  command->footer(std::string{"Examples:\n  hivectl schedule next nightly\n"
                              "  hivectl schedule next --cron '30 2 * * *' --time-zone Europe/Berlin\n"} +
                  times_help);
  command->callback(
      [&context, options] { context.action = [&context, options] { return print_next_times(context, *options); }; });
}

}  // namespace

void add_schedule_commands(CLI::App& app, session& context) {
  auto* schedules = app.add_subcommand("schedule", "Make tasks and plans by the clock.");
  schedules->require_subcommand(1);
  add_set(
      *schedules, context, "create", "Make a schedule; says when it fires next.", true,
      "Examples:\n"
      "  hivectl schedule create nightly --cron '30 2 * * MON-FRI' --time-zone Europe/Berlin -- backup.sh /data\n"
      "  hivectl schedule create poll --every 10m --type fetch --payload '{\"since\": \"${{ schedule.fire_time }}\"}'\n"
      "  hivectl schedule create report --cron @monthly --plan report.yaml -p 'month=${{ schedule.fire_time }}'");
  add_for_name(*schedules, context, "show", "Show a schedule: its next times, and what became of the last ones.",
               show_schedule);
  add_for_name(*schedules, context, "explain", "Say when a schedule fires next, or why it does not.", explain_schedule);
  add_list(*schedules, context);
  add_set(*schedules, context, "update", "Change of a schedule what is given; the rest stays.", false,
          "Examples:\n"
          "  hivectl schedule update nightly --cron '0 4 * * *'\n"
          "  hivectl schedule update nightly --max-attempts 5 -- backup.sh /data   (a task is given whole)");
  add_pause(*schedules, context);
  add_for_name(*schedules, context, "resume", "Let a paused schedule fire again, from its next time on.",
               resume_schedule);
  add_trigger(*schedules, context);
  add_backfill(*schedules, context);
  add_next(*schedules, context);
  add_for_name(*schedules, context, "delete", "Forget a schedule. What it has made stays.", delete_schedule);
}

}  // namespace hive::hivectl
