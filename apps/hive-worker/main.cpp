#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <iostream>
#include <thread>

#include <spdlog/logger.h>
#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "apps/command_line/command_line.hpp"
#include "apps/executor/process_runner.hpp"
#include "apps/executor/resources/confinement.hpp"
#include "apps/executor/resources/detection.hpp"
#include "apps/executor/resources/gpu_assignment.hpp"
#include "apps/executor/resources/lingering_processes.hpp"
#include "apps/executor/resources/memory_groups.hpp"
#include "apps/executor/secrets.hpp"
#include "apps/executor/withheld_variables.hpp"
#include "apps/executor/workplace.hpp"
#include "apps/hive-worker/background_processes.hpp"
#include "apps/hive-worker/failed_folders.hpp"
#include "apps/hive-worker/fingerprint_task.hpp"
#include "apps/hive-worker/input_checks.hpp"
#include "apps/hive-worker/memory_limit.hpp"
#include "apps/hive-worker/output_log.hpp"
#include "apps/hive-worker/step_warning.hpp"
#include "apps/hive-worker/task_files.hpp"
#include "apps/hive-worker/undeclared_files.hpp"
#include "apps/hive-worker/worker_name.hpp"
#include "base/duration.hpp"
#include "base/external_inputs.hpp"
#include "base/file_limit.hpp"
#include "base/resources.hpp"
#include "base/trace_context.hpp"
#include "base/worker_features.hpp"
#include "client/client.hpp"
#include "client/markers/marker_values.hpp"
#include "client/worker.hpp"
#include "config/client_settings.hpp"
#include "config/logging.hpp"
#include "wire/gate/streams/tls_context.hpp"

