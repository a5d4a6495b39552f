#include <algorithm>
#include <optional>

#include "apps/hivectl/arguments/list_options.hpp"
#include "apps/hivectl/output/resource_text.hpp"
#include "apps/hivectl/output/scope_text.hpp"
#include "apps/hivectl/output/worker_text.hpp"
#include "base/duration.hpp"
#include "base/text.hpp"

namespace hive::hivectl {
namespace {

std::string version_text(const v1::Worker& worker) {
  return worker.spec().version() + (worker.is_version_draining() ? " (draining)" : "");
}

std::vector<std::string> worker_row(const v1::Worker& worker) {
  return {to_string(worker_id{worker.id()}),
          worker.spec().name(),
          name_of(worker.state()),
          std::to_string(worker.slots_used()) + "/" + std::to_string(worker.spec().slots()),
          worker.spec().role(),
          join(worker.spec().capabilities(), ","),
          elapsed(worker.last_heartbeat_unix_ms())};
}

int list_workers(session& context, client& connection, bool is_active_only, std::uint32_t limit) {
  constexpr std::uint32_t page_max = 1000;
  v1::ListWorkersRequest request;
  request.set_active_only(is_active_only);
  v1::ListWorkersResponse all;
  while (static_cast<std::uint32_t>(all.workers_size()) < limit) {
    request.set_limit(std::min(page_max, limit - static_cast<std::uint32_t>(all.workers_size())));
    const auto page = connection.list_workers(request);
    if (!page) return fail(context, page.failure());
    all.mutable_workers()->MergeFrom(page->workers());
    all.set_next_after_id(page->next_after_id());
    if (page->next_after_id() == 0) break;
    request.set_after_id(page->next_after_id());
  }
  if (!context.out.is_table()) return print_data(context, all);
  table rows{{"ID", "NAME", "STATE", "SLOTS", "ROLE", "CAPABILITIES", "HEARTBEAT"}, {}};
  const bool has_versions =
      std::ranges::any_of(all.workers(), [](const v1::Worker& worker) { return !worker.spec().version().empty(); });
  if (has_versions) rows.headers.emplace_back("VERSION");
  const bool has_trouble =
      std::ranges::any_of(all.workers(), [](const auto& one) { return !trouble_text(one).empty(); });
  if (has_trouble) rows.headers.emplace_back("TROUBLE");
  rows.headers.emplace_back("SCOPE");
  for (const v1::Worker& worker : all.workers()) {
    rows.rows.push_back(worker_row(worker));
    if (has_versions) rows.rows.back().push_back(version_text(worker));
    if (has_trouble) rows.rows.back().push_back(trouble_text(worker));
    rows.rows.back().push_back(scope_text(worker));
  }
  drop_last_column_if_empty(rows);
  context.out.print(rows);
  return 0;
}

int get_worker(session& context, client& connection, const std::string& text) {
  const auto worker = find_worker(connection, text);
  if (!worker) return fail(context, worker.failure());
  if (!context.out.is_table()) return print_data(context, *worker);
  const std::uint64_t reserved = std::max(worker->isolated_task_id(), worker->reserved_task_id());
  std::vector<std::string> hung;
  for (const v1::TaskAttempt& one : worker->hung()) hung.push_back(to_string(task_id{one.task_id()}));
  for (const v1::HungHandler& one : worker->hung_handlers()) {
    const std::string what = one.step().empty() ? "no slot" : "step " + one.step();
    if (!one.keeps_slot()) hung.push_back(to_string(task_id{one.task_id()}) + " (" + what + ")");
  }
  std::vector<std::pair<std::string, std::string>> fields(
      {{"id", to_string(worker_id{worker->id()})},
       {"name", worker->spec().name()},
       {"state", name_of(worker->state())},
       {"trouble", trouble_text(*worker)},
       {"role", worker->spec().role()},
       {"version", version_text(*worker)},
       {"slots", std::to_string(worker->slots_used()) + " of " + std::to_string(worker->spec().slots()) + " used" +
                     (worker->tasks_ahead() > 0 ? ", " + std::to_string(worker->tasks_ahead()) + " tasks prefetched"
                                                : std::string{})},
       {"capabilities", join(worker->spec().capabilities(), ",")},
       {"types", worker->spec().task_types().empty() ? "any" : join(worker->spec().task_types(), ",")},
       {"scope", scope_text(*worker)},
       {"owner", worker->owner()},
       {"labels", labels_text(worker->spec().labels())},
       {"retires", worker->retires_unix_ms() > 0 ? short_time(worker->retires_unix_ms()) : ""},
       {"metadata", worker->spec().metadata()},
       {"grace", worker->spec().grace_ms() > 0 ? format_duration_ms(worker->spec().grace_ms()) : ""},
       {"hung", join(hung, ", ")},
       {"reserved for", reserved > 0 ? to_string(task_id{reserved}) : ""},
       {"connected", worker->is_connected() ? "yes" : "no"},
       {"registered", short_time(worker->registered_unix_ms())},
       {"heartbeat", elapsed(worker->last_heartbeat_unix_ms()) + " ago"},
       {"clock", skew_text(worker->clock_skew_ms(), "the node's")},
       {"ended", worker->ended_unix_ms() > 0 ? short_time(worker->ended_unix_ms()) : ""}});
  constexpr std::size_t pool_bar_width = 10;
  auto next = std::ranges::find_if(fields, [](const auto& field) { return field.first == "slots"; });
  for (const v1::ResourceLoad& load : worker->resource_loads())
    next = fields.emplace(next + 1, load.name(), load_text(load, pool_bar_width));
  context.out.print_fields(fields);
  return 0;
}

struct new_worker {
  std::string name;
  std::string role;
  std::string metadata;
  std::vector<std::string> capabilities;
};

int print_state(session& context, const std::string& name, v1::WorkerState state) {
  return print_outcome(context, {{"name", name}, {"state", name_of(state)}},
                       name + "  " + context.out.colored_state(name_of(state)));
}

int register_worker(session& context, client& connection, const new_worker& told) {
  v1::WorkerSpec spec;
  spec.set_name(told.name);
  spec.set_role(told.role);
  spec.set_metadata(told.metadata);
  for (const auto& one : told.capabilities) spec.add_capabilities(one);
  const auto made = connection.register_worker(std::move(spec));
  if (!made) return fail(context, made.failure());
  return print_outcome(context, made->worker(), to_string(worker_id{made->worker().id()}) + "  " + told.name);
}

int beat_for_worker(session& context, client& connection, const std::string& name, bool is_draining) {
  const auto state = connection.heartbeat(name, is_draining ? v1::WORKER_STATE_DRAINING : v1::WORKER_STATE_ACTIVE);
  if (!state) return fail(context, state.failure());
  return print_state(context, name, *state);
}

struct drain_options {
  std::string worker;
  std::optional<std::string> version;
  bool is_undone = false;
  std::string revision;
};

int drain_worker(session& context, client& connection, const drain_options& options) {
  const auto worker = find_worker(connection, options.worker);
  if (!worker) return fail(context, worker.failure());
  const worker_id id{worker->id()};
  const auto state = connection.drain_worker(id, options.is_undone, options.revision);
  if (!state) return fail(context, state.failure());
  return print_outcome(context, {{"id", to_string(id)}, {"state", name_of(*state)}},
                       to_string(id) + "  " + context.out.colored_state(name_of(*state)));
}

std::string version_state(const v1::WorkerVersion& version) { return version.is_draining() ? "draining" : "active"; }

int drain_version(session& context, client& connection, const drain_options& options) {
  const auto version = connection.drain_version(*options.version, options.is_undone);
  if (!version) return fail(context, version.failure());
  return print_outcome(context, *version,
                       version->version() + "  " + context.out.colored_state(version_state(*version)) + "  " +
                           plural(version->workers(), "worker") + ", " + plural(version->runs(), "unfinished run") +
                           ", " + plural(version->held_tasks(), "other task"));
}

int drain_worker_or_version(session& context, const drain_options& options) {
  if (options.worker.empty() && !options.version) return fail_usage("a worker or --version is required", {});
  const auto connection = context.connection();
  if (!connection) return context.failed_status;
  return options.version ? drain_version(context, *connection, options) : drain_worker(context, *connection, options);
}

int list_versions(session& context, client& connection) {
  const auto all = connection.list_worker_versions();
  if (!all) return fail(context, all.failure());
  if (!context.out.is_table()) return print_data(context, *all);
  table rows{{"VERSION", "STATE", "WORKERS", "RUNS", "OTHER TASKS"}, {}};
  for (const v1::WorkerVersion& one : all->versions()) {
    rows.rows.push_back({one.version(), version_state(one), std::to_string(one.workers()), std::to_string(one.runs()),
                         std::to_string(one.held_tasks())});
  }
  context.out.print(rows);
  return 0;
}

/// For workers that are neither hive-worker nor made with an SDK: they drive their tasks by `PATCH /tasks/ID`.
void add_commands_by_hand(CLI::App& workers, session& context) {
  auto* enter = workers.add_subcommand(
      "register", "Register a worker manually. It gets no tasks, and must send heartbeats to stay active.");
  auto told = std::make_shared<new_worker>();
  enter->add_option("name", told->name, "Worker name; reusing a name updates that worker")->required();
  enter->add_option("--role", told->role, "Free-form description of the worker's role");
  enter->add_option("--metadata", told->metadata, "JSON to show with the worker");
  enter->add_option("--capability", told->capabilities, "Capability of the worker; repeatable")
      ->allow_extra_args(false);
  on_chosen(*enter, context, register_worker, told);

  auto* beat = workers.add_subcommand("heartbeat", "Send a heartbeat for a manually registered worker.");
  auto name = std::make_shared<std::string>();
  auto is_draining = std::make_shared<bool>(false);
  beat->add_option("name", *name, "Worker name")->required();
  beat->add_flag("--draining", *is_draining, "Mark the worker as draining; omit to make it active again");
  on_chosen(*beat, context, beat_for_worker, name, is_draining);
}

}  // namespace

void add_worker_commands(CLI::App& app, session& context) {
  auto* workers = app.add_subcommand("worker", "List, drain and register workers.");
  workers->require_subcommand(1);
  add_commands_by_hand(*workers, context);

  auto* list = workers->add_subcommand("list", "List workers.");
  auto is_active_only = std::make_shared<bool>(false);
  auto limit = std::make_shared<std::uint32_t>(100);
  list->add_flag("--active", *is_active_only, "Omit workers that are lost or gone");
  list->add_option("--limit", *limit, "Maximum number of workers to list (default 100)")
      ->check(CLI::Range(1, 1'000'000));
  on_chosen(*list, context, list_workers, is_active_only, limit);

  auto* get = workers->add_subcommand("get", "Show one worker.");
  auto shown = std::make_shared<std::string>();
  get->add_option("worker", *shown, "Worker id or name")->required();
  on_chosen(*get, context, get_worker, shown);

  auto* versions =
      workers->add_subcommand("versions", "List worker versions, with the unfinished runs pinned to each.");
  on_chosen(*versions, context, list_versions);

  auto* drain =
      workers->add_subcommand("drain", "Drain a worker or a version: it finishes its tasks and gets no new ones.");
  auto drained = std::make_shared<drain_options>();
  auto* one = drain->add_option("worker", drained->worker, "Worker id or name");
  drain->add_flag("--undo", drained->is_undone, "Stop draining, so that it gets tasks again");
  add_revision_option(*drain, drained->revision);
  drain->add_option("--version", drained->version, "Give the workers of this version only the runs pinned to it")
      ->excludes(one)
      ->excludes("--if-revision");
  on_chosen(*drain, context, drain_worker_or_version, drained);
}

}  // namespace hive::hivectl
