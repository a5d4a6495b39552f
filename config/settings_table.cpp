#include "config/settings_table.hpp"

#include <algorithm>
#include <cctype>
#include <iterator>
#include <limits>
#include <utility>

#include "base/nearest_name.hpp"
#include "config/logging.hpp"

namespace hive::config {

namespace {

constexpr std::int64_t kib = 1LL << 10;
constexpr std::int64_t mib = 1LL << 20;
constexpr std::int64_t gib = 1LL << 30;
constexpr std::int64_t second_ms = 1'000;
constexpr std::int64_t hour_ms = 3'600 * second_ms;
constexpr std::int64_t day_ms = 24 * hour_ms;
constexpr std::int64_t year_ms = 365 * day_ms;

result<void> check_not_empty(const std::string& text, const std::string& name) {
  if (text.empty()) return error{errc::invalid_argument, name + " must not be empty", name};
  return {};
}

result<void> check_url(const std::string& text, const std::string& name) {
  if (text.empty() || text.starts_with("http://") || text.starts_with("https://")) return {};
  return error{errc::invalid_argument, name + " must begin with http:// or https://", name};
}

result<void> check_listen(const std::string& text, const std::string& name) {
  const result<endpoint> address = parse_endpoint(text, name);
  if (!address) return address.failure();
  return {};
}

result<void> check_listen_or_none(const std::string& text, const std::string& name) {
  return text.empty() ? result<void>{} : check_listen(text, name);
}

result<void> check_http_listen(const std::string& text, const std::string& name) {
  return text == "auto" ? result<void>{} : check_listen_or_none(text, name);
}

result<void> check_remote(const std::string& text, const std::string& name) {
  const result<endpoint> address = parse_endpoint(text, name);
  if (!address) return address.failure();
  if (address->port != 0) return {};
  return error{errc::invalid_argument, name + " must name a port from 1 to 65535, found \"" + text + "\"", name};
}

result<void> check_remotes(const std::string& text, const std::string& name) {
  const auto addresses = parse_endpoints(text, name);
  if (!addresses) return addresses.failure();
  return {};
}

result<void> check_own_endpoint(const std::string& text, const std::string& name) {
  return text.empty() ? result<void>{} : check_remote(text, name);
}

result<void> check_peer(const std::string& text, const std::string& name) {
  const result<peer> parsed = parse_peer(text, name);
  if (!parsed) return parsed.failure();
  return {};
}

result<void> check_one_of(const std::string& text, const std::string& name, const std::vector<std::string>& names) {
  if (std::find(names.begin(), names.end(), text) != names.end()) return {};
  const std::string near = nearest_name(text, names);
  return error{errc::invalid_argument,
               name + " must be one of " + quoted_list(names) + ", found \"" + text + "\"" +
                   (near.empty() ? "" : "; did you mean \"" + near + "\"?"),
               name};
}

result<void> check_level(const std::string& text, const std::string& name) {
  return check_one_of(text, name, log_levels());
}

result<void> check_format(const std::string& text, const std::string& name) {
  return check_one_of(text, name, {"text", "json"});
}

result<void> check_prefer(const std::string& text, const std::string& name) {
  return check_one_of(text, name, {"leader", "any"});
}

result<void> check_reads(const std::string& text, const std::string& name) {
  return check_one_of(text, name, {"local", "linearizable"});
}

const std::string allowed_components = "COMPONENT=LEVEL; components: ";

std::vector<setting> log_settings(log_config& log, const std::string& section, const std::string& prefix) {
  return {
      {section, prefix + "level", &log.level, "Level of all components that have none of their own.", 0, 0, check_level,
       quoted_list(log_levels())},
      {section, prefix + "components", &log.components, "Levels by component, such as \"ledger=debug\".", 0, 0,
       check_component_level, allowed_components + quoted_list(log_components())},
      {section, prefix + "format", &log.format, "Lines for people (text) or one JSON object a line (json).", 0, 0,
       check_format, "text, json"},
      {section, prefix + "file", &log.file, "File that lines are appended to; empty: standard error.", 0, 0, nullptr,
       "a path"},
  };
}

setting formerly(std::string name, setting entry) {
  entry.former_name = std::move(name);
  return entry;
}

std::vector<setting> node_section(node_config& config) {
  auto& node = config.node;
  return {
      {"node", "data_dir", &node.data_dir, "Folder of the node's data; made if it is missing.", 0, 0, check_not_empty,
       "a path"},
      {"node", "listen", &node.listen,
       "Address for clients and workers; port 0 takes a free one, written to ports.json in the data folder.", 0, 0,
       check_listen, "HOST:PORT; beyond loopback only with the files of [tls]"},
      {"node", "metrics_listen", &node.metrics_listen,
       "Address of the pages /metrics (Prometheus), /live, /ready and /leader (load balancers): plain HTTP, readable "
       "by anyone who reaches it; empty: none.",
       0, 0, check_listen_or_none, "HOST:PORT, on loopback unless metrics_beyond_loopback; or empty"},
      {"node", "metrics_beyond_loopback", &node.metrics_beyond_loopback,
       "Lets metrics_listen be any address of this machine, such as one of a private network: everybody who reaches it "
       "can read the pages, unencrypted."},
      {"node", "scheduler_threads", &node.scheduler_threads, "Threads that run actors.", 2, 4},
      formerly(
          "tls.connections_max",
          {"node", "connections_max", &node.connections_max,
           "Most connections at once; more are refused. Each takes a descriptor; fewer are taken, and the log says "
           "so, "
           "where the limit of descriptors allows fewer.",
           1, 100'000}),
      formerly("tls.handshake_ms",
               {"node", "handshake_ms", &node.handshake_ms,
                "A connection that has not finished its handshake by then is closed.", 100, 60 * second_ms}),
      formerly("tls.idle_ms", {"node", "idle_ms", &node.idle_ms,
                               "A connection from which nothing comes for so long, not even a heartbeat, is closed.",
                               2 * second_ms, hour_ms}),
  };
}

std::vector<setting> http_section(node_config& config) {
  auto& http = config.http;
  return {
      {"http", "listen", &http.listen,
       "Address of the HTTP API, which speaks TLS (https) if node.listen does. auto: 127.0.0.1, at the port after that "
       "of node.metrics_listen (without "
       "one: two after that of node.listen), or a free one if that is taken; ports.json in the data folder says which. "
       "Empty: none.",
       0, 0, check_http_listen, "HOST:PORT, beyond loopback only with the files of [tls]; auto or empty"},
      {"http", "connections_max", &http.connections_max,
       "Most connections at once; beyond it the one that has been idle longest is closed for the new one.", 1, 100'000},
      {"http", "body_bytes_max", &http.body_bytes_max, "Longest body of a request.", 64 * kib, gib},
      {"http", "requests_per_second_max", &http.requests_per_second_max,
       "Requests a second that each token and each certificate may make at this node, a second's worth at once; beyond "
       "it they get status 429. Users of this machine are not counted. 0: no limit.",
       0, 1'000'000},
  };
}

std::vector<setting> outgoing_sections(node_config& config) {
  return {
      {"webhooks", "allow_private_addresses", &config.webhooks.allow_private_addresses,
       "Whether webhooks may post to this machine and to private networks. Who may make webhooks could reach there "
       "what is not meant for them."},
      {"tracing", "endpoint", &config.tracing.endpoint,
       "Where spans of tasks and plans are sent, by OTLP over HTTP with JSON, such as http://127.0.0.1:4318/v1/traces. "
       "Empty: nothing is traced.",
       0, 0, check_url, "a URL; empty: none"},
  };
}

std::vector<setting> plain_section(node_config& config) {
  auto& plain = config.plain;
  return {
      {"plain", "users", &plain.users,
       "Users of this machine that are served without TLS besides the node's own user and root: at node.listen without "
       "[tls], and by the HTTP API. Whoever may create tasks "
       "runs "
       "programs as the user of the workers.",
       0, 0, check_not_empty, "a name or number"},
      {"plain", "trust_loopback", &plain.trust_loopback,
       "Serves everybody who can connect from this machine without TLS."},
  };
}

std::vector<setting> tls_section(node_config& config) {
  auto& tls = config.tls;
  return {
      {"tls", "certificate", &tls.certificate,
       "PEM file with the node's certificate; with it node.listen speaks TLS only, and clients need certificates too. "
       "http.listen then speaks TLS as well. A file that is replaced is used for new connections within seconds.",
       0, 0, nullptr, "a path; empty: no TLS"},
      {"tls", "key", &tls.key, "PEM file with its private key, without a pass phrase; nobody else should read it.", 0,
       0, nullptr, "a path"},
      {"tls", "authority", &tls.authority,
       "PEM file with the certificate of the authority that issued the node's and all clients' certificates; may hold "
       "several.",
       0, 0, nullptr, "a path"},
  };
}

std::vector<setting> cluster_section(node_config& config) {
  auto& cluster = config.cluster;
  return {
      {"cluster", "name", &cluster.name,
       "Name of the cluster; all its nodes have the same. Empty: the node stands alone.", 0, 0, nullptr,
       "a name; empty: no cluster"},
      {"cluster", "node_id", &cluster.node_id,
       "Number of this node in its cluster, never used for another one, not even for this one after its data were "
       "lost; "
       "0: no cluster.",
       0, std::numeric_limits<std::int64_t>::max()},
      {"cluster", "endpoint", &cluster.endpoint,
       "Where clients, workers and the other nodes reach this node; empty: as node.listen.", 0, 0, check_own_endpoint,
       "HOST:PORT or empty"},
      {"cluster", "peers", &cluster.peers,
       "All founding members, this one too, the same on each. New nodes found the cluster once all are there. Empty: "
       "it waits "
       "for hivectl cluster add or init.",
       0, 0, check_peer, "NODE_ID=HOST:PORT"},
      {"cluster", "election_ms", &cluster.election_ms,
       "A follower that hears nothing of a leader for one to two times this long calls an election; at once if the "
       "leader's process is gone.",
       50, 60 * second_ms},
      {"cluster", "heartbeat_ms", &cluster.heartbeat_ms, "How often a leader without news shows that it lives.", 10,
       10 * second_ms},
  };
}

setting or_zero(setting entry) {
  entry.is_zero_allowed = true;
  return entry;
}

std::vector<setting> storage_sections(node_config& config) {
  auto& storage = config.storage;
  auto& ledger = config.ledger;
  return {
      {"storage", "map_bytes_max", &storage.map_bytes_max,
       "Most that the database may grow to. Address space, not memory or disk; new work is refused near it.", 64 * mib,
       16'384 * gib},
      or_zero({"storage", "keep_bytes_max", &storage.keep_bytes_max,
               "While the tables take more than this, the tasks and plans that ended first are purged before "
               "tasks.retention_ms, and the oldest events. 0: they are not. In a cluster the leader's setting counts.",
               16 * mib, 16'384 * gib}),
      {"storage", "readers_max", &storage.readers_max, "Read transactions open at once.", 16, 8'192},
      {"ledger", "batch_commands_max", &ledger.batch_commands_max, "Most commands in one commit.", 1, 100'000},
      {"ledger", "batch_bytes_max", &ledger.batch_bytes_max, "Most bytes of commands in one commit.", 64 * kib, gib},
      {"ledger", "inflight_commands_max", &ledger.inflight_commands_max,
       "Commands accepted and not yet answered; beyond it new ones are refused with resource_exhausted.", 1,
       10'000'000},
      {"ledger", "inflight_bytes_max", &ledger.inflight_bytes_max, "The same in bytes.", mib, 64 * gib},
  };
}

std::vector<setting> work_sections(node_config& config) {
  auto& tasks = config.tasks;
  auto& plans = config.plans;
  return {
      {"tasks", "payload_bytes_max", &tasks.payload_bytes_max, "Most bytes of a task's payload, and of its result.",
       1 * kib, 8 * mib},
      {"tasks", "log_bytes_max", &tasks.log_bytes_max,
       "Output kept of one task; what is over is dropped, and the task says so.", 0, 256 * mib},
      {"tasks", "retention_ms", &tasks.retention_ms,
       "Finished tasks and plans, and workers that ended, are purged after this.", second_ms, 10 * year_ms},
      {"tasks", "cancel_grace_ms", &tasks.cancel_grace_ms,
       "A canceled task whose worker confirms nothing ends as canceled after this.", 0, hour_ms},
      {"tasks", "retry_attempts", &tasks.retry_attempts, "Attempts of a task whose retry policy names no number.", 1,
       1'000},
      {"tasks", "backoff_initial_ms", &tasks.backoff_initial_ms,
       "Wait before the second attempt, where the retry policy names none.", 1, day_ms},
      {"tasks", "backoff_max_ms", &tasks.backoff_max_ms,
       "Longest wait between attempts, where the retry policy names none.", 1, 30 * day_ms},
      {"tasks", "poison_workers_lost", &tasks.poison_workers_lost,
       "A task that was running on this many workers in a row when they were lost fails as poison.", 1, 1'000},
      {"tasks", "returns_max", &tasks.returns_max, "A task that workers give back so many times in a row fails.", 1,
       1'000'000},
      {"plans", "steps_max", &plans.steps_max, "Most steps of one plan.", 1, 1'000'000},
      {"plans", "upload_bytes_max", &plans.upload_bytes_max, "Most bytes of a plan that is sent in parts.", mib,
       16 * gib},
      {"plans", "uploads_max", &plans.uploads_max, "Plans that may arrive in parts at once.", 1, 1'000},
      {"plans", "upload_ms", &plans.upload_ms, "A plan that has not arrived whole by then is dropped.", second_ms,
       day_ms},
  };
}

std::vector<setting> session_sections(node_config& config) {
  auto& workers = config.workers;
  auto& events = config.events;
  return {
      {"workers", "heartbeat_interval_ms", &workers.heartbeat_interval_ms, "How often a worker is told to report.", 50,
       60 * second_ms},
      {"workers", "grace_ms", &workers.grace_ms,
       "A worker that is silent or disconnected for so long is lost, and its tasks are queued again.", 100, hour_ms},
      {"workers", "workers_max", &workers.workers_max, "Most workers registered.", 1, 1'000'000},
      {"events", "retention_ms", &events.retention_ms, "Events are purged after this.", second_ms, 10 * year_ms},
      {"events", "events_max", &events.events_max, "Most events kept; the oldest are purged first.", 1'000,
       10'000'000'000},
      {"events", "subscribers_max", &events.subscribers_max, "Most subscribers at once.", 1, 1'000'000},
      {"events", "ack_timeout_ms", &events.ack_timeout_ms,
       "A subscriber that acknowledges nothing for so long is dropped; it may come back with its cursor.", second_ms,
       hour_ms},
  };
}

void add(std::vector<setting>& all, std::vector<setting> more) {
  all.insert(all.end(), std::make_move_iterator(more.begin()), std::make_move_iterator(more.end()));
}

}  // namespace

std::vector<setting> settings_of(node_config& config) {
  std::vector<setting> all = node_section(config);
  add(all, http_section(config));
  add(all, outgoing_sections(config));
  add(all, plain_section(config));
  add(all, tls_section(config));
  add(all, cluster_section(config));
  add(all, log_settings(config.log, "log", ""));
  add(all, storage_sections(config));
  add(all, work_sections(config));
  add(all, session_sections(config));
  return all;
}

std::vector<setting> settings_of(client_config& config) {
  std::vector<setting> all{
      {"client", "endpoint", &config.endpoint,
       "Address of the node; of a cluster those of some or all nodes, separated by commas.", 0, 0, check_remotes,
       "HOST:PORT[,HOST:PORT...]", "HIVE_ENDPOINT"},
      {"client", "prefer", &config.prefer,
       "Connects to the node that leads and follows it (leader), or stays at the first node that answers (any): for "
       "programs that only read or subscribe, since other nodes refuse changes with not_leader.",
       0, 0, check_prefer, "leader, any"},
      {"client", "reads", &config.reads,
       "Reads show what the node knows, which at a node that does not lead may be a little old (local), or everything "
       "that was acknowledged anywhere before (linearizable, one more round trip).",
       0, 0, check_reads, "local, linearizable"},
      {"client", "request_timeout_ms", &config.request_timeout_ms, "Longest wait for the answer to one try.", 10,
       hour_ms},
      {"client", "total_timeout_ms", &config.total_timeout_ms, "Longest time of a call with its retries.", 10, day_ms},
      {"client", "inflight_max", &config.inflight_max, "Calls in flight; more wait their turn.", 1, 100'000},
      {"client", "is_coalescing", &config.is_coalescing, "Sends calls that are in flight together as one message."},
      {"client", "token_file", &config.token_file,
       "A copy of the token file (token in the data folder) of a node without TLS that does not serve this user.", 0, 0,
       nullptr, "a path; empty: none"},
      {"client", "tls_certificate", &config.tls_certificate,
       "PEM file with this program's certificate; with it the node must speak TLS.", 0, 0, nullptr,
       "a path; empty: no TLS"},
      {"client", "tls_key", &config.tls_key, "PEM file with its private key.", 0, 0, nullptr, "a path"},
      {"client", "tls_authority", &config.tls_authority,
       "PEM file with the certificate of the authority that issued the node's certificate.", 0, 0, nullptr, "a path"},
      {"client", "tls_server_name", &config.tls_server_name,
       "Host name or address that the node's certificate must be for; empty: the host of the endpoint.", 0, 0, nullptr,
       "a name"},
  };
  add(all, log_settings(config.log, "client", "log_"));
  return all;
}

std::uint64_t value_of(const setting& entry) {
  if (const auto* small = std::get_if<std::uint32_t*>(&entry.field)) return **small;
  if (const auto* large = std::get_if<std::uint64_t*>(&entry.field)) return **large;
  return static_cast<std::uint64_t>(**std::get_if<std::int64_t*>(&entry.field));  // no setting has a minimum below 0
}

std::string quoted_list(const std::vector<std::string>& names) {
  std::string list;
  for (const std::string& name : names) list += (list.empty() ? "" : ", ") + name;
  return list;
}

std::string full_name(const setting& entry) { return entry.section + "." + entry.name; }

std::string variable_name(const setting& entry) {
  std::string name = "HIVE_" + entry.section + "_" + entry.name;
  std::transform(name.begin(), name.end(), name.begin(),
                 [](char letter) { return static_cast<char>(std::toupper(static_cast<unsigned char>(letter))); });
  return name;
}

std::string kind_name(const setting& entry) {
  if (std::holds_alternative<bool*>(entry.field)) return "true or false";
  if (std::holds_alternative<std::string*>(entry.field)) return "a string";
  if (std::holds_alternative<std::vector<std::string>*>(entry.field)) return "a list of strings";
  return "an integer";
}

std::string unit_name(const setting& entry) {
  if (entry.name.ends_with("_ms")) return "ms";
  if (entry.name.ends_with("bytes_max")) return "bytes";
  return {};
}

std::string toml_quoted(std::string_view text) {
  constexpr std::string_view digits = "0123456789ABCDEF";
  std::string quoted = "\"";
  for (const char letter : text) {
    const auto byte = static_cast<unsigned char>(letter);
    if (letter == '"' || letter == '\\') {
      quoted += '\\';
      quoted += letter;
    } else if (byte < 0x20 || byte == 0x7F) {
      quoted += "\\u00";
      quoted += digits[byte >> 4];
      quoted += digits[byte & 0xF];
    } else {
      quoted += letter;
    }
  }
  return quoted + '"';
}

std::string toml_value(const setting& entry) {
  if (const auto* flag = std::get_if<bool*>(&entry.field)) return **flag ? "true" : "false";
  if (const auto* text = std::get_if<std::string*>(&entry.field)) return toml_quoted(**text);
  if (const auto* list = std::get_if<std::vector<std::string>*>(&entry.field)) {
    std::string items;
    for (const std::string& item : **list) items += (items.empty() ? "" : ", ") + toml_quoted(item);
    return "[" + items + "]";
  }
  return std::to_string(value_of(entry));
}

std::vector<std::string> section_names(const std::vector<setting>& settings) {
  std::vector<std::string> names;
  for (const setting& entry : settings) {
    if (names.empty() || names.back() != entry.section) names.push_back(entry.section);
  }
  return names;
}

}  // namespace hive::config
