#include "apps/hivectl/scale/scale_command.hpp"

#include <cstdlib>
#include <iostream>
#include <memory>
#include <thread>

#include "apps/hivectl/scale/scaler.hpp"
#include "client/worker.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::hivectl {
namespace {

/// Leaves room in a worker's name for the scaler's suffix.
constexpr std::uint64_t name_prefix_bytes_max = 100;

struct kind_options {
  std::vector<std::string> queues;
  std::vector<std::string> types;
  std::vector<std::string> capabilities;
  std::vector<std::string> labels;
  std::vector<std::string> resources;
  std::uint32_t slots = 1;
  std::uint32_t grants_max = worker_options{}.grants_max;
  std::string version;
  std::string lifetime;
  std::string due_within = "30s";
};

struct scale_options {
  kind_options kind;
  scale_settings settings;
  std::string interval = "1s";
  std::string start_timeout = "10m";
  std::string pause = "1m";
  bool is_until_idle = false;
};

void add_kind_options(CLI::App& to, kind_options& kind) {
  const auto add_list = [&to](const char* name, std::vector<std::string>& values, const char* help) {
    to.add_option(name, values, help)->allow_extra_args(false);
  };
  add_list("--queue", kind.queues, "Queue that the workers serve; repeatable (default: all)");
  add_list("--type", kind.types, "Task type that the workers run; repeatable (default: process)");
  add_list("--capability", kind.capabilities, "Capability of the workers; repeatable");
  add_list("--label", kind.labels, "Label of the workers, as KEY=VALUE; repeatable");
  add_list(
      "--resource", kind.resources,
      "Pool of each worker, as NAME=AMOUNT or NAME=[ITEMS]; repeatable (default: tasks with a request do not count)");
  to.add_option("--slots", kind.slots, "Slots of each worker")->check(CLI::Range(1, 4096))->capture_default_str();
  to.add_option("--grants-max", kind.grants_max, "Tasks with a request that each worker runs besides its slots")
      ->check(CLI::Range(0, 4096))
      ->capture_default_str();
  to.add_option("--version", kind.version, "Version of the workers' code (default: pinned runs do not count)");
  to.add_option("--lifetime", kind.lifetime, "Lifetime of each worker; tasks with a longer run timeout do not count");
  to.add_option("--due-within", kind.due_within, "Also count tasks that are due this soon")->capture_default_str();
}

result<v1::GetDemandRequest> read_kind(const kind_options& kind) {
  v1::GetDemandRequest request;
  request.mutable_queues()->Assign(kind.queues.begin(), kind.queues.end());
  request.mutable_task_types()->Assign(kind.types.begin(), kind.types.end());
  if (kind.types.empty()) request.add_task_types("process");
  request.mutable_capabilities()->Assign(kind.capabilities.begin(), kind.capabilities.end());
  for (const std::string& text : kind.labels) {
    const auto label = parse_label(text, "--label");
    if (!label) return label.failure();
    *request.add_labels() = *label;
  }
  for (const std::string& text : kind.resources) {
    const auto pool = parse_label(text, "--resource");
    if (!pool) return pool.failure();
    *request.add_resources() = *pool;
  }
  request.set_slots(kind.slots);
  request.set_version(kind.version);
  request.set_grants_max(kind.grants_max);
  const auto lifetime_ms = parse_duration_option(kind.lifetime, "--lifetime");
  if (!lifetime_ms) return lifetime_ms.failure();
  request.set_lifetime_ms(*lifetime_ms);
  const auto within_ms = parse_duration_option(kind.due_within, "--due-within");
  if (!within_ms) return within_ms.failure();
  request.set_due_within_ms(*within_ms);
  return request;
}

int show_demand(session& context, const kind_options& kind) {
  auto request = read_kind(kind);
  if (!request) return fail(context, request.failure());
  request->set_with_unmatched(true);
  const auto connection = context.connection();
  if (!connection) return context.failed_status;
  const auto demand = connection->get_demand(*request);
  if (!demand) return fail(context, demand.failure());
  if (!context.out.is_table()) return print_data(context, *demand);
  std::vector<std::pair<std::string, std::string>> fields{
      {"tasks", std::to_string(demand->startable()) + " startable, " + std::to_string(demand->held()) + " held, " +
                    std::to_string(demand->due_soon()) + " due soon"},
      {"workers",
       std::to_string(demand->workers()) + " needed, " + std::to_string(demand->workers_registered()) + " registered"}};
  if (demand->waits_ending_soon() != 0)
    fields.emplace_back("waits", std::to_string(demand->waits_ending_soon()) + " ending soon");
  for (const v1::UnmatchedTasks& group : demand->unmatched()) {
    fields.emplace_back("no worker", "for " + describe_unmatched(group));
  }
  context.out.print_fields(fields);
  return 0;
}

int run_scaler(session& context, scale_options options) {
  const auto kind = read_kind(options.kind);
  if (!kind) return fail(context, kind.failure());
  if (const auto named = core::check_name(options.settings.name, name_prefix_bytes_max, "--name"); !named)
    return fail(context, named.failure());
  const auto interval_ms = parse_time_option(options.interval, "--interval");
  const auto start_ms = parse_time_option(options.start_timeout, "--start-timeout");
  const auto pause_ms = parse_time_option(options.pause, "--pause");
  for (const auto* duration : {&interval_ms, &start_ms, &pause_ms}) {
    if (!*duration) return fail(context, duration->failure());
  }
  options.settings.kind = *kind;
  options.settings.start_timeout = milliseconds{*start_ms};
  options.settings.pause = milliseconds{*pause_ms};
  // For the workers, and before the connection starts threads.
  if (!context.endpoint.empty()) ::setenv("HIVE_ENDPOINT", context.endpoint.c_str(), 1);
  const auto connection = context.connection();
  if (!connection) return context.failed_status;
  scaler pool{*connection, std::move(options.settings), [](const std::string& line) {
                std::cout << short_time(wall_clock_ms()) << "  " << line << "\n" << std::flush;
              }};
  for (bool has_worked = false;; std::this_thread::sleep_for(milliseconds{*interval_ms})) {
    const auto is_idle = pool.step();
    if (!is_idle && !has_worked) return fail(context, is_idle.failure());
    has_worked = true;
    if (!is_idle) std::cerr << "warning: " << to_string(is_idle.failure()) << "; retrying\n";
    if (is_idle && *is_idle && options.is_until_idle) return 0;
  }
}

}  // namespace

