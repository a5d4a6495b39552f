// hived: one node of hive. Composition root: reads the configuration, builds the parts, waits for a signal.
#include <algorithm>
#include <chrono>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <functional>
#include <iostream>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include <unistd.h>

#include <spdlog/spdlog.h>
#include <CLI/CLI.hpp>
#include <caf/actor_system.hpp>
#include <caf/io/middleman.hpp>
#include <caf/io/network/multiplexer.hpp>
#include <nlohmann/json.hpp>

#include "actors/context/listening_watch.hpp"
#include "actors/context/storage_watch.hpp"
#include "actors/node/node.hpp"
#include "actors/node/node_health.hpp"
#include "actors/node/node_runtime.hpp"
#include "actors/replicator/member_store.hpp"
#include "apps/command_line/command_line.hpp"
#include "apps/hived/certificate_watch.hpp"
#include "apps/hived/descriptors.hpp"
#include "apps/hived/disk_failures.hpp"
#include "apps/hived/ending.hpp"
#include "apps/hived/file_store/file_store.hpp"
#include "apps/hived/history_watch.hpp"
#include "apps/hived/last_backup_file.hpp"
#include "apps/hived/listener.hpp"
#include "apps/hived/membership.hpp"
#include "apps/hived/notify.hpp"
#include "apps/hived/outgoing/founding_record.hpp"
#include "apps/hived/pages.hpp"
#include "apps/hived/senders.hpp"
#include "apps/hived/web.hpp"
#include "base/adaptive_poll.hpp"
#include "base/random.hpp"
#include "base/wall_clock.hpp"
#include "config/config.hpp"
#include "config/logging.hpp"
#include "core/machine/level_rules.hpp"
#include "core/queries/resource_figures.hpp"
#include "core/records/failed_timers.hpp"
#include "core/views/usage_summary.hpp"
#include "metrics/activity_file.hpp"
#include "metrics/node_probe.hpp"
#include "migration/conversion.hpp"
#include "persistence/folder.hpp"
#include "persistence/lmdb/damage_record.hpp"
#include "persistence/store.hpp"
#include "wire/messages/message_types.hpp"
#include "wire/messages/system_config.hpp"