namespace {

using namespace hive;

constexpr int exit_usage = 2;
constexpr std::uint32_t slots_max = 4096;
constexpr std::uint32_t guardians_max = 4;  // more add nothing: the system starts no more processes at a time

struct worker_arguments {
  std::string name;
  std::string role;
  std::string endpoint;
  std::vector<std::string> capabilities;
  std::vector<std::string> labels;
  std::vector<std::string> queues;
  std::uint32_t slots = 0;  // 0: one for each core that the worker may use
  std::uint32_t prefetch_max = hive::worker_options{}.prefetch_max;
  std::string drain_timeout = "30s";
  std::string kill_grace = "5s";
  std::string grace = "0s";
  std::string metadata;
  std::string secrets_folder;
  std::vector<std::string> resources;
  std::string idle_exit = "0s";
  std::string lifetime = "0s";
  std::string keep_failed = "0s";
  std::string detect_root = "/";
  std::string cgroup = "auto";
  std::uint32_t grants_max = hive::worker_options{}.grants_max;
  executor::gpu_options gpus;
  bool is_detecting = false;
};

/// How this worker runs processes.
struct run_settings {
  milliseconds kill_grace;
  std::string secrets_folder;
  file_client files;
  executor::memory_groups* memory_groups;  // null: memory requests are not enforced
  executor::lingering_processes* lingering;
  client* node;
  apps::failed_folders* failed_folders;
  executor::gpu_assignment gpus;
};

bool is_guarded_step(const task_context& task) {
  return std::ranges::count(task.spec().worker_features(), worker_feature::guarded_steps) != 0;
}

/// Empty if the lines of an array have the outputs of all its completed items.
std::string describe_missing_outputs(const std::string& step, std::string_view lines) {
  std::string first;
  std::size_t missing = 0;
  for (std::size_t index = 0; !lines.empty(); ++index) {
    const std::string_view line = lines.substr(0, lines.find('\n'));
    lines.remove_prefix(std::min(line.size() + 1, lines.size()));
    std::string why = output_error_of_item(line, index);
    if (!why.empty() && missing++ == 0) first = std::move(why);
  }
  if (missing == 0) return {};
  return "the input '" + step + "' has a null output for " + std::to_string(missing) +
         " of its completed items: " + first;
}

/// The process may need only the order of steps, so an incomplete input does not keep it from starting.
void check_input(task_context& task, executor::step_input& input) {
  const std::string missing = input.is_array ? describe_missing_outputs(input.step_name, input.bytes) : "";
  if (!missing.empty()) task.log(v1::TaskLogChunk::STREAM_STDERR, "[hive: " + missing + "]\n");
  if (!is_guarded_step(task)) return;
  input.why_withheld = missing;
  if (input.is_truncated) {
    input.why_withheld = "the output of step '" + input.step_name +
                         "' was truncated; pass the data as a file, or raise that step's output_bytes_max";
  }
}

/// Results of the steps that this one needs.
result<std::vector<executor::step_input>> collect_inputs(task_context& task, bool has_item_files) {
  std::vector<executor::step_input> inputs;
  const auto read = task.read_inputs([&](const v1::StepInput& input) {
    const v1::TaskResult& left = input.result();
    if (input.is_array()) {
      inputs.push_back({input.step_name(), left.payload(), /*is_truncated=*/false, /*is_array=*/true, has_item_files});
    } else {
      inputs.push_back(executor::make_input(input.step_name(), left.payload(), left.content_type()));
    }
  });
  if (!read)
    return error{errc::unavailable, "the results of earlier steps cannot be read: " + read.failure().message, {}};
  for (executor::step_input& input : inputs) check_input(task, input);
  return inputs;
}

/// A cause in this worker or its system is no failure of the task, which others may be able to run; a wrong payload is.
task_outcome start_failure(const error& failure) {
  if (failure.code == errc::unavailable) return task_returned{failure.message, true};
  // The task may have ended the guardian itself: it is given back only so many times.
  if (failure.code == errc::internal) return task_returned{failure.message};
  return task_failure{failure.message, false, {}, {}};
}

/// An item as a process reads it: a text without its quotes, anything else as JSON.
std::string text_of(const std::string& item) {
  if (!item.starts_with('"')) return item;
  const auto text = nlohmann::json::parse(item, nullptr, false);
  return text.is_string() ? text.get<std::string>() : item;
}

executor::run_identity identity_of(const task_context& task) {
  executor::run_identity identity{to_string(task.id()), std::to_string(task.attempt().value), task.step_name(), 0};
  identity.item = task.item_text().empty() ? text_of(task.item()) : task.item_text();
  identity.item_index = task.item_index();
  identity.item_count = task.item_count();
  identity.schedule = task.spec().made_for().schedule();
  identity.fire_time = task.spec().made_for().fire_time();
  identity.withheld_variables.assign(task.withheld_variables().begin(), task.withheld_variables().end());
  if (auto trace = parse_trace_parent(task.spec().trace_parent())) {
    trace->span_id =
        span_id_of(trace->trace_id, task.id().value, static_cast<std::uint32_t>(task.attempt().value), span_part::run);
    identity.trace_parent = to_trace_parent(*trace);
    identity.trace_state = task.spec().trace_state();
  }
  if (const auto deadline = task.deadline()) {
    // By the clock of this machine, as the process will read it.
    const auto left = *deadline - std::chrono::steady_clock::now();
    const auto at = std::chrono::system_clock::now().time_since_epoch() + left;
    identity.deadline_unix_ms = std::chrono::duration_cast<milliseconds>(at).count();
  }
  return identity;
}

/// Empty unless the output shows that the process has used a withheld variable.
std::string describe_used_variable(const executor::run_identity& identity, const executor::process_outcome& outcome) {
  std::string name = executor::find_printed_variable(outcome.stdout_text, identity.withheld_variables);
  if (name.empty()) name = executor::find_printed_variable(outcome.stderr_text, identity.withheld_variables);
  if (name.empty()) return {};
  return "the step used " + name + ", which is withheld because its cache key does not cover it; name the variable " +
         "in the command, or turn the step's cache off";
}

task_outcome run_payload(task_context& task, executor::workplace& place, const run_settings& settings,
                         executor::process_payload* payload) {
  const executor::run_identity identity = identity_of(task);
  if (identity.item.find('\0') != std::string::npos)
    return task_failure{"the item contains a NUL byte, so it cannot be passed in HIVE_ITEM", false, {}, {}};
  const auto secrets = executor::resolve_secrets(payload->secrets, settings.secrets_folder);
  if (!secrets) return task_failure{secrets.failure().message, false, {}, {}};
  payload->env.insert(payload->env.end(), secrets->begin(), secrets->end());
  const auto inputs = collect_inputs(task, payload->has_item_files);
  if (task.is_canceled()) return task_canceled{};
  if (!inputs) return start_failure(inputs.failure());

  executor::run_options options;
  options.cancel = task.cancel_token();
  options.kill_grace = settings.kill_grace;
  const executor::confinement share = executor::confinement_of(task.resources(), task.spec(), settings.gpus);
  payload->env.insert(payload->env.begin(), share.variables.begin(), share.variables.end());
  const auto group = apps::limit_memory(task, settings.memory_groups, share.memory_bytes);
  options.share = {!task.resources().shares().empty(), share.cores, group ? group->join_file() : ""};
  options.awaits_background = apps::awaits_background(task);
  // Any process may yet write an output, even one that has none open now.
  options.awaits_daemons = !task.spec().outputs().empty();
  apps::output_log log{task, *secrets};
  options.on_output = [&log](executor::output_stream stream, std::string_view bytes) { log.write(stream, bytes); };
  options.on_wait = [&](const std::string& process) { apps::report_wait(task, process); };
  auto outcome = executor::run_process(place, *payload, identity, *inputs, options);
  log.finish();
  if (!outcome) return start_failure(outcome.failure());
  const std::uint64_t group_peak_bytes = group ? group->peak_bytes() : 0;
  task.set_usage(group_peak_bytes != 0 ? group_peak_bytes : outcome->peak_memory_bytes, milliseconds{outcome->cpu_ms});
  if (!secrets->empty()) {
    const executor::redactor hidden{*secrets};
    outcome->stdout_text = hidden.redact(outcome->stdout_text);
    outcome->stderr_text = hidden.redact(outcome->stderr_text);
  }
  if (outcome->left_pid != 0) {
    settings.lingering->add(outcome->left_pid, task.resources());
    config::logger("worker")->warn(
        "a process of a task could not be ended task={} process={}: it belongs to another user, or it is stuck",
        identity.task_id, outcome->left_pid);
  }
  if (outcome->ending == executor::process_ending::canceled && !task.is_time_over()) return task_canceled{};
  if (std::string killed = group ? group->describe_kill() : ""; !killed.empty())
    return apps::out_of_memory(*std::move(outcome), std::move(killed));
  // Without the process's result, whose exit code could let an exit rule complete the step.
  if (!outcome->input_error.empty()) return task_failure{outcome->input_error, false, {}, {}};
  if (const std::string used = describe_used_variable(identity, *outcome); !used.empty()) {
    if (executor::is_success(*outcome)) return task_failure{used, false, {}, {}};
    task.log(v1::TaskLogChunk::STREAM_STDERR, "\n[hive: " + used + "]\n");
  }
  std::string report = executor::to_json(*outcome);
  if (executor::is_success(*outcome)) {
    task_outcome success = task_output{std::move(report), executor::process_result_type};
    apps::warn_of_killed_background(task, *outcome, success);
    return success;
  }
  return task_failure{executor::describe_failure(*outcome, *payload), executor::is_retryable(*outcome, *payload),
                      std::move(report), executor::process_result_type};
}

task_outcome execute(task_context& task, executor::workplace& place, const run_settings& settings,
                     apps::input_watch& inputs) {
  auto payload = executor::parse_process_payload(task.payload(), task.spec().content_type());
  if (!payload) return start_failure(payload.failure());
  if (auto conflict = settings.lingering->find_conflict(task.resources()))
    return task_returned{*std::move(conflict), /*must_rest=*/true};
  if (auto failure = inputs.check_paths()) return *std::move(failure);
  if (!is_guarded_step(task) && task.spec().input_files().empty() && task.spec().outputs().empty())
    return run_payload(task, place, settings, &*payload);
  apps::task_files files{task, settings.files, place.folder(), payload->cwd};
  if (auto failure = files.stage_inputs(*settings.node)) return *std::move(failure);
  if (auto failure = inputs.check_copies()) return *std::move(failure);
  payload->cwd = files.folder().string();
  task_outcome outcome = files.store_outputs(run_payload(task, place, settings, &*payload));
  if (std::holds_alternative<task_failure>(outcome.value())) files.keep_folder(*settings.failed_folders);
  return outcome;
}

task_outcome handle_process_task(task_context& task, executor::workplace& place, const run_settings& settings) {
  if (task.spec().content_type() == input_list_type) return apps::take_fingerprints(task);
  // Before the command runs, because a file that it creates is no input.
  const auto warning = task.spec().has_cache() && is_guarded_step(task) ? apps::warn_of_undeclared_file(task) : "";
  apps::input_watch inputs{task};
  task_outcome outcome = inputs.finish(execute(task, place, settings, inputs));
  if (!warning.empty() && std::holds_alternative<task_output>(outcome.value())) apps::warn_of(task, outcome, warning);
  return outcome;
}

/// A small disk must keep room for the tasks themselves.
std::uint64_t piece_cache_bytes(const std::string& folder) {
  constexpr std::uint64_t bytes_max = 10ULL << 30U;
  std::error_code unknown;
  return std::min<std::uint64_t>(bytes_max, std::filesystem::space(folder, unknown).available / 4);
}

/// Refuses a number of slots that would run into the limit of open files, and lowers grants_max to what is left.
result<void> fit_file_limit(worker_options& options) {
  constexpr unsigned long files_of_a_slot = 4;
  constexpr unsigned long other_files = 100;
  raise_file_limit();
  const unsigned long limit = file_limit();
  const std::uint32_t slots = options.slots;
  if (limit >= other_files + slots * files_of_a_slot) {
    const unsigned long room = ((limit - other_files) / files_of_a_slot) - slots;
    options.grants_max = static_cast<std::uint32_t>(std::min<unsigned long>(options.grants_max, room));
    return {};
  }
  return error{errc::failed_precondition,
               std::to_string(slots) + " slots need " + std::to_string(other_files + slots * files_of_a_slot) +
                   " open files, but the limit is " + std::to_string(limit) +
                   ": raise the hard limit (ulimit -Hn, or LimitNOFILE= in systemd), or use fewer slots",
               "--slots"};
}

/// The default number of slots ignores a quota, because tasks that mostly wait need little of it.
void hint_at_cpu_quota(const worker_arguments& arguments, std::uint32_t slots) {
  const std::uint64_t quota = executor::cpu_quota(arguments.detect_root);
  if (arguments.slots != 0 || quota >= slots * whole_resource) return;
  config::logger("worker")->warn(
      "the CPU quota is lower than the number of slots quota={} slots={}: set --slots if the tasks are CPU-bound",
      amount_text(quota), slots);
}

result<worker_options> make_options(const worker_arguments& arguments, const executor::machine_gpus& machine) {
  worker_options options;
  options.name = arguments.name.empty() ? apps::default_worker_name() : arguments.name;
  options.role = arguments.role;
  ::unsetenv("HIVE_WORKER_NAME");  // a task that starts a worker must not pass this name on
  const auto pools = executor::detect_resources(arguments.detect_root, machine, arguments.resources);
  if (!pools) return error{pools.failure().code, pools.failure().message, "--resource"};
  options.resources.assign(pools->begin(), pools->end());
  options.grants_max = arguments.grants_max;
  const auto idle_ms = parse_duration_ms(arguments.idle_exit);
  if (!idle_ms) return error{errc::invalid_argument, idle_ms.failure().message, "--idle-exit"};
  options.idle_exit = milliseconds{*idle_ms};
  const auto lifetime_ms = parse_duration_ms(arguments.lifetime);
  if (!lifetime_ms) return error{errc::invalid_argument, lifetime_ms.failure().message, "--lifetime"};
  options.lifetime = milliseconds{*lifetime_ms};
  options.slots = arguments.slots != 0 ? arguments.slots : std::clamp(executor::count_allowed_cores(), 1U, slots_max);
  options.prefetch_max = arguments.prefetch_max;
  options.capabilities = arguments.capabilities;
  options.queues = arguments.queues;
  for (const std::string& text : arguments.labels) {
    const std::size_t equals = text.find('=');
    if (equals == std::string::npos || equals == 0) {
      return error{errc::invalid_argument, "a label is KEY=VALUE, not '" + text + "'", "--label"};
    }
    options.labels.emplace_back(text.substr(0, equals), text.substr(equals + 1));
  }
  const auto drain_ms = parse_duration_ms(arguments.drain_timeout);
  if (!drain_ms)
    return error{errc::invalid_argument, "--drain-timeout " + drain_ms.failure().message, "--drain-timeout"};
  options.drain_timeout = milliseconds{*drain_ms};
  const auto grace_ms = parse_duration_ms(arguments.grace);
  if (!grace_ms) return error{errc::invalid_argument, "--grace " + grace_ms.failure().message, "--grace"};
  options.grace = milliseconds{*grace_ms};
  if (!arguments.metadata.empty() && !nlohmann::json::accept(arguments.metadata))
    return error{errc::invalid_argument, "--metadata must be JSON", "--metadata"};
  options.metadata = arguments.metadata;
  options.supports_files = true;
  std::vector<config::setting_override> overrides;
  if (!arguments.endpoint.empty()) overrides.push_back({"client.endpoint", arguments.endpoint});
  const auto settings = config::find_client_config(overrides);
  if (!settings) return settings.failure();
  options.connection = *settings;
  options.connection->prefer = "leader";  // as the worker does: both share one connection
  return options;
}

std::string gpu_pool_of(const worker_options& options) {
  const auto pool = std::ranges::find_if(options.resources, [](const auto& one) { return one.first == "gpus"; });
  return pool == options.resources.end() ? "" : pool->second;
}

int fail(const error& failure) {
  std::cerr << "error: " << to_string(failure) << "\n";
  if (failure.code == errc::permission_denied && failure.field.starts_with("spec."))
    std::cerr << "next:  the certificate's scope must name the type process, and include a --queue if you give any; "
                 "check it with hivectl tls show\n";
  return exit_status(failure.code);
}

/// Tells a person, once each, that there is no node yet (with the reason), and that there is one.
void announce_connection(client& connection, const std::string& who, const std::stop_token& stop) {
  constexpr milliseconds slice{200};
  constexpr int slices_of_patience = 5;
  for (int tries = 1; !stop.stop_requested(); ++tries) {
    const auto hello = connection.wait_connected(slice);
    const std::string node = connection.endpoint();
    if (hello && !node.empty()) {
      std::cerr << "hive-worker: connected to " + node + " as " + who + "\n";
      return;
    }
    if (!hello && tries == slices_of_patience)
      std::cerr << "hive-worker: " + hello.failure().message + "; still retrying (is hived running there?)\n";
  }
}

int run(const worker_arguments& arguments) {
  const executor::machine_gpus machine = executor::find_gpus(arguments.detect_root);
  auto options = make_options(arguments, machine);
  if (!options) return fail(options.failure());
  const auto gpus = executor::gpu_assignment::create(machine, gpu_pool_of(*options), arguments.gpus);
  if (!gpus) return fail({gpus.failure().code, gpus.failure().message, "--cuda-indexes"});
  if (arguments.is_detecting) {
    for (const auto& [name, pool] : options->resources) std::cout << name << "=" << pool << "\n" << std::flush;
    return 0;
  }
  const auto kill_grace_ms = parse_duration_ms(arguments.kill_grace);
  if (!kill_grace_ms)
    return fail({errc::invalid_argument, "--kill-grace " + kill_grace_ms.failure().message, "--kill-grace"});
  // A handler is not hung while it waits for its process to die, or removes the task's folder.
  options->kill_grace =
      std::min<milliseconds>(milliseconds{*kill_grace_ms}, std::chrono::days{364}) + std::chrono::minutes{1};
  const auto keep_failed_ms = parse_duration_ms(arguments.keep_failed);
  if (!keep_failed_ms) return fail({errc::invalid_argument, keep_failed_ms.failure().message, "--keep-failed"});
  if (const auto enough = fit_file_limit(*options); !enough) return fail(enough.failure());
  const auto groups = executor::memory_groups::find(arguments.cgroup);
  if (!groups) return fail({groups.failure().code, groups.failure().message, "--cgroup"});
  options->features = known_worker_features();
  options->features.emplace_back(worker_feature::declared_workflows);
  if (!*groups) std::erase(options->features, worker_feature::memory_limits);
  if (gpus->has_lone_slices()) options->features.emplace_back(worker_feature::lone_mig_slices);
  const auto remove_groups = [&groups] {
    if (*groups) (*groups)->remove_all();
  };
  // Before there are threads.
  const auto place = executor::workplace::open(options->name, std::min(options->slots, guardians_max), remove_groups);
  if (!place) return fail(place.failure());
  if (const auto logging = config::configure_logging(options->connection->log); !logging)
    return fail(logging.failure());
  hint_at_cpu_quota(arguments, options->slots);
  const std::string& key = options->connection->tls_key;
  if (!key.empty() && gate::is_open_to_others(key))
    std::cerr << "warning: other users can read the private key " << key << ": run chmod 600 on it\n";
  const auto connection = connect(*options->connection);
  if (!connection) return fail(connection.failure());

  const std::string who =
      options->name + " with " + std::to_string(options->slots) + (options->slots == 1 ? " slot" : " slots");
  executor::lingering_processes lingering;
  apps::failed_folders failed{std::filesystem::path{(*place)->folder()}.parent_path(), milliseconds{*keep_failed_ms}};
  worker process_worker{std::move(*options)};
  const std::string& folder = (*place)->folder();
  const run_settings how{milliseconds{*kill_grace_ms},
                         arguments.secrets_folder,
                         file_client{**connection}.with_cache(folder + "/pieces", piece_cache_bytes(folder)),
                         groups->get(),
                         &lingering,
                         &**connection,
                         &failed,
                         *gpus};
  process_worker.on("process", [&](task_context& task) { return handle_process_task(task, **place, how); });
  const std::jthread announcer{[&](const std::stop_token& stop) { announce_connection(**connection, who, stop); }};
  if (const auto ended = process_worker.run(); !ended) return fail(ended.failure());
  std::cerr << "hive-worker: stopped\n";
  return 0;
}

}  // namespace

