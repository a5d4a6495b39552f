#include "apps/hivectl/output/advice.hpp"
#include "apps/hivectl/tasks/task_sets.hpp"
#include "base/duration.hpp"
#include "base/text.hpp"

#include <iostream>

namespace hive::hivectl {
namespace {

std::string word_of(const v1::BulkChange& change) {
  switch (change.action()) {
    case v1::BulkChange::ACTION_CANCEL:
      return "canceled";
    case v1::BulkChange::ACTION_RETRY:
      return "retried";
    case v1::BulkChange::ACTION_PURGE:
      return "purged";
    default:
      return "moved";
  }
}

std::string state_of(const v1::BulkChange& change) {
  if (change.is_dry_run()) return "dry run";
  if (change.ended_unix_ms() == 0) return "running";
  return change.is_stopped() ? "stopped" : "done";
}

/// Which tasks, as the options that said so.
std::string filter_text(const v1::ListTasksRequest& filter) {
  std::string text;
  const auto add = [&text](const std::string& option, const std::string& value) {
    if (!value.empty()) text += (text.empty() ? "--" : " --") + option + " " + value;
  };
  const auto time = [](std::int64_t unix_ms) { return unix_ms == 0 ? std::string{} : short_time(unix_ms); };
  add("type", filter.type());
  add("queue", filter.queue());
  for (const auto& label : filter.labels()) add("label", label.key() + "=" + label.value());
  add("plan", filter.plan_id() == 0 ? "" : to_string(task_id{filter.plan_id()}));
  add("title-contains", filter.title_contains());
  for (int i = 0; i < filter.reasons_size(); ++i) add("reason", name_of(filter.reasons(i)));
  add("ran-on-version", filter.ran_on_version());
  add("error-contains", filter.error_contains());
  add("min-failures", filter.min_failures() == 0 ? "" : std::to_string(filter.min_failures()));
  add("created-after", time(filter.created_after_unix_ms()));
  add("created-before", time(filter.created_before_unix_ms()));
  add("finished-after", time(filter.finished_after_unix_ms()));
  add("finished-before", time(filter.finished_before_unix_ms()));
  add("error-group", filter.error_group());
  add("version", filter.version());
  std::string states;
  for (int i = 0; i < filter.states_size(); ++i) states += (i == 0 ? "" : ",") + name_of(filter.states(i));
  add("state", states);
  return filter.is_parked() ? text + " --parked" : text;
}

void print_change(const session& context, const v1::BulkChange& change) {
  if (!change.warning().empty()) std::cerr << "warning: " << one_line(change.warning()) << "\n";
  if (!context.out.is_table()) return context.out.print(change);
  context.out.print_line(describe(change));
  for (const auto& refusal : change.refusals())
    context.out.print_line("  " + std::to_string(refusal.count()) + " refused: " + refusal.message() + " (such as " +
                           to_string(task_id{refusal.task_id()}) + ")");
}

/// How many tasks a retry has left out because newer ones have replaced them. They stay in the filter for good, and are
/// no failure. A refusal's code begins with its error and field, and a retry blames the filter for nothing else.
std::uint64_t count_replaced(const v1::BulkChange& change) {
  if (change.action() != v1::BulkChange::ACTION_RETRY) return 0;
  std::uint64_t count = 0;
  for (const auto& refusal : change.refusals()) {
    if (refusal.message_wording().code().starts_with("failed_precondition,change.filter")) count += refusal.count();
  }
  return count;
}

int list_changes(session& context, client& connection) {
  const auto page = connection.list_bulk_changes();
  if (!page) return fail(context, page.failure());
  if (!context.out.is_table()) return print_data(context, page->changes());
  table rows{{"ID", "STATE", "ACTION", "STARTED", "BY", "SCANNED", "CHANGED", "REFUSED", "FILTER"}, {}};
  for (const v1::BulkChange& change : page->changes())
    rows.rows.push_back({std::to_string(change.id()), state_of(change), word_of(change),
                         short_time(change.created_unix_ms()), change.created_by().empty() ? "-" : change.created_by(),
                         std::to_string(change.looked_at()), std::to_string(change.changed()),
                         std::to_string(change.refused()), filter_text(change.filter())});
  context.out.print(rows);
  return 0;
}

int show_or_stop(session& context, std::uint64_t id, bool is_stopped) {
  const auto connection = context.connection();
  if (!connection) return context.failed_status;
  const auto change = is_stopped ? connection->stop_bulk_change(id) : connection->get_bulk_change(id);
  if (!change) return fail(change.failure(), "hivectl bulk list");
  if (context.out.is_table() && !is_stopped) {
    context.out.print_fields({{"id", std::to_string(change->id())},
                              {"state", state_of(*change)},
                              {"which", filter_text(change->filter())},
                              {"by", change->created_by()},
                              {"message", change->message()},
                              {"to queue", change->queue()},
                              {"priority", change->has_priority() ? std::to_string(change->priority()) : ""},
                              {"delay", change->has_delay_ms() ? format_duration_ms(change->delay_ms()) : ""},
                              {"rate", change->rate() == 0 ? "" : std::to_string(change->rate()) + "/s"},
                              {"looked at", std::to_string(change->looked_at()) + " tasks"}});
  }
  print_change(context, *change);
  return 0;
}

}  // namespace

std::string describe(const v1::BulkChange& change) {
  const std::string would = change.is_dry_run() ? "would be " : "";
  std::string text = std::to_string(change.changed()) + " " + would + word_of(change);
  if (change.refused() != 0) text += ", " + std::to_string(change.refused()) + " refused";
  if (change.is_stopped()) text += ", then stopped";
  return text;
}

int follow_change(session& context, client& connection, const v1::BulkChange& started) {
  const auto change = watch_bulk_change(connection, started);
  if (!change) {
    return fail(change.failure(),
                "the change continues on the server: hivectl bulk show " + std::to_string(started.id()));
  }
  if (change->is_dry_run() && change->changed_items() != 0)
    advise("note: ", "this also affects " + plural(change->changed_items(), "array item"));
  print_change(context, *change);
  return change->refused() == count_replaced(*change) && !change->is_stopped() ? 0 : exit_not_completed;
}

void add_bulk_commands(CLI::App& app, session& context) {
  auto* bulk =
      app.add_subcommand("bulk", "Show and stop bulk changes, such as those started by task cancel --type resize.");
  bulk->require_subcommand(1);
  auto* list = bulk->add_subcommand("list", "List bulk changes, newest first. Finished ones are kept for a day.");
  on_chosen(*list, context, list_changes);
  for (const bool is_stopped : {false, true}) {
    auto* command = bulk->add_subcommand(
        is_stopped ? "stop" : "show", is_stopped ? "Stop a bulk change. Tasks that it has not reached stay unchanged."
                                                 : "Show a bulk change's progress, and why any tasks were refused.");
    auto id = std::make_shared<std::uint64_t>(0);
    command->add_option("id", *id, "Bulk change id, as shown by bulk list")->required();
    command->callback([&context, id, is_stopped] {
      context.action = [&context, id, is_stopped] { return show_or_stop(context, *id, is_stopped); };
    });
  }
}

}  // namespace hive::hivectl