namespace hive::apps {
namespace {

// SIGTERM must end the process within 5 s. These times count from the signal.
/// Until then, admitted changes are written and answered.
constexpr auto stop_patience = std::chrono::milliseconds(3500);
/// Until then, the node waits for threads that work on abandoned requests.
constexpr auto threads_patience = std::chrono::milliseconds(4500);
/// After this, the disk does not answer.
constexpr auto end_patience = std::chrono::milliseconds(8000);
/// What the actors and the threads each get, however long the steps before them took.
constexpr auto step_patience_min = std::chrono::milliseconds(500);

/// A command line that cannot be understood, as with hivectl.
constexpr int usage_exit_status = 2;

/// A part of the node has ended, which no rule foresees.
constexpr int actor_ended_exit_status = 30;

constexpr const char* help_footer = R"(Examples:
  # Keep data in ./hive-data and listen on 127.0.0.1:7117:
  hived
  hived --data-dir /var/lib/hive --config /etc/hive/hive.toml
  # Pick free ports, and write them to DATA_DIR/ports.json:
  hived --listen 127.0.0.1:0 --metrics-listen 127.0.0.1:0
  # Accept two more local users besides the node's user and root:
  hived --set plain.users=alice,bob
  # Serve other machines over TLS (see hivectl tls --help):
  hived --listen 0.0.0.0:7117 --set tls.certificate=node1.crt --set tls.key=node1.key --set tls.authority=authority.crt
  hived --set ledger.batch_commands_max=1024 --print-config

Settings: the command line overrides the environment (HIVE_SECTION_NAME), which overrides the configuration file.
Signals: SIGTERM and SIGINT shut down gracefully within 5 s, or 8 s if the disk hangs. A second signal exits at once;
no acknowledged write is lost. SIGHUP reloads the TLS files, which are also reloaded when they change.
Exit codes: 0 clean shutdown; 2 usage error; 10 + the error code otherwise (11 invalid argument, 12 not found,
14 failed precondition, 16 unavailable, 20 data loss, 21 internal); 30 a component of the node failed.)";

struct options {
  std::string config_file;
  std::vector<config::setting_override> overrides;
  std::string founded_release;
  bool is_printing_config = false;
};

int fail(const error& failure) {
  std::cerr << "hived: " << to_string(failure) << '\n';
  return exit_status(failure.code);
}

/// What the storage advises is meant for a node that stands alone.
int fail_with_data(const config::node_config& settings, const error& failure) {
  const int status = fail(failure);
  if (settings.cluster.is_on() && failure.code == errc::data_loss &&
      !failure.message.ends_with(replacement_advice(settings)))
    std::cerr << "hived: if the other members are healthy, do not restore a backup: empty this node's data folder, "
                 "start it and run hivectl cluster replace "
              << settings.cluster.node_id << '\n';
  return status;
}

int fail_last_checkpoint(const error& failure) {
  if (persistence::is_lost_file(failure) || persistence::is_overwritten(failure)) return fail(failure);
  config::logger("node")->error(
      "stopped without a checkpoint: {}; every acknowledged change is on disk, but data.mdb needs the other files in "
      "its folder",
      failure.message);
  return exit_status(failure.code);
}

result<void> split_settings(const std::vector<std::string>& settings, std::vector<config::setting_override>& into) {
  for (const auto& text : settings) {
    const auto equals = text.find('=');
    if (equals == std::string::npos || equals == 0) {
      return error{errc::invalid_argument, "--set takes NAME=VALUE, not \"" + text + "\"", "--set"};
    }
    into.push_back({text.substr(0, equals), text.substr(equals + 1)});
  }
  return {};
}

core::core_limits limits_of(const config::node_config& settings) {
  core::core_limits limits;
  limits.payload_bytes_max = settings.tasks.payload_bytes_max;
  limits.log_bytes_max = settings.tasks.log_bytes_max;
  limits.retention_ms = settings.tasks.retention_ms;
  limits.cancel_grace_ms = settings.tasks.cancel_grace_ms;
  limits.retry_attempts = settings.tasks.retry_attempts;
  limits.backoff_initial_ms = settings.tasks.backoff_initial_ms;
  limits.backoff_max_ms = settings.tasks.backoff_max_ms;
  limits.poison_workers_lost = settings.tasks.poison_workers_lost;
  limits.returns_max = settings.tasks.returns_max;
  limits.plan_steps_max = settings.plans.steps_max;
  limits.plan_upload_ms = settings.plans.upload_ms;
  limits.workers_max = settings.workers.workers_max;
  limits.event_retention_ms = settings.events.retention_ms;
  limits.events_max = settings.events.events_max;
  return limits;
}

persistence::store_options store_options_of(const config::node_config& settings) {
  persistence::store_options storage;
  storage.folder = settings.node.data_dir;
  storage.map_bytes_max = settings.storage.map_bytes_max;
  storage.readers_max = settings.storage.readers_max;
  storage.writes_through = !settings.cluster.is_on();
  // Rows in memory count with the most that they can take, which must stay small beside a limit on history.
  if (const std::uint64_t kept = settings.storage.keep_bytes_max; kept != 0)
    storage.checkpoint_bytes = std::min(storage.checkpoint_bytes, kept / 64);
  if (settings.cluster.is_on()) {
    storage.damage_advice =
        "Check the disk. If this is the only member, see hivectl storage repair --help. If the other members are "
        "healthy, " +
        replacement_advice(settings);
    storage.damage_code = errc::unavailable;
  } else {
    storage.damage_advice =
        "Check the disk. To keep the rest of the data, stop this node and run: hivectl storage repair --data-dir " +
        settings.node.data_dir;
  }
  return storage;
}

/// Readers of the file never see half of it.
result<void> write_ports(const std::filesystem::path& folder, const nlohmann::json& ports) {
  const auto target = folder / "ports.json";
  const auto draft = folder / "ports.json.new";
  {
    std::ofstream file(draft, std::ios::trunc);
    file << ports.dump() << '\n';
    if (!file.flush()) return error{errc::unavailable, "cannot write " + draft.string(), "node.data_dir"};
  }
  std::error_code problem;
  std::filesystem::rename(draft, target, problem);
  if (problem)
    return error{errc::unavailable, "cannot write " + target.string() + ": " + problem.message(), "node.data_dir"};
  return {};
}

/// Nobody starts an actor of a node again, and without it the node would stand still: whoever watches the process
/// starts all of it anew. What was acknowledged is on disk.
void end_process(const std::string& data_dir, const std::string& actor, const std::string& why) {
  config::logger("node")->error("a part of the node has ended part={} status={}: {}; the process exits", actor,
                                actor_ended_exit_status, why);
  if (actor == "storage") {
    end_within(end_patience);
    note_disk_failure(data_dir, wall_clock_ms());
  }
  std::_Exit(actor_ended_exit_status);
}

service_context_ptr make_context(const config::node_config& settings, persistence::store& store,
                                 metrics::node_probe& probe) {
  auto context = std::make_shared<service_context>();
  context->config = settings;
  context->limits = limits_of(settings);
  if (settings.tasks.are_attempts_chosen) context->fallback_attempts = 0;
  context->store = &store;
  context->probe = &probe;
  context->version = HIVE_VERSION;
  context->incarnation = system_random();
  context->now_unix_ms = wall_clock_ms;
  context->on_actor_ended = std::bind_front(end_process, settings.node.data_dir);
  context->work_admission =
      std::make_shared<admission>(settings.ledger.inflight_commands_max, settings.ledger.inflight_bytes_max);
  context->sessions = std::make_shared<session_table>();
  context->listening = std::make_shared<listening_watch>();
  return context;
}

void collect_on_scrape(metrics::node_probe& probe, const service_context_ptr& context) {
  struct backlog_search {
    std::mutex mutex;
    core::backlog_bookmarks bookmarks;
  };
  const auto search = std::make_shared<backlog_search>();
  probe.on_scrape([context, search, started_at = std::chrono::steady_clock::now()] {
    report_mailboxes(*context);
    metrics::node_probe::snapshot snapshot;
    snapshot.status = describe_node(*context, started_at);
    try {
      // The status lists no queues until one is configured.
      if (snapshot.status.queues().empty())
        core::views::add_usage(*context->store->read(), context->usage->report(), snapshot.status);
      const std::lock_guard turn(search->mutex);
      snapshot.resources = core::read_resource_figures(*context->store->read(), search->bookmarks);
      snapshot.timers_set_aside = core::count_failed_timers(*context->store->read());
    } catch (const core::table_error&) {
      if (!context->store->damage()) throw;  // the alert for damage needs this scrape
    }
    snapshot.certificate_expiry_unix_s = context->certificate_expiry_unix_s;
    const auto figures = context->store->figures();
    snapshot.storage = {figures.map_bytes,
                        figures.used_bytes,
                        figures.file_bytes,
                        figures.free_pages,
                        figures.limit_bytes,
                        figures.disk_free_bytes,
                        !context->storage_trouble.get().empty(),
                        figures.recent_bytes,
                        figures.room_bytes,
                        figures.pinned_bytes,
                        figures.copies_ended,
                        context->store->damage().has_value()};
    return snapshot;
  });
}

/// The signal that ends the node. SIGHUP does not: with TLS the certificates are read anew.
int wait_for_end(const sigset_t& signals, listener& clients) {
  for (;;) {
    int signal = 0;
    sigwait(&signals, &signal);
    if (signal != SIGHUP) return signal;
    if (clients.is_tls())
      clients.reload();
    else
      config::logger("node")->info("SIGHUP: nothing to reload without TLS; changed settings need a restart");
  }
}

/// The address with the port that was taken; "none" without one.
std::string address_text(const std::string& setting, std::uint16_t port) {
  return port == 0 ? "none" : setting.substr(0, setting.rfind(':')) + ":" + std::to_string(port);
}

/// Lets the worker registry probe the threads that read from connections.
void watch_listeners(listening_watch& watch, caf::actor_system& system, const gateway::gateway* web) {
  std::vector<listening_watch::job_queue> threads{
      [&network = system.middleman().backend()](std::function<void()> job) { network.post(std::move(job)); }};
  if (web != nullptr) threads.push_back(web->poster());
  watch.open(std::move(threads));
}

/// How much of `patience` is left, counted from `began`.
std::chrono::milliseconds time_left(std::chrono::steady_clock::time_point began, std::chrono::milliseconds patience) {
  const auto passed = std::chrono::ceil<std::chrono::milliseconds>(std::chrono::steady_clock::now() - began);
  return std::max(patience - passed, step_patience_min);
}

result<void> convert_old_data(persistence::store& store, const config::node_config& settings) {
  std::string_view stage;
  std::uint64_t transactions = 0;
  const auto on_progress = [&](std::string_view next) {
    constexpr std::uint64_t transactions_per_line = 250;       // 1 GiB of rows
    notify_service_manager("EXTEND_TIMEOUT_USEC=3600000000");  // an hour
    if (std::exchange(stage, next) != next || ++transactions % transactions_per_line == 0)
      config::logger("node")->info("converting the data of an earlier release: {}", next);
  };
  auto done = migration::convert_if_old(store, {.limits = limits_of(settings), .on_progress = on_progress});
  if (done && !stage.empty() && settings.cluster.is_on())
    config::logger("node")->info("the data are converted: this member serves once a majority runs this release");
  return done;
}

/// A member would otherwise keep running, and wait for its tables to become readable.
result<void> refuse_newer_data(persistence::store& store) try {
  core::check_level(core::stored_level(*store.read()));
  return {};
} catch (const core::table_error& problem) {
  return error{problem.code(), problem.what(), {}};
}

/// Serves until a signal comes. `last_resort` must outlive the call, because it limits the wait for the threads.
result<void> serve(const config::node_config& settings, persistence::store& store, const sigset_t& signals,
                   std::optional<startup_watch>& watch, std::optional<exit_timer>& last_resort) {
  // "auto" does not poll: where polling shortened latency in measurements, it cost over a quarter more CPU time.
  adaptive_poll::allow_in_process(settings.node.polling == "on");
  metrics::node_probe probe(HIVE_VERSION);
  const metrics::activity_file charts(probe.history(), std::filesystem::path(settings.node.data_dir) / "activity.txt",
                                      wall_clock_ms());
  const auto context = make_context(settings, store, probe);
  last_backup_file last_backup(*context);
  auto senders = make_poster(settings, HIVE_VERSION, probe);
  if (!senders) return senders.failure();
  context->poster = std::move(*senders);
  auto pieces = open_file_store(settings);
  if (!pieces) return pieces.failure();
  context->pieces = std::move(*pieces);
  const auto health = std::make_shared<node_health>(context);
  context->health = health;
  membership member(settings, *context);
  system_config caf_settings(settings.node.scheduler_threads);
  caf::actor_system system(caf_settings);
  harden(system);
  auto runtime = node_runtime::start(system, context, true);
  if (!runtime) return runtime.failure();
  member.connect(**runtime);
  collect_on_scrape(probe, context);
  storage_watch storage(context);
  storage.start();
  history_watch history(*context);
  health->watch(system, (*runtime)->front());
  const auto pages = open_pages(settings, probe, health);
  if (!pages) {
    (*runtime)->stop(stop_patience);
    member.close();
    return pages.failure();
  }
  const std::uint16_t metrics_port = *pages ? (*pages)->port() : std::uint16_t{0};
  auto clients = listener::open(system, **runtime, settings, *context, probe);
  std::optional<certificate_watch> certificate;
  if (clients && (*clients)->is_tls()) certificate.emplace(**clients, *context);
  const auto serve_page = [shown = pages->get()](const http::request& request, const http::exchange_ptr& exchange) {
    shown->handle(request, exchange);
  };
  auto web = clients ? open_gateway(settings, (*runtime)->front(), **clients, HIVE_VERSION,
                                    *pages ? serve_page : http::handler{}, find_tokens_of(context))
                     : clients.failure();
  const std::uint16_t http_port = web && *web ? (*web)->port() : std::uint16_t{0};
  const char* const http_scheme = settings.tls.is_on() && !settings.http.without_tls ? "https" : "http";
  result<void> done;
  if (web) {
    const auto listens = config::parse_endpoint(settings.node.listen, "node.listen");
    config::logger("node")->info(
        "serving clients={}:{} tls={} metrics={} {}={} data_dir={} version={}", listens->host, (*clients)->port(),
        (*clients)->is_tls() ? "on" : "off", address_text(settings.node.metrics_listen, metrics_port), http_scheme,
        address_text(settings.http.listen == "auto" ? "127.0.0.1:0" : settings.http.listen, http_port),
        settings.node.data_dir, HIVE_VERSION);
    watch_listeners(*context->listening, system, web->get());
    health->enter(node_stage::serving);
    watch.reset();  // who hears that the node is ready may stop it at once, in good order
    // Last: who waits for this file finds all of the above done.
    done = write_ports(settings.node.data_dir,
                       {{"clients", (*clients)->port()}, {"metrics", metrics_port}, {http_scheme, http_port}});
  } else {
    done = web.failure();
  }
  auto stop_began = std::chrono::steady_clock::now();
  if (done) {
    const auto watchdog =
        feed_watchdog([&health] { return !health->problem(core::health_question::live).has_value(); });
    notify_service_manager("READY=1");
    const int signal = wait_for_end(signals, **clients);
    stop_began = std::chrono::steady_clock::now();
    health->enter(node_stage::stopping);
    let_signals_kill(signals);
    end_within(end_patience);
    notify_service_manager("STOPPING=1");
    config::logger("node")->info("stopping signal={}", signal);
    member.hand_over(system, **runtime);
  }
  note_stopping("the connections");
  context->listening->close();
  // If a large request is still being parsed, the gateway ends with the other threads.
  if (web && *web && (*web)->close()) web->reset();
  if (clients) (*clients)->close();
  // The pages are served to the end: load balancers read there that the node is stopping.
  note_stopping("the actors");
  (*runtime)->stop(time_left(stop_began, stop_patience));
  const bool is_writing = context->writing_since.load() != std::chrono::steady_clock::time_point{};
  if (done && !is_writing) {
    note_stopping("the storage");
    // Before the timer, which exits with 0.
    if (const auto written = store.checkpoint(); !written) std::_Exit(fail_last_checkpoint(written.failure()));
    last_resort.emplace(std::chrono::steady_clock::now() + time_left(stop_began, threads_patience));
  }
  note_stopping("webhook and trace delivery");
  context->poster.reset();  // its answers are for actors of this system
  member.close();
  note_stopping("the threads");
  return done;
}

result<options> parse_arguments(int argc, char** argv, std::optional<int>& exit_now) {
  CLI::App app("hived runs one node of hive, a durable task queue and workflow engine.");
  app.footer(help_footer);
  app.set_version_flag("--version", std::string("hived ") + HIVE_VERSION);
  options parsed;
  std::string data_dir;
  std::string listen;
  std::string metrics_listen;
  std::string http_listen;
  std::string log_level;
  std::string log_format;
  std::vector<std::string> settings;
  app.add_option("--config", parsed.config_file, "Configuration file (hive.toml)")->type_name("FILE");
  app.add_option("--data-dir", data_dir, "Data folder, which also holds ports.json; created if missing")
      ->type_name("DIR");
  app.add_option("--listen", listen,
                 "Address for clients and workers; non-loopback addresses need TLS; port 0 picks a free port")
      ->type_name("HOST:PORT");
  auto* metrics_option = app.add_option("--metrics-listen", metrics_listen,
                                        "Address for /metrics, /live, /ready and /leader; \"\" turns them off")
                             ->type_name("HOST:PORT");
  auto* http_option = app.add_option("--http-listen", http_listen,
                                     "Address of the HTTP API and dashboard; non-loopback addresses need TLS or "
                                     "http.without_tls; \"\" turns it off (default: the port after --metrics-listen)")
                          ->type_name("HOST:PORT");
  bool is_trusting_loopback = false;
  app.add_flag("--trust-loopback", is_trusting_loopback,
               "Without TLS, accept every local user, not only the node's user, root and plain.users");
  app.add_option("--set", settings, "Override a setting of hive.toml, such as workers.grace_ms=3000; repeatable")
      ->type_name("NAME=VALUE")
      ->allow_extra_args(false);
  app.add_option("--log-level", log_level, "trace, debug, info, warn, error or off")->type_name("LEVEL");
  app.add_option("--log-format", log_format, "text or json")->type_name("FORMAT");
  app.add_flag("--print-config", parsed.is_printing_config, "Print the effective configuration and exit");
  app.add_option("--record-founding", parsed.founded_release,
                 "For the Helm chart's job: wait until a node of this release is ready, record that, and exit")
      ->type_name("RELEASE");
  command_line::refuse_nonsense(app, {"--metrics-listen", "--http-listen"});
  if (const std::string bad = command_line::find_bad_argument(argc, argv); !bad.empty()) {
    std::cerr << "hived: " << bad << "\n";
    exit_now = usage_exit_status;
    return parsed;
  }
  try {
    app.parse(argc, argv);
  } catch (const CLI::Success& done) {
    exit_now = app.exit(done);
    return parsed;
  } catch (const CLI::ParseError& problem) {
    const std::string unknown = command_line::describe_unknown_word(app, {argv + 1, argv + argc});
    std::cerr << "hived: " << (unknown.empty() ? problem.what() : unknown) << "\nSee hived --help.\n";
    exit_now = usage_exit_status;
    return parsed;
  }
  if (auto split = split_settings(settings, parsed.overrides); !split) return split.failure();
  const auto override_with = [&parsed](const std::string& name, const std::string& value) {
    if (!value.empty()) parsed.overrides.push_back({name, value});
  };
  override_with("node.data_dir", data_dir);
  override_with("node.listen", listen);
  override_with("log.level", log_level);
  override_with("log.format", log_format);
  if (is_trusting_loopback) parsed.overrides.push_back({"plain.trust_loopback", "true"});
  if (metrics_option->count() > 0) parsed.overrides.push_back({"node.metrics_listen", metrics_listen});
  if (http_option->count() > 0) parsed.overrides.push_back({"http.listen", http_listen});
  return parsed;
}

int run(int argc, char** argv) {
  std::optional<int> exit_now;
  const auto parsed = parse_arguments(argc, argv, exit_now);
  if (exit_now) return *exit_now;
  if (!parsed) return fail(parsed.failure());
  if (!parsed->founded_release.empty()) {
    const auto recorded = outgoing::record_founding(parsed->founded_release, block_signals());
    return recorded ? 0 : fail(recorded.failure());
  }
  const auto settings = config::load_node_config(parsed->config_file, parsed->overrides);
  if (!settings) return fail(settings.failure());
  if (parsed->is_printing_config) {
    std::cout << config::print_node_config(*settings);
    return 0;
  }
  if (auto enough = raise_descriptor_limit(); !enough) return fail(enough.failure());
  const sigset_t signals = block_signals();
  std::optional<startup_watch> watch(std::in_place, signals);
  if (auto logging = config::configure_logging(settings->log); !logging) return fail(logging.failure());
  if (auto sound = check_disk_failures(settings->node.data_dir); !sound) return fail(sound.failure());
  const persistence::store_options storage = store_options_of(*settings);
  persistence::exit_on_damaged_pages();
  if (std::error_code unknown; std::filesystem::exists(storage.folder / persistence::damage_file_name, unknown)) {
    config::logger("node")->info("damage was found before this start, so all data is checked first");
    notify_service_manager("EXTEND_TIMEOUT_USEC=3600000000");  // an hour
  }
  // A member may get the whole state of another one.
  auto store =
      settings->cluster.is_on() ? persistence::store::open_replaceable(storage) : persistence::store::open(storage);
  if (!store) return fail_with_data(*settings, store.failure());
  if (auto converted = convert_old_data(**store, *settings); !converted)
    return fail_with_data(*settings, converted.failure());
  if (auto known = refuse_newer_data(**store); !known) return fail_with_data(*settings, known.failure());
  // A file of an earlier start must not pass for this one's.
  std::error_code ignored;
  std::filesystem::remove(std::filesystem::path(settings->node.data_dir) / "ports.json", ignored);
  std::optional<exit_timer> last_resort;
  const auto served = serve(*settings, **store, signals, watch, last_resort);
  last_resort.reset();
  note_stopping("the storage");
  if (!served) return fail_with_data(*settings, (*store)->damage().value_or(served.failure()));
  if (const auto closed = (*store)->close(); !closed) return fail_last_checkpoint(closed.failure());
  config::logger("node")->info("stopped");
  return 0;
}

}  // namespace
}  // namespace hive::apps

int main(int argc, char** argv) {
  try {
    return hive::apps::run(argc, argv);
  } catch (const std::exception& problem) {
    std::cerr << "hived: internal: " << problem.what() << '\n';
    return hive::exit_status(hive::errc::internal);
  }
}
