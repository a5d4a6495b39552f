#include "apps/hivectl/tasks/task_actions.hpp"

#include <unistd.h>

#include <algorithm>
#include <iostream>

#include "apps/executor/process_outcome.hpp"
#include "apps/hivectl/arguments/id_arguments.hpp"
#include "apps/hivectl/journal/asked_entries.hpp"
#include "apps/hivectl/journal/journal_summary.hpp"
#include "apps/hivectl/journal/parked_runs.hpp"
#include "apps/hivectl/output/progress.hpp"
#include "apps/hivectl/output/resource_text.hpp"
#include "apps/hivectl/output/terminal_text.hpp"
#include "apps/hivectl/results/failure_report.hpp"
#include "base/text.hpp"
#include "core/plan_validation/result_rules.hpp"

namespace hive::hivectl {
namespace {

/// Exit status of a task that was waited for.
int status_of(const v1::Task& task) {
  return task.status().state() == v1::TASK_STATE_COMPLETED ? 0 : exit_not_completed;
}

/// Not every attempt is a failure: one that was given back, or whose worker was lost, is none.
std::string failures_text(const v1::TaskStatus& status, std::uint32_t allowed) {
  const bool is_limited = allowed != 0 && !status.parent().is_persistent();
  return std::to_string(status.failures()) + (!is_limited ? "" : " of " + std::to_string(allowed) + " allowed");
}

/// "gpu, api:acme=2".
std::string limits_text(const google::protobuf::RepeatedPtrField<v1::LimitUse>& limits) {
  std::string text;
  for (const v1::LimitUse& use : limits) {
    text += (text.empty() ? "" : ", ") + use.name() + (use.key().empty() ? "" : ":" + use.key()) +
            (use.units() > 1 ? "=" + std::to_string(use.units()) : "");
  }
  return text;
}

std::string kept_units_text(const v1::TaskStatus& status) {
  if (!status.has_kept_units()) return {};
  return limits_text(status.kept_units().limits()) + " since " + short_time(status.kept_units().since_unix_ms());
}

/// Either part may be missing: an array that has completed says only how many of its items have failed.
std::string describe_reason(const v1::TaskStatus& status) {
  const std::string name = name_of(status.reason());
  return name + (name.empty() || status.reason_text().empty() ? "" : ": ") + status.reason_text();
}

void print_task(const session& context, const v1::Task& task) {
  print_cache_warnings(task.status().cache_warnings());
  if (!context.out.is_table()) {
    context.out.print(task);
    return;
  }
  const v1::TaskSpec& spec = task.spec();
  const v1::TaskStatus& status = task.status();
  const bool has_run = status.started_unix_ms() > 0;
  context.out.print_fields({
      {"id", to_string(task_id{task.id()})},
      {"title", spec.title()},
      {"description", spec.description()},
      {"type", spec.type()},
      {"state", name_of(status.state())},
      {"stage", status.stage()},
      {"reason", describe_reason(status)},
      {"parked", parking_text(status)},
      {"lost work",
       status.has_lost_work() ? name_of(status.lost_work().reason()) + ": " + status.lost_work().message() : ""},
      {"exception", status.error().type()},
      {"attempt", status.attempt() > 0 ? std::to_string(status.attempt()) : ""},
      {"failures", status.attempt() > 0 && !task.has_items() ? failures_text(status, spec.retry().max_attempts()) : ""},
      {"worker", status.worker_id() > 0 ? to_string(worker_id{status.worker_id()}) : ""},
      {"plan", spec.plan_id() > 0 ? to_string(task_id{spec.plan_id()}) + ", step " + task.step_name() : ""},
      {"items", task.has_items() ? describe_items(task.items()) + "  (hivectl task list --array " +
                                       to_string(task_id{task.id()}) + ")"
                                 : ""},
      {"item", task.array_task_id() > 0 ? std::to_string(task.item_index()) + " of " +
                                              to_string(task_id{task.array_task_id()}) + ": " + task.item()
                                        : ""},
      {"item name", task.item_name()},
      {"parent", parent_text(status)},
      {"journal", journal_text(task)},
      {"published", published_text(task)},
      {"stream", stream_summary_text(task)},
      {"started by", origin_text(status.keyed())},
      {"successor",
       status.keyed().continued_by_task_id() > 0 ? to_string(task_id{status.keyed().continued_by_task_id()}) : ""},
      {"rerun of",
       status.journal().rerun_of_task_id() > 0 ? to_string(task_id{status.journal().rerun_of_task_id()}) : ""},
      {"priority", std::to_string(spec.priority())},
      {"requires", join(spec.required_capabilities())},
      {"resources", request_text(spec)},
      {"granted", grant_text(status)},
      {"used", usage_text(status)},
      {"prefers", labels_text(spec.prefer())},
      {"version", status.run().version()},
      {"queue", spec.queue()},
      {"limits", limits_text(spec.limits())},
      {"keeps", kept_units_text(status)},
      {"fair key", spec.fairness().key() +
                       (spec.fairness().weight() > 1 ? ", weight " + std::to_string(spec.fairness().weight()) : "")},
      {"unique", spec.unique().key()},
      {"kept if", retention_text(spec.retention())},
      {"labels", labels_text(spec.labels())},
      {"annotations", labels_text(status.annotations())},
      {"created", short_time(status.created_unix_ms())},
      {"by", status.created_by()},
      {"called by", calling_worker_text(status.parent().called_by())},
      {"updated", status.updated_unix_ms() > std::max(status.created_unix_ms(), status.finished_unix_ms())
                      ? short_time(status.updated_unix_ms())
                      : ""},
      {"started", has_run ? short_time(status.started_unix_ms()) : ""},
      {"finished", status.finished_unix_ms() > 0 ? short_time(status.finished_unix_ms()) : ""},
      {"ran", has_run ? run_time(status) : ""},
      {"due", status.due_unix_ms() > 0 ? short_time(status.due_unix_ms()) : ""},
      {"progress", status.progress_ppm() > 0
                       ? std::to_string(status.progress_ppm() / 10'000) + "%" +
                             (status.progress_message().empty() ? "" : "  ") + status.progress_message()
                       : status.progress_message()},
      {"payload", spec.payload().empty() ? "" : byte_count(spec.payload().size()) + " " + spec.content_type()},
      {"result", status.has_result() ? byte_count(task.result().payload().size()) + " " + task.result().content_type() +
                                           "  (hivectl task result " + to_string(task_id{task.id()}) + ")"
                                     : ""},
      {"logs", status.log_bytes() > 0
                   ? byte_count(status.log_bytes()) + (status.log_truncated() ? " (truncated)" : "") +
                         "  (hivectl task logs " + to_string(task_id{task.id()}) + ")"
                   : ""},
  });
}

table task_table(const google::protobuf::RepeatedPtrField<v1::Task>& tasks, bool shows_run_time) {
  table rows{{"ID", "STATE", "TYPE", "TITLE", "TRY", "PRIORITY", shows_run_time ? "RAN" : "AGE", "REASON"}, {}};
  for (const v1::Task& task : tasks) {
    std::string title = task.step_name().empty() ? task.spec().title() : task.step_name();
    if (task.array_task_id() > 0 && task.item_name().empty()) title += " " + one_line(task.item());
    if (task.step_name().empty() && !task.item_name().empty()) title += " " + one_line(task.item_name());
    rows.rows.push_back({to_string(task_id{task.id()}), name_of(task.status().state()), task.spec().type(), title,
                         std::to_string(task.status().attempt()), std::to_string(task.spec().priority()),
                         shows_run_time ? run_time(task.status()) : elapsed(task.status().created_unix_ms()),
                         name_of(task.status().reason())});
  }
  return rows;
}

int print_counts(session& context, client& connection, v1::ListTasksRequest request) {
  request.set_with_counts(true);
  request.set_limit(1);
  const auto page = connection.list_tasks(request);
  if (!page) return fail(context, page.failure());
  const v1::TaskCounts& counts = page->counts();
  if (!context.out.is_table()) return print_data(context, counts);
  table rows{{"STATE", "TASKS"}, {}};
  for (int state = 1; state < counts.by_state_size(); ++state) {
    if (counts.by_state(state) > 0)
      rows.rows.push_back({name_of(static_cast<v1::TaskState>(state)), std::to_string(counts.by_state(state))});
  }
  rows.rows.push_back({"all", (counts.is_at_least() ? "at least " : "") + std::to_string(counts.total())});
  context.out.print(rows);
  return 0;
}

const char* replay_note(const v1::TaskSpec& spec) {
  if (spec.unique().key().empty()) return "  (already created with this idempotency key)";
  return spec.idempotency_key().empty() ? "  (already created with this unique key)"
                                        : "  (already created with this idempotency key or unique key)";
}

}  // namespace

result<void> add_pairs(const std::vector<std::string>& texts, const std::string& option,
                       google::protobuf::RepeatedPtrField<v1::Label>& to) {
  for (const std::string& text : texts) {
    const auto pair = parse_label(text, option);
    if (!pair) return pair.failure();
    *to.Add() = *pair;
  }
  return {};
}

result<v1::ListTasksRequest> make_list_request(const list_tasks_options& options) {
  auto filter = make_filter(options.filter);
  if (!filter) return filter;
  v1::ListTasksRequest request = *std::move(filter);
  if (!options.array.empty()) {
    const auto id = read_task_id(options.array, "--array");
    if (!id) return id.failure();
    request.set_array_id(id->value);
  }
  if (!options.parent.empty()) {
    const auto id = read_task_id(options.parent, "--parent");
    if (!id) return id.failure();
    request.set_parent_task_id(id->value);
  }
  request.set_waits_for_approval(options.needs_approval);
  request.set_label_contains(options.label_contains);
  request.set_error_group(options.error_group);
  request.set_with_retried(options.with_retried);
  request.set_unique_key(options.unique_key);
  request.set_idempotency_key(options.idempotency_key);
  request.set_slowest_first(options.is_slowest_first);
  request.set_with_payload(options.with_payload);
  request.set_with_result(options.with_result);
  request.set_newest_first(options.is_newest_first);
  return request;
}

int create_task(session& context, const create_task_options& options) {
  auto spec = make_spec(options);
  if (!spec) return fail(context, spec.failure());
  const auto connection = context.connection();
  if (!connection) return context.failed_status;
  const auto created = connection->create_task(*spec);
  if (!created) return fail(context, created.failure());
  if (const auto slip = core::find_memory_without_unit(*spec)) std::cerr << "warning: " << slip->message << "\n";
  if (!created->warning.empty()) std::cerr << "warning: " << created->warning << "\n";
  if (!options.is_waiting && !options.is_watching) {
    v1::TaskResultItem item;
    item.set_task_id(created->id.value);
    item.set_state(created->state);
    item.set_is_replay(created->is_replay);
    return print_outcome(context, item,
                         to_string(created->id) + "  " + context.out.colored_state(name_of(created->state)) +
                             (created->is_replay ? replay_note(*spec) : ""));
  }
  const auto task = watch_task(*connection, created->id, 0, options.is_watching);
  if (!task) return fail(context, task.failure());
  print_task(context, *task);
  if (task->has_items()) report_first_failure(*connection, created->id);
  return status_of(*task);
}

int get_task(session& context, const std::string& text) {
  const auto id = read_task_id(text);
  if (!id) return fail(context, id.failure());
  const auto connection = context.connection();
  if (!connection) return context.failed_status;
  const auto task = connection->get_task(*id);
  if (!task) return fail(context, task.failure());
  print_task(context, *task);
  return 0;
}

int list_tasks(session& context, const list_tasks_options& options) {
  auto request = make_list_request(options);
  if (!request) return fail(context, request.failure());
  const auto connection = context.connection();
  if (!connection) return context.failed_status;
  if (!options.worker.empty()) {
    const auto worker = find_worker_id(*connection, options.worker);
    if (!worker) return fail(context, worker.failure());
    request->set_worker_id(worker->value);
  }
  if (options.is_counting) return print_counts(context, *connection, std::move(*request));
  constexpr std::uint32_t page_max = 1000;
  if (options.is_slowest_first && options.limit > page_max)
    return fail_usage("--slowest lists at most 1000 tasks: lower --limit", {});
  v1::ListTasksResponse all;
  while (static_cast<std::uint32_t>(all.tasks_size()) < options.limit) {
    request->set_limit(std::min(page_max, options.limit - static_cast<std::uint32_t>(all.tasks_size())));
    const auto page = connection->list_tasks(*request);
    if (!page) return fail(context, page.failure());
    all.mutable_tasks()->MergeFrom(page->tasks());
    all.set_next_page_token(page->next_page_token());
    if (page->next_page_token().empty()) break;
    request->set_page_token(page->next_page_token());
  }
  if (!context.out.is_table()) return print_data(context, all);
  context.out.print(options.filter.is_parked ? parked_table(all.tasks())
                                             : task_table(all.tasks(), options.is_slowest_first));
  if (!all.next_page_token().empty())
    std::cerr << "more tasks exist: raise --limit (now " << options.limit << "), or see the latest with --newest\n";
  return 0;
}

int print_result(session& context, const task_result_options& options) {
  const auto id = read_task_id(options.id);
  if (!id) return fail(context, id.failure());
  const auto connection = context.connection();
  if (!connection) return context.failed_status;
  const auto task = connection->get_task(*id, {false, true});
  if (!task) return fail(context, task.failure());
  if (task->has_items()) {
    return fail({errc::failed_precondition, options.id + " is an array: each of its items has its own result", {}},
                "hivectl task list --array " + options.id);
  }
  if (!task->status().has_result()) {
    return fail(
        context,
        {errc::failed_precondition, options.id + " is " + name_of(task->status().state()) + " and has no result", {}});
  }
  print_cache_warnings(task->status().cache_warnings());
  const v1::TaskResult& found = task->result();
  std::string bytes =
      options.is_stdout_only ? executor::make_input({}, found.payload(), found.content_type()).bytes : found.payload();
  const bool is_terminal = ::isatty(STDOUT_FILENO) == 1;
  if (is_terminal && !options.is_raw) bytes = harmless(bytes);
  std::cout.write(bytes.data(), static_cast<std::streamsize>(bytes.size()));
  if (is_terminal && !bytes.empty() && bytes.back() != '\n') std::cout << '\n';
  std::cout << std::flush;
  return 0;
}

int wait_tasks(session& context, const wait_tasks_options& options) {
  auto limit_ms = parse_duration_option(options.limit, "--for");
  if (!limit_ms) return fail(context, limit_ms.failure());
  if (!options.limit.empty() && *limit_ms == 0) limit_ms = 1;  // 0 would be no limit
  const auto ids = read_task_ids(options.ids);
  if (!ids) return fail(context, ids.failure());
  const auto connection = context.connection();
  if (!connection) return context.failed_status;
  // Not only after the ones before it have ended.
  const auto known = connection->get_tasks(*ids, {false, false});
  if (!known) return fail(context, known.failure());
  for (const auto& task : *known) {
    if (!task) return fail(context, task.failure());
  }
  int status = 0;
  for (const task_id id : *ids) {
    if (options.asked_name) {
      status = wait_until_asked(context, *connection, id, *options.asked_name, *limit_ms);
      if (status != 0) return status;
      continue;
    }
    const auto task = watch_task(*connection, id, *limit_ms, options.is_watching);
    if (!task && task.failure().field == "--for")
      return fail(task.failure(),
                  "wait longer with --for, or see what it waits for: hivectl task explain " + to_string(id));
    if (!task) return fail(context, task.failure());
    print_task(context, *task);
    status = std::max(status, status_of(*task));
  }
  return status;
}

int explain_task(session& context, const std::string& text) {
  const auto id = read_task_id(text);
  if (!id) return fail(context, id.failure());
  const auto connection = context.connection();
  if (!connection) return context.failed_status;
  const auto why = connection->explain_task(*id);
  if (!why) return fail(context, why.failure());
  if (!context.out.is_table()) return print_data(context, *why);
  print_explanation(context, *id, *why);
  return 0;
}

void print_explanation(const session& context, task_id id, const v1::ExplainTaskResponse& why) {
  context.out.print_line(to_string(id) + " is " + context.out.colored_state(name_of(why.state())) + ": " +
                         one_line(why.summary()));
  for (const std::string& detail : why.details()) context.out.print_line("  - " + one_line(detail));
  if (why.due_unix_ms() > 0) context.out.print_line("  - until " + short_time(why.due_unix_ms()));
  for (const v1::ExplainedExpression& one : why.expressions()) {
    context.out.print_line("  " + one.field() + ": " + one_line(one.expression()));
    for (const auto& name : one.names()) {
      context.out.print_line("      " + one_line(name.name()) + " = " +
                             (name.value().empty() ? "(none)" : one_line(name.value())));
    }
    context.out.print_line("      -> " + one_line(one.failure().empty() ? one.value() : "no value: " + one.failure()));
  }
}

}  // namespace hive::hivectl
