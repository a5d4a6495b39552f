#include <algorithm>

#include "apps/hivectl/commands/debug_log.hpp"
#include "apps/hivectl/session.hpp"
#include "base/duration.hpp"
#include "base/text.hpp"
#include "core/queries/health.hpp"
#include "wire/schema/message_json.hpp"

namespace hive::hivectl {
namespace {

std::string counts_text(const v1::StatusResponse& status) {
  std::string text;
  for (int i = 1; i < status.plans_by_state_size(); ++i) {
    if (status.plans_by_state(i) == 0) continue;
    text += (text.empty() ? "" : ", ") + std::to_string(status.plans_by_state(i)) + " " +
            name_of(static_cast<v1::PlanState>(i));
  }
  return text.empty() ? "none" : text;
}

/// Queued tasks that need no further workers.
std::string held_up_text(const v1::StatusResponse& status) {
  std::uint64_t count = 0;
  for (const v1::TypeCounts& counts : status.tasks()) count += counts.held_up();
  return count == 0 ? "" : plural(count, "queued task") + " by limits, queues and holds";
}

std::string parked_text(const v1::StatusResponse& status) {
  return status.parked_tasks() == 0 ? "" : plural(status.parked_tasks(), "task") + "  (hivectl task list --parked)";
}

/// "2 active, 1 failing (chat), 100 events given up"; empty without webhooks.
std::string webhooks_text(const v1::StatusResponse& status) {
  std::string text;
  for (const std::string state : {"active", "failing", "paused"}) {
    std::size_t count = 0;
    std::string names;
    for (const v1::WebhookSummary& webhook : status.webhooks()) {
      if (webhook.state() == state) names += (count++ == 0 ? "" : ", ") + webhook.name();
    }
    if (count == 0) continue;
    text += (text.empty() ? "" : ", ") + std::to_string(count) + " " + state;
    if (state != "active") text += " (" + names + ")";
  }
  std::uint64_t given_up = 0;
  for (const v1::WebhookSummary& webhook : status.webhooks()) given_up += webhook.events_given_up();
  return given_up == 0 ? text : text + ", " + plural(given_up, "event") + " given up";
}

std::string events_text(const v1::StatusResponse& status) {
  if (status.event_seq_first() == 0) return "none stored";
  return std::to_string(status.event_seq_first()) + " to " + std::to_string(status.event_seq_last());
}

/// "12 MiB of 100 MiB"; empty if no file was ever stored.
std::string files_text(const v1::StatusResponse& status) {
  if (!status.has_files()) return {};
  const v1::FileStoreStatus& files = status.files();
  if (files.bytes_max() == 0) return byte_count(files.bytes());
  return byte_count(files.bytes()) + " of " + byte_count(files.bytes_max()) +
         (files.bytes() >= files.bytes_max() ? "  FULL" : "");
}

std::string storage_text(const v1::StatusResponse& status) {
  return byte_count(status.storage_used_bytes()) + " of " + byte_count(status.storage_room_bytes()) +
         (status.is_storage_full() ? "  FULL: no room for new work" : "") + "  in " + status.data_dir();
}

std::string age_at_node(const v1::StatusResponse& status, std::int64_t unix_ms) {
  return format_duration_ms(std::max<std::int64_t>(status.now_unix_ms() - unix_ms, 0));
}

/// "completed 2m, failed 3d4h, events 1h"; empty without history.
std::string history_depth_text(const v1::StatusResponse& status) {
  std::string text;
  const auto add = [&](const std::string& kind, std::int64_t since_unix_ms) {
    if (since_unix_ms != 0) text += (text.empty() ? "" : ", ") + kind + " " + age_at_node(status, since_unix_ms);
  };
  add("completed", status.history().completed_since_unix_ms());
  add("failed", status.history().failed_since_unix_ms());
  add("keyed", status.history().keyed_since_unix_ms());
  add("events", status.history().events_since_unix_ms());
  return text;
}

std::string last_backup_text(const v1::StatusResponse& status) {
  return status.last_backup_unix_ms() == 0 ? "" : age_at_node(status, status.last_backup_unix_ms()) + " ago";
}

std::string certificate_expiry_text(const v1::StatusResponse& status) {
  if (status.certificate_expiry_unix_ms() == 0) return {};
  const std::int64_t left_ms = status.certificate_expiry_unix_ms() - status.now_unix_ms();
  return left_ms > 0 ? "the certificate expires in " + format_duration_ms(left_ms) : "the certificate has expired";
}

std::string slots_text(const v1::StatusResponse& status) {
  const std::string hung = status.slots_hung() == 0 ? "" : ", " + std::to_string(status.slots_hung()) + " hung";
  return std::to_string(status.slots_used()) + " of " + std::to_string(status.slots_total()) + " used" + hung;
}

void print_notices(session& context, const v1::StatusResponse& status) {
  for (const v1::OperatorNotice& notice : status.notices()) {
    context.out.print_line("");
    context.out.print_line((notice.is_urgent() ? "URGENT: " : "notice: ") + notice.text());
    context.out.print_line("  next: " + notice.command());
  }
}

/// Adds the leader's notices about workers, which report only to it.
void add_worker_notices(session& context, client& follower, v1::StatusResponse& status) {
  const auto cluster = follower.cluster_status();
  if (!cluster || cluster->leader_endpoint().empty()) return;
  const auto leader = context.connect_to(cluster->leader_endpoint(), std::chrono::seconds{2});
  const auto told = leader ? (*leader)->status() : leader.failure();
  if (!told) return;
  for (const v1::OperatorNotice& notice : told->notices()) {
    if (notice.kind() == "worker") *status.add_notices() = notice;
  }
}

int show_status(session& context) {
  const auto connection = context.any_connection();
  if (!connection) return context.failed_status;
  auto status = connection->status();
  if (!status) return fail(context, status.failure());
  // Only the node that gives tasks out knows who holds what.
  const bool is_follower = status->role() != "leader" && status->role() != "standalone";
  if (is_follower) add_worker_notices(context, *connection, *status);
  if (!context.out.is_table()) {
    auto value = schema::to_json(*status);
    for (const char* live : {"slots_total", "slots_used", "slots_hung", "hung_handlers", "workers_blocked"}) {
      if (is_follower) value.erase(live);
    }
    context.out.print_value(value);
    return 0;
  }
  context.out.print_fields(
      {{"node", connection->endpoint() + "  hived " + status->version() + "  " + status->role()},
       {"up", format_duration_ms(status->uptime_ms())},
       {"paused", status->is_paused() ? "nothing starts until you run hivectl hold release restore" : ""},
       {"workers", std::to_string(status->workers_active()) + " active, " + std::to_string(status->workers_draining()) +
                       " draining, " + std::to_string(status->workers_lost()) + " lost"},
       {"slots", is_follower ? "-" : slots_text(*status)},
       {"held up", held_up_text(*status)},
       {"parked", parked_text(*status)},
       {"plans", counts_text(*status)},
       {"events", events_text(*status) + ", " + plural(status->subscribers(), "subscriber")},
       {"webhooks", webhooks_text(*status)},
       {"storage", storage_text(*status)},
       {"history", history_depth_text(*status)},
       {"backup", last_backup_text(*status)},
       {"tls", certificate_expiry_text(*status)},
       {"files", files_text(*status)},
       {"warning", status->files().trouble()},
       {"clock", skew_text(status->clock_ahead_of_log_ms(), "the log's time, which drives timers")}});
  table rows{
      {"TYPE", "SCHEDULED", "BLOCKED", "QUEUED", "LEASED", "RUNNING", "COMPLETED", "FAILED", "CANCELED", "SKIPPED"},
      {}};
  for (const v1::TypeCounts& counts : status->tasks()) {
    std::vector<std::string> row{counts.type()};
    for (int state = v1::TASK_STATE_SCHEDULED; state <= v1::TASK_STATE_SKIPPED; ++state) {
      row.push_back(std::to_string(state < counts.by_state_size() ? counts.by_state(state) : 0));
    }
    rows.rows.push_back(row);
  }
  if (!rows.rows.empty()) {
    context.out.print_line("");
    context.out.print(rows);
  }
  print_notices(context, *status);
  return 0;
}

int show_health(session& context, core::health_question question) {
  const auto connection = context.any_connection();
  if (!connection) return context.failed_status;
  const auto status = connection->cluster_status();
  if (!status) return fail(context, status.failure());
  const auto problem = core::health_problem(question, *status);
  if (problem) return fail({errc::unavailable, *problem, {}}, "see hivectl cluster status");
  // Only the node's notices tell of a hung disk. A caller that may not read them gets the answer so far.
  if (const auto told = question == core::health_question::live ? v1::StatusResponse{} : connection->status()) {
    for (const v1::OperatorNotice& notice : told->notices()) {
      if (notice.kind() == "node") return fail({errc::unavailable, notice.text(), {}}, "see " + notice.command());
    }
  }
  return print_outcome(context, *status, "ok");
}

int check(session& context) {
  const auto connection = context.any_connection();
  if (!connection) return context.failed_status;
  const auto checked = connection->check();
  if (!checked) return fail(context, checked.failure());
  if (!context.out.is_table()) {
    context.out.print(*checked);
  } else {
    context.out.print_line(
        "checked " + plural(checked->tasks(), "task") + ", " + plural(checked->plans(), "plan") + ", " +
        plural(checked->workers(), "worker") + ", " + plural(checked->events(), "event") + ": " +
        (checked->violations().empty() ? "consistent"
                                       : plural(static_cast<std::uint64_t>(checked->violations_size()), "violation")));
    for (const std::string& violation : checked->violations()) context.out.print_line("  " + violation);
  }
  return checked->violations().empty() ? 0 : exit_status(errc::data_loss);
}

}  // namespace

void add_node_commands(CLI::App& app, session& context, const std::string& version) {
  auto* status = app.add_subcommand("status", "Show the node: workers, slots, tasks by type and state, storage.");
  on_chosen(*status, context, show_status);

  auto* health = app.add_subcommand(
      "health",
      "Check the health of one node, for load balancers and probes. Exits with 0, or with 16 and the reason.");
  health->require_subcommand(1);
  const auto ask = [&](const char* name, const char* help, core::health_question question) {
    health->add_subcommand(name, help)->callback([&context, question] {
      context.action = [&context, question] { return show_health(context, question); };
    });
  };
  ask("live", "Check that the node answers.", core::health_question::live);
  ask("ready", "Check that the node is the leader, knows the leader, or is standalone.", core::health_question::ready);
  ask("leader", "Check that the node accepts writes.", core::health_question::leader);

  auto* debug = app.add_subcommand("debug", "Inspect a node's storage.");
  debug->require_subcommand(1);
  auto* checking = debug->add_subcommand(
      "check", "Check the node's tables for consistency. Exits with 20 if they are inconsistent.");
  on_chosen(*checking, context, check);

  const auto told = std::make_shared<log_arguments>();
  auto* logged = debug->add_subcommand("log", "Print a data folder's write-ahead log: the newest commits, row by row.");
  logged->add_option("--data-dir", told->data_dir, "Data folder of a running or stopped node on this machine")
      ->required()
      ->type_name("DIR");
  logged->add_flag("--values", told->has_values, "Also print row values, including payloads and results");
  on_chosen(*logged, context, show_redo_log, told);

  auto* telling = app.add_subcommand("version", "Print the version.");
  telling->callback([&context, version] {
    context.action = [&context, version] {
      return print_outcome(context, {{"program", "hivectl"}, {"version", version}}, "hivectl " + version);
    };
  });
}

}  // namespace hive::hivectl