void add_scale_commands(CLI::App& app, session& context) {
  auto* demand = app.add_subcommand("demand", "Count the tasks for a kind of worker, and the workers that they need.");
  auto kind = std::make_shared<kind_options>();
  add_kind_options(*demand, *kind);
  on_chosen(*demand, context, show_demand, kind);

  auto* scale = app.add_subcommand("scale", "Start workers with a command while there are tasks for them.");
  auto options = std::make_shared<scale_options>();
  scale_settings& settings = options->settings;
  settings.name = "scaled";
  scale->add_option("command", settings.command, "After --: the command that starts one worker")->required();
  scale->add_option("--max", settings.workers_max, "Maximum number of workers, including those that are starting")
      ->required()
      ->check(CLI::Range(1, 10'000));
  add_kind_options(*scale, options->kind);
  scale->add_option("--name", settings.name, "Prefix of the workers' names; give each scaler its own")
      ->capture_default_str();
  scale->add_option("--interval", options->interval, "Time between two checks of the demand")->capture_default_str();
  scale->add_option("--start-timeout", options->start_timeout, "Time that a worker gets to register")
      ->capture_default_str();
  scale->add_option("--failures-max", settings.failures_max, "Pause after this many failed starts in a row")
      ->check(CLI::Range(1, 1'000))
      ->capture_default_str();
  scale
      ->add_option("--pause", options->pause,
                   "Length of the first pause; each further failure doubles it, up to 32 times")
      ->capture_default_str();
  scale->add_flag("--until-idle", options->is_until_idle,
                  "Exit once its workers have left, no task waits, and no plan's wait ends within --due-within");
  scale->footer(
      "The command must start one worker, and pass HIVE_WORKER_NAME on to it. scale never stops a worker, so give "
      "them\n--idle-exit.");
  on_chosen(*scale, context, run_scaler, options);
}

}  // namespace hive::hivectl
