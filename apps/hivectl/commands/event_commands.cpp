#include <iostream>

#include "apps/hivectl/arguments/id_arguments.hpp"
#include "apps/hivectl/journal/journal_summary.hpp"
#include "apps/hivectl/output/terminal_text.hpp"
#include "apps/hivectl/output/yaml_text.hpp"
#include "apps/hivectl/session.hpp"
#include "wire/schema/message_json.hpp"

namespace hive::hivectl {
namespace {

constexpr milliseconds poll_interval{60'000};
constexpr std::uint32_t read_page = 1000;

struct tail_options {
  std::vector<std::string> names;
  std::vector<std::string> tasks;
  std::vector<std::string> plans;
  std::vector<std::string> workers;
  std::vector<std::string> types;
  std::vector<std::string> subjects;
  std::uint64_t after = 0;
  bool is_from_start = false;
  bool is_ending = false;
  std::uint64_t limit = 0;
};

struct publish_options {
  std::string name;
  std::string task;
  std::string plan;
  std::string message;
  std::string data;
  std::string subject;
  std::string metadata;
};

result<v1::EventFilter> make_filter(const tail_options& options) {
  v1::EventFilter filter;
  for (const std::string& name : options.names) filter.add_names(name);
  for (const std::string& type : options.types) filter.add_task_types(type);
  for (const std::string& subject : options.subjects) filter.add_subjects(subject);
  for (const std::string& text : options.tasks) {
    const auto id = read_task_id(text, "--task");
    if (!id) return id.failure();
    filter.add_task_ids(id->value);
  }
  for (const std::string& text : options.plans) {
    const auto id = read_plan_id(text, "--plan");
    if (!id) return id.failure();
    filter.add_plan_ids(id->value);
  }
  return filter;
}

std::string describe_schedule(const v1::ScheduleEvent& event) {
  std::string line = event.name() + "  " + event.schedule_name();
  if (event.task_id() > 0) line += "  " + to_string(task_id{event.task_id()});
  if (event.skipped() > 1) line += "  " + std::to_string(event.skipped()) + " times";
  if (event.fire_unix_ms() > 0) line += "  for " + short_time(event.fire_unix_ms());
  return event.message().empty() ? line : line + "  " + event.message();
}

std::string describe(const v1::Event& event) {
  if (event.has_task()) {
    const v1::TaskEvent& task = event.task();
    std::string line = task.name();
    if (!task.subject().empty()) line += "  " + task.subject();
    if (task.task_id() > 0) line += "  " + to_string(task_id{task.task_id()});
    if (!task.type().empty()) line += "  type=" + task.type();
    if (task.attempt() > 0) line += "  attempt=" + std::to_string(task.attempt());
    if (task.worker_id() > 0) line += "  " + to_string(worker_id{task.worker_id()});
    if (task.plan_id() > 0)
      line += "  plan=" + to_string(task_id{task.plan_id()}) + "#" + std::to_string(task.step_index());
    if (task.reason() != v1::REASON_UNSPECIFIED) line += "  " + name_of(task.reason());
    return task.message().empty() ? line : line + "  " + task.message();
  }
  if (event.has_workflow()) {
    const v1::WorkflowEvent& plan = event.workflow();
    std::string line = plan.name();
    if (!plan.subject().empty()) line += "  " + plan.subject();
    if (plan.plan_id() > 0) line += "  " + to_string(task_id{plan.plan_id()}) + "  " + plan.plan_name();
    return plan.message().empty() ? line : line + "  " + plan.message();
  }
  if (event.has_token()) return event.token().name() + "  " + event.token().token_name();
  if (event.has_limit()) {
    const v1::LimitEvent& limit = event.limit();
    return limit.name() + "  " + limit.limit_name() + (limit.key().empty() ? "" : "  key=" + limit.key()) +
           (limit.message().empty() ? "" : "  " + limit.message());
  }
  if (event.has_queue()) {
    return event.queue().name() + "  " + event.queue().queue_name() +
           (event.queue().message().empty() ? "" : "  " + event.queue().message());
  }
  if (event.has_hold()) {
    return event.hold().name() + "  " + event.hold().hold_name() +
           (event.hold().message().empty() ? "" : "  " + event.hold().message());
  }
  if (event.has_webhook()) {
    return event.webhook().name() + "  " + event.webhook().webhook_name() +
           (event.webhook().message().empty() ? "" : "  " + event.webhook().message());
  }
  if (event.has_definition()) {
    const v1::DefinitionEvent& definition = event.definition();
    return definition.name() + "  " + definition.definition_name() + "@" + std::to_string(definition.version());
  }
  if (event.has_rule()) return event.rule().name() + "  " + event.rule().command();
  if (event.has_schedule()) return describe_schedule(event.schedule());
  const v1::WorkerEvent& worker = event.worker();
  return worker.name() + "  " + to_string(worker_id{worker.worker_id()}) + "  " + worker.worker_name();
}

/// A line an event: for people, or one JSON object (also for yaml, as a document each).
void print_event(const session& context, const v1::Event& event) {
  if (context.format == "json") {
    std::cout << schema::to_json_text(event) << "\n";
  } else if (context.format == "yaml") {
    std::cout << "---\n" << to_yaml(schema::to_json(event));
  } else {
    std::cout << event.seq() << "  " << short_time(event.time_unix_ms()) << "  " << one_line(describe(event))
              << (event.by().empty() ? "" : "  by " + one_line(event.by()))
              << (event.has_called_by() ? ", called by " + one_line(calling_worker_text(event.called_by())) : "")
              << "\n";
  }
  std::cout << std::flush;
}

/// What is there up to now, page by page.
int read_all(session& context, client& connection, const tail_options& options, const v1::EventFilter& filter) {
  std::uint64_t printed = 0;
  v1::ReadEventsRequest request;
  *request.mutable_filter() = filter;
  request.set_after_seq(options.after);
  request.set_limit(read_page);
  for (;;) {
    const auto page = connection.read_events(request);
    if (!page) return fail(context, page.failure());
    for (const v1::Event& event : page->events()) {
      print_event(context, event);
      if (++printed == options.limit || !std::cout) return 0;
    }
    if (page->cursor() >= page->last_seq() || page->cursor() == request.after_seq()) return 0;
    request.set_after_seq(page->cursor());
  }
}

int tail(session& context, const tail_options& options) {
  auto filter = make_filter(options);
  if (!filter) return fail(context, filter.failure());
  const auto connection = context.connection();
  if (!connection) return context.failed_status;
  for (const std::string& text : options.workers) {
    const auto worker = find_worker_id(*connection, text);
    if (!worker) return fail(context, worker.failure());
    filter->add_worker_ids(worker->value);
  }
  if (options.is_ending) return read_all(context, *connection, options, *filter);

  subscribe_options wanted;
  wanted.filter = *filter;
  if (options.is_from_start || options.after > 0) wanted.after = event_seq{options.after};
  auto subscribed = connection->subscribe(wanted);
  if (!subscribed) return fail(context, subscribed.failure());
  for (std::uint64_t printed = 0; options.limit == 0 || printed < options.limit;) {
    const auto event = subscribed->next(poll_interval);
    if (event) {
      print_event(context, *event);
      ++printed;
      if (!std::cout) return 0;  // nobody can read it; main says why
    } else if (event.failure().code != errc::deadline_exceeded) {
      return fail(context, event.failure());
    }
  }
  return 0;
}

int publish(session& context, const publish_options& options) {
  v1::TaskEvent task;  // of no task if none is named
  v1::WorkflowEvent plan;
  result<task_id> id{task_id{}};
  if (!options.plan.empty()) id = read_plan_id(options.plan, "--plan");
  if (!options.task.empty()) id = read_task_id(options.task, "--task");
  if (!id) return fail(context, id.failure());
  const auto connection = context.connection();
  if (!connection) return context.failed_status;
  result<event_seq> published = error{};
  if (!options.plan.empty()) {
    plan.set_name(options.name);
    plan.set_plan_id(id->value);
    plan.set_message(options.message);
    plan.set_data(options.data);
    plan.set_subject(options.subject);
    plan.set_metadata(options.metadata);
    published = connection->publish(plan);
  } else {
    task.set_name(options.name);
    task.set_task_id(id->value);
    task.set_message(options.message);
    task.set_data(options.data);
    task.set_subject(options.subject);
    task.set_metadata(options.metadata);
    published = connection->publish(task);
  }
  if (!published) return fail(context, published.failure());
  if (context.out.is_table()) {
    context.out.print_line("event " + std::to_string(published->value));
  } else {
    v1::PublishResultItem item;
    item.set_seq(published->value);
    context.out.print(item);
  }
  return 0;
}

}  // namespace

void add_event_commands(CLI::App& app, session& context) {
  auto* events = app.add_subcommand("events", "Follow and publish events.");
  events->require_subcommand(1);

  auto* tailing = events->add_subcommand("tail", "Print events as they happen, one per line, until Ctrl-C.");
  auto options = std::make_shared<tail_options>();
  tailing->add_option("--name", options->names, "Only events with this name; 'task.*' matches a prefix; repeatable")
      ->allow_extra_args(false);
  tailing->add_option("--task", options->tasks, "Only events of this task")->allow_extra_args(false);
  tailing->add_option("--plan", options->plans, "Only events of this plan and its steps")->allow_extra_args(false);
  tailing->add_option("--worker", options->workers, "Only events of this worker (id or name)")->allow_extra_args(false);
  tailing->add_option("--type", options->types, "Only events of tasks of this type")->allow_extra_args(false);
  tailing->add_option("--subject", options->subjects, "Only published events with this subject")
      ->allow_extra_args(false);
  auto* after = tailing->add_option("--after", options->after, "Start after this event number");
  tailing->add_flag("--from-start", options->is_from_start, "Start with the oldest retained event")->excludes(after);
  tailing->add_flag("--no-follow", options->is_ending, "Print stored events (from --after or the start) and exit");
  tailing->add_option("--limit", options->limit, "Exit after this many events (default 0: no limit)");
  on_chosen(*tailing, context, tail, options);

  auto* publishing = events->add_subcommand("publish", "Publish a custom event and print its number.");
  auto given = std::make_shared<publish_options>();
  publishing->add_option("name", given->name, "Event name in the form entity.past_tense, such as report.mailed")
      ->required();
  auto* task = publishing->add_option("--task", given->task, "Task that the event is about");
  publishing->add_option("--plan", given->plan, "Plan that the event is about")->excludes(task);
  publishing->add_option("--subject", given->subject, "Anything else that the event is about, such as order-17");
  publishing->add_option("--metadata", given->metadata,
                         "JSON about the event itself, such as its source; at most 16 KiB");
  publishing->add_option("--message", given->message, "Human-readable message");
  publishing->add_option("--data", given->data, "Custom data, at most 64 KiB");
  on_chosen(*publishing, context, publish, given);
}

}  // namespace hive::hivectl