int main(int argc, char** argv) {
  worker_arguments arguments;
  CLI::App app{"hive-worker connects to a hive node and runs tasks of type `process`: programs and scripts.",
               "hive-worker"};
  app.set_version_flag("--version", std::string{"hive-worker "} + HIVE_VERSION);
  app.add_option("--name", arguments.name,
                 "Unique worker name; reusing a name continues as that worker (default: HIVE_WORKER_NAME, or HOST-PID "
                 "with a random suffix in a container)");
  app.add_option("--slots", arguments.slots,
                 "Number of tasks without a resource request to run concurrently (default: the CPUs it may use)")
      ->check(CLI::Range(1U, slots_max));
  app.add_option("--prefetch-max", arguments.prefetch_max,
                 "Maximum number of short tasks to prefetch beyond the slots; 0 turns it off")
      ->check(CLI::Range(0U, slots_max))
      ->capture_default_str();
  app.add_option("--capability", arguments.capabilities, "Capability that tasks can require; repeatable")
      ->allow_extra_args(false);
  app.add_option("--label", arguments.labels, "Label that tasks can select the worker by, as KEY=VALUE; repeatable")
      ->allow_extra_args(false);
  app.add_option("--queue", arguments.queues, "Take tasks only from this queue; repeatable (default: all queues)")
      ->allow_extra_args(false);
  app.add_option("--resource", arguments.resources,
                 "Pool to offer, as NAME=AMOUNT or NAME=[ITEMS]; replaces a detected one, and 0 removes it; repeatable")
      ->allow_extra_args(false);
  app.add_flag("--detect", arguments.is_detecting, "Print the resources that the worker would offer, and exit");
  app.add_option("--detect-root", arguments.detect_root, "Folder with the proc, sys and dev to detect resources in")
      ->check(CLI::ExistingDirectory)
      ->capture_default_str();
  app.add_flag("--cuda-indexes", arguments.gpus.uses_cuda_indexes,
               "Put indexes instead of UUIDs into the tasks' CUDA_VISIBLE_DEVICES");
  app.add_flag("--combine-mig-slices", arguments.gpus.combines_mig_slices,
               "Let a task that asks for several GPUs have MIG slices");
  app.add_option("--grants-max", arguments.grants_max,
                 "Maximum number of tasks with a resource request to run besides the slots; 0: they take slots")
      ->check(CLI::Range(0U, slots_max))
      ->capture_default_str();
  app.add_option(
         "--cgroup", arguments.cgroup,
         "Cgroup folder for the tasks' memory limits; auto: the worker's, if it is alone there; none: no limits")
      ->capture_default_str();
  app.add_option("--idle-exit", arguments.idle_exit, "Exit after this long without a task (default: never)");
  app.add_option("--lifetime", arguments.lifetime,
                 "Drain after this long, and take no task whose run timeout ends later (default: no limit)");
  app.add_option("--keep-failed", arguments.keep_failed,
                 "Keep the folder of a failed attempt in TMPDIR for this long (default: remove it at once)");
  app.add_option("--role", arguments.role, "Free-form description of the worker's role");
  app.add_option("--endpoint", arguments.endpoint,
                 "HOST:PORT of a node, or a comma-separated list for a cluster (default: HIVE_ENDPOINT, hive.toml, "
                 "127.0.0.1:7117)");
  app.add_option("--drain-timeout", arguments.drain_timeout, "Time that running tasks get to finish after SIGTERM")
      ->capture_default_str();
  app.add_option("--grace", arguments.grace,
                 "Time that this worker can be silent before the node requeues its tasks (default: workers.grace_ms)");
  app.add_option("--metadata", arguments.metadata, "JSON to show with the worker, such as its version");
  app.add_option("--secrets-dir", arguments.secrets_folder,
                 "Folder of the secrets that plans refer to as file:NAME; only its owner may be able to read each file")
      ->check(CLI::ExistingDirectory);
  app.add_option("--kill-grace", arguments.kill_grace, "Time between SIGTERM and SIGKILL for a canceled process")
      ->capture_default_str();
  app.footer(
      "Examples:\n"
      "  hive-worker --slots 4\n"
      "  hive-worker --name gpu-1 --capability gpu --queue training\n"
      "  hive-worker --endpoint n1:7117,n2:7117,n3:7117\n\n"
      "SIGTERM, SIGINT and SIGHUP drain the worker: running tasks finish, and no new ones start. A second signal "
      "stops\n"
      "it at once.\n"
      "Exit status: 0 drained; 2 usage error; otherwise as listed in hivectl --help.");
  command_line::refuse_nonsense(app, {"--role"});
  if (const std::string bad = command_line::find_bad_argument(argc, argv); !bad.empty()) {
    std::cerr << "error: " << bad << "\n";
    return exit_usage;
  }
  try {
    app.parse(argc, argv);
  } catch (const CLI::ParseError& problem) {
    if (problem.get_exit_code() == 0) return app.exit(problem);
    const std::string unknown = command_line::describe_unknown_word(app, {argv + 1, argv + argc});
    std::cerr << "error: " << (unknown.empty() ? problem.what() : unknown) << "\nnext:  hive-worker --help\n";
    return exit_usage;
  }
  const int status = run(arguments);
  std::cerr << std::flush;
  // The SDK's threads live as long as the process: nothing global may be destroyed under them.
  std::_Exit(status);
}
