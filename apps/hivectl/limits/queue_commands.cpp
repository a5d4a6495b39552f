#include <algorithm>
#include <array>
#include <functional>
#include <utility>

#include "apps/hivectl/limits/limit_settings.hpp"
#include "base/duration.hpp"

namespace hive::hivectl {
namespace {

result<v1::ListQueuesResponse> read_queues(client& connection) {
  v1::ListQueuesRequest request;
  request.set_limit(1000);
  return read_all_names(
      request, [&](const auto& page) { return connection.list_queues(page); },
      [](auto& page) { return page.mutable_queues(); });
}

/// The settings of one queue; nothing if it has none.
result<std::optional<v1::QueueView>> find_queue(client& connection, const std::string& name) {
  const auto all = read_queues(connection);
  if (!all) return all.failure();
  const auto found = std::find_if(all->queues().begin(), all->queues().end(),
                                  [&](const v1::QueueView& view) { return view.queue().name() == name; });
  return found == all->queues().end() ? std::optional<v1::QueueView>{} : std::optional{*found};
}

/// "none" takes a time away.
result<void> set_time(const std::string& text, const std::string& option,
                      const std::function<void(std::int64_t)>& set) {
  if (text.empty()) return {};
  const auto time = text == "none" ? result<std::int64_t>{std::int64_t{0}} : parse_time_option(text, option);
  if (!time) return time.failure();
  set(*time);
  return {};
}

result<void> set_defaults(const limit_settings& told, v1::Queue& queue) {
  if (told.max_queued) queue.set_max_queued(*told.max_queued);
  if (told.weight) queue.set_weight(*told.weight);
  if (told.attempts_max) queue.mutable_retry()->set_max_attempts(*told.attempts_max);
  v1::RetryPolicy& retry = *queue.mutable_retry();
  v1::Timeouts& timeouts = *queue.mutable_timeouts();
  const std::array<result<void>, 8> set{
      set_retention(told.outcome_retention, queue),
      set_time(told.reserve_after, "--reserve-after", [&](std::int64_t ms) { queue.set_reserve_after_ms(ms); }),
      set_time(told.retention, "--retention", [&](std::int64_t ms) { queue.set_retention_ms(ms); }),
      set_time(told.aging, "--aging", [&](std::int64_t ms) { queue.set_aging_ms(ms); }),
      set_time(told.backoff, "--backoff", [&](std::int64_t ms) { retry.set_backoff_initial_ms(ms); }),
      set_time(told.queue_timeout, "--queue-timeout", [&](std::int64_t ms) { timeouts.set_queue_ms(ms); }),
      set_time(told.run_timeout, "--run-timeout", [&](std::int64_t ms) { timeouts.set_run_ms(ms); }),
      set_time(told.total_timeout, "--total-timeout", [&](std::int64_t ms) { timeouts.set_total_ms(ms); })};
  const auto wrong = std::find_if(set.begin(), set.end(), [](const result<void>& one) { return !one; });
  return wrong == set.end() ? result<void>{} : wrong->failure();
}

int set_queue(session& context, const limit_settings& told, bool is_new) {
  const auto connection = context.connection();
  if (!connection) return context.failed_status;
  const auto before = find_queue(*connection, told.name);
  if (!before) return fail(context, before.failure());
  if (is_new && *before && (*before)->queue().changed_unix_ms() != 0)
    return fail({errc::already_exists, "queue " + told.name + " already exists", "name"},
                "hivectl queue update " + told.name);
  v1::Queue queue = *before ? (*before)->queue() : v1::Queue{};
  queue.set_name(told.name);
  if (const auto applied = apply(told, queue); !applied) return fail(applied.failure(), {});
  if (const auto applied = set_defaults(told, queue); !applied) return fail(applied.failure(), {});
  return print_change(context, connection->set_queue(std::move(queue)),
                      "queue " + told.name + (is_new ? "  created" : "  updated"));
}

int pause_queue(session& context, const hold_options& told, bool is_resumed) {
  const auto connection = context.connection();
  if (!connection) return context.failed_status;
  const auto changed =
      is_resumed ? connection->resume_queue(told.name, told.message) : connection->pause_queue(told.name, told.message);
  return print_change(context, changed, "queue " + told.name + (is_resumed ? "  resumed" : "  paused"));
}

int delete_queue(session& context, client& connection, const std::string& name) {
  return print_change(context, connection.delete_queue(name), "queue " + name + "  settings deleted",
                      "hivectl queue list");
}

int list_queues(session& context, client& connection) {
  const auto all = read_queues(connection);
  if (!all) return fail(context, all.failure());
  if (!context.out.is_table()) return print_data(context, all->queues());
  table rows{{"NAME", "STATE", "WAITING", "OLDEST", "RUNNING", "MAX", "RATE", "WORKERS"}, {}};
  for (const v1::QueueView& view : all->queues()) {
    const v1::Queue& queue = view.queue();
    rows.rows.push_back({queue.name(), queue.is_paused() ? "paused" : "open", std::to_string(view.waiting()),
                         elapsed(view.oldest_queued_unix_ms()), std::to_string(view.running()),
                         number_or_dash(queue.max_running()), text_or_dash(rate_text(queue.rate())),
                         std::to_string(view.workers())});
  }
  context.out.print(rows);
  return 0;
}

std::string time_text(std::int64_t ms) { return ms == 0 ? "" : format_duration_ms(ms); }

int show_queue(session& context, client& connection, const std::string& name) {
  const auto found = find_queue(connection, name);
  if (!found) return fail(context, found.failure());
  if (!*found)
    return fail({errc::not_found, "queue " + name + " has no settings and no tasks", "name"}, "hivectl queue list");
  const v1::QueueView& view = **found;
  const v1::Queue& queue = view.queue();
  if (!context.out.is_table()) return print_data(context, view);
  context.out.print_fields(
      {{"name", queue.name()},
       {"state", queue.is_paused() ? "paused since " + short_time(queue.paused_unix_ms()) +
                                         (queue.paused_by().empty() ? "" : " by " + queue.paused_by()) +
                                         (queue.pause_text().empty() ? "" : ": " + queue.pause_text())
                                   : "open"},
       {"waiting", std::to_string(view.waiting())},
       {"oldest", view.oldest_queued_unix_ms() == 0 ? "" : elapsed(view.oldest_queued_unix_ms())},
       {"running", std::to_string(view.running())},
       {"max running", queue.max_running() == 0 ? "" : std::to_string(queue.max_running())},
       {"rate", rate_text(queue.rate())},
       {"max queued", queue.max_queued() == 0 ? "" : std::to_string(queue.max_queued())},
       {"weight", queue.weight() == 0 ? "" : std::to_string(queue.weight())},
       {"aging", time_text(queue.aging_ms())},
       {"reserve after", time_text(queue.reserve_after_ms())},
       {"retention", time_text(queue.retention_ms())},
       {"kept if", retention_text(queue.retention())},
       {"max attempts", queue.retry().max_attempts() == 0 ? "" : std::to_string(queue.retry().max_attempts())},
       {"backoff", time_text(queue.retry().backoff_initial_ms())},
       {"queue timeout", time_text(queue.timeouts().queue_ms())},
       {"run timeout", time_text(queue.timeouts().run_ms())},
       {"total timeout", time_text(queue.timeouts().total_ms())},
       {"workers", std::to_string(view.workers())}});
  return 0;
}

void add_set(CLI::App& queues, session& context, bool is_new) {
  auto* set = queues.add_subcommand(
      is_new ? "create" : "update",
      is_new ? "Create a queue with settings. A queue without settings is created by its first task."
             : "Update a queue. Omitted settings keep their values.");
  auto told = std::make_shared<limit_settings>();
  add_settings(*set, *told, "Concurrency limit of the queue; 0 for unlimited");
  set->add_option("--max-queued", told->max_queued, "Reject new tasks once this many are waiting; 0 for unlimited")
      ->check(CLI::Range(0U, 4'000'000'000U));
  set->add_option("--weight", told->weight,
                  "Relative share of worker slots; 0 unsets it (counts as 1 if other queues have weights)")
      ->check(CLI::Range(0U, 1'000U));
  set->add_option("--aging", told->aging, "Raise a waiting task's priority by 1 at this interval; none turns it off");
  set->add_option("--reserve-after", told->reserve_after,
                  "How long smaller tasks may overtake one before a worker is reserved for it; none for 10s");
  set->add_option("--retention", told->retention,
                  "How long to keep finished tasks; none for the node's tasks.retention_ms");
  add_retention_options(*set, told->outcome_retention);
  set->add_option("--max-attempts", told->attempts_max,
                  "Default maximum attempts for its tasks; 0 for the node's default")
      ->check(CLI::Range(0U, 1'000U));
  set->add_option("--backoff", told->backoff, "Default delay before the first retry; none for the node's default");
  set->add_option("--queue-timeout", told->queue_timeout,
                  "Default timeout for waiting for a worker; none turns it off");
  set->add_option("--run-timeout", told->run_timeout, "Default timeout for each attempt");
  set->add_option("--total-timeout", told->total_timeout, "Default timeout from creation to finish");
  set->callback([&context, told, is_new] {
    context.action = [&context, told, is_new] { return set_queue(context, *told, is_new); };
  });
}

}  // namespace

void add_queue_commands(CLI::App& app, session& context) {
  auto* queues = app.add_subcommand("queue", "List, configure and pause queues.");
  queues->require_subcommand(1);

  add_set(*queues, context, true);
  auto* list = queues->add_subcommand("list", "List queues with their waiting and running tasks.");
  on_chosen(*list, context, list_queues);
  add_named(*queues, context, "show", "Show one queue.", show_queue);
  add_set(*queues, context, false);

  for (const bool is_resumed : {false, true}) {
    auto* pause = queues->add_subcommand(
        is_resumed ? "resume" : "pause",
        is_resumed ? "Resume a paused queue." : "Pause a queue. Running tasks continue, and no new ones start.");
    auto what = std::make_shared<hold_options>();
    pause->add_option("name", what->name, "Queue name; tasks without a queue are in the queue named default")
        ->required();
    pause->add_option("--message", what->message, "Reason, shown with the queue");
    pause->callback([&context, what, is_resumed] {
      context.action = [&context, what, is_resumed] { return pause_queue(context, *what, is_resumed); };
    });
  }
  add_named(*queues, context, "delete", "Delete a queue's settings. Its tasks are kept.", delete_queue);
}

}  // namespace hive::hivectl
