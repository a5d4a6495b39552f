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

result<void> check_public_url(const std::string& text, const std::string& name) {
  if (auto checked = check_url(text, name); !checked || text.empty()) return checked;
  const std::string rest = text.substr(text.find("://") + 3);
  const auto is_allowed = [](unsigned char letter) {
    return std::isalnum(letter) != 0 ||
           std::string_view{"-._~:/[]"}.find(static_cast<char>(letter)) != std::string::npos;
  };
  const bool has_host = !rest.empty() && rest.front() != '/' && rest.front() != ':';
  if (has_host && rest.find("//") == std::string::npos && std::all_of(rest.begin(), rest.end(), is_allowed)) return {};
  return error{errc::invalid_argument,
               name + " must be a URL without a user, query or escapes, such as https://example.org/hive", name};
}

result<void> check_host_name(const std::string& text, const std::string& name) {
  const auto is_allowed = [](unsigned char letter) {
    return std::isalnum(letter) != 0 || letter == '-' || letter == '.' || letter == '_';
  };
  if (!text.empty() && std::all_of(text.begin(), text.end(), is_allowed)) return {};
  return error{errc::invalid_argument,
               name + " must list host names without a scheme, port or wildcard, found \"" + text + "\"", name};
}

result<void> check_origin(const std::string& text, const std::string& name) {
  const bool is_url = !text.empty() && check_public_url(text, name);
  if (is_url && text.find('/', text.find("://") + 3) == std::string::npos) return {};
  return error{
      errc::invalid_argument,
      name + " must list origins such as https://app.example.org, without a path or wildcard, found \"" + text + "\"",
      name};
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

result<void> check_polling(const std::string& text, const std::string& name) {
  return check_one_of(text, name, {"auto", "on", "off"});
}

constexpr const char* allowed_components = "COMPONENT=LEVEL; components: ";

std::vector<setting> log_settings(log_config& log, const std::string& section, const std::string& prefix) {
  return {
      {section, prefix + "level", &log.level, "Default log level.", 0, 0, check_level, quoted_list(log_levels())},
      {section, prefix + "components", &log.components, "Log levels for single components, such as \"ledger=debug\".",
       0, 0, check_component_level, allowed_components + quoted_list(log_components())},
      {section, prefix + "format", &log.format, "Log format: plain text, or one JSON object per line.", 0, 0,
       check_format, "text, json"},
      {section, prefix + "file", &log.file, "File to append the log to. Empty means standard error.", 0, 0, nullptr,
       "a path"},
  };
}

std::vector<setting> node_section(node_config& config) {
  auto& node = config.node;
  return {
      {"node", "data_dir", &node.data_dir, "Data directory; created if it is missing.", 0, 0, check_not_empty,
       "a path"},
      {"node", "listen", &node.listen,
       "Address for clients, workers and other nodes. Port 0 picks a free port and writes it to ports.json in the data "
       "directory.",
       0, 0, check_listen, "HOST:PORT; loopback only, unless [tls] is set"},
      {"node", "metrics_listen", &node.metrics_listen,
       "Address for /metrics, /live, /ready and /leader, served without TLS or authentication. Empty disables them.", 0,
       0, check_listen_or_none, "empty or HOST:PORT; loopback only, unless metrics_beyond_loopback is set"},
      {"node", "metrics_beyond_loopback", &node.metrics_beyond_loopback,
       "Allow a metrics_listen address other than loopback. Anyone who can reach it can read the metrics."},
      {"node", "scheduler_threads", &node.scheduler_threads, "Number of threads that run actors.", 2, 4},
      {"node", "polling", &node.polling,
       "Whether threads look for the next request instead of sleeping, which trades CPU time for latency. With on, "
       "they can keep two cores busy, even under a CPU quota. With auto, the node chooses; it currently does not poll.",
       0, 0, check_polling, "auto, on, off"},
      {"node", "connections_max", &node.connections_max,
       "Maximum number of native connections. The node lowers it, with a warning, if it has too few file descriptors.",
       1, 100'000},
      {"node", "handshake_ms", &node.handshake_ms, "Timeout for a connection's handshake.", 100, 60 * second_ms},
      {"node", "idle_ms", &node.idle_ms, "Close a connection that sends nothing, not even a heartbeat, for this long.",
       2 * second_ms, hour_ms},
  };
}

std::vector<setting> http_section(node_config& config) {
  auto& http = config.http;
  return {
      {"http", "listen", &http.listen,
       "Address of the HTTP API and dashboard; uses HTTPS if [tls] is set. Empty disables it. With auto, the node uses "
       "127.0.0.1 and the metrics port plus 1 (without metrics: the node.listen port plus 2), or a free port if that "
       "one is taken; see ports.json in the data directory.",
       0, 0, check_http_listen, "auto, empty or HOST:PORT; loopback only, unless [tls] or without_tls is set"},
      {"http", "connections_max", &http.connections_max,
       "Maximum number of HTTP connections. At the limit, a new one replaces the one that has been idle longest.", 1,
       100'000},
      {"http", "body_bytes_max", &http.body_bytes_max, "Maximum size of a request body.", 64 * kib, gib},
      {"http", "requests_per_second_max", &http.requests_per_second_max,
       "Rate limit per token or certificate on this node, with bursts of one second's worth. Excess requests get "
       "status 429. Local users are exempt. 0 disables it.",
       0, 1'000'000},
      {"http", "stream_bytes_max", &http.stream_bytes_max,
       "Memory for the unread data of all event streams and logs together. At the limit, the clients that are furthest "
       "behind are disconnected.",
       mib, 64 * gib},
      {"http", "public_url", &http.public_url,
       "URL under which a reverse proxy publishes the dashboard and the API, such as https://example.org/hive. The "
       "node "
       "then accepts that host, origin and path.",
       0, 0, check_public_url, "empty or http(s)://HOST[:PORT][/PATH]"},
      {"http", "allowed_hosts", &http.allowed_hosts,
       "Further names under which clients reach the API over plain HTTP, such as the name of a container or service.",
       0, 0, check_host_name, "host names"},
      {"http", "task_token_origins", &http.task_token_origins,
       "Origins of the web pages that may follow a task with a task token, such as https://app.example.org. They can "
       "use nothing else of the API.",
       0, 0, check_origin, "http(s)://HOST[:PORT]"},
      {"http", "trust_local_users", &http.trust_local_users,
       "Give all roles to requests without a token from root, the node's user and the users in [plain]. Turn it off "
       "if a proxy on this machine passes requests on."},
      {"http", "without_tls", &http.without_tls,
       "Serve plain HTTP at any address, even if [tls] is set. Tokens then cross the network unencrypted. This turns "
       "trust_local_users off, so every request to the API needs a token."},
  };
}

std::vector<setting> oidc_section(node_config& config) {
  auto& oidc = config.oidc;
  return {
      {"oidc", "issuers_file", &oidc.issuers_file,
       "TOML file with the issuers whose JWTs the HTTP API accepts, and the rules that give them roles.", 0, 0, nullptr,
       "a path or empty"},
      {"oidc", "clock_skew_ms", &oidc.clock_skew_ms,
       "How far an issuer's clock may be ahead of the node's. It does not extend a token's expiry.", 0,
       600 * second_ms},
      {"oidc", "keys_refresh_ms", &oidc.keys_refresh_ms, "Interval between routine reads of an issuer's keys.", 100,
       day_ms},
      {"oidc", "keys_retry_ms", &oidc.keys_retry_ms,
       "Minimum pause before an issuer's keys are read again, after a failure or for a token with an unknown key.", 10,
       60 * second_ms},
  };
}

std::vector<setting> outgoing_sections(node_config& config) {
  return {
      {"webhooks", "allow_private_addresses", &config.webhooks.allow_private_addresses,
       "Allow webhooks to loopback and private networks. Anyone who can create a webhook can then send requests to "
       "internal services."},
      {"webhooks", "ca_file", &config.webhooks.ca_file,
       "PEM file with CA certificates to trust for https webhooks, besides the system's bundle or SSL_CERT_FILE.", 0, 0,
       nullptr, "a path or empty"},
      {"webhooks", "proxy", &config.webhooks.proxy,
       "HTTP proxy for webhooks, such as http://proxy.example.org:3128. Proxy environment variables are ignored.", 0, 0,
       check_url, "a URL or empty"},
      {"tracing", "endpoint", &config.tracing.endpoint,
       "URL of an OTLP/HTTP collector that accepts JSON, such as http://127.0.0.1:4318/v1/traces. Empty disables "
       "tracing.",
       0, 0, check_url, "a URL or empty"},
      {"tracing", "ca_file", &config.tracing.ca_file,
       "PEM file with CA certificates to trust for the collector, besides the system's bundle or SSL_CERT_FILE.", 0, 0,
       nullptr, "a path or empty"},
      {"tracing", "proxy", &config.tracing.proxy, "HTTP proxy for the collector.", 0, 0, check_url, "a URL or empty"},
      {"testing", "skip_time", &config.testing.skip_time,
       "For tests only: whenever no task is queued or running, move the node's clock to the end of the next wait. "
       "Never use it with data that you need."},
  };
}

std::vector<setting> plain_section(node_config& config) {
  auto& plain = config.plain;
  return {
      {"plain", "users", &plain.users,
       "Local users to accept besides root and the node's own user, on the HTTP API and, without TLS, on node.listen. "
       "They can run programs as the workers' user.",
       0, 0, check_not_empty, "user names or ids"},
      {"plain", "trust_loopback", &plain.trust_loopback, "Accept every local user without authentication."},
  };
}

std::vector<setting> tls_section(node_config& config) {
  auto& tls = config.tls;
  return {
      {"tls", "certificate", &tls.certificate,
       "PEM file with the node's certificate. Setting it makes node.listen and http.listen accept only TLS. A replaced "
       "file is reloaded within seconds.",
       0, 0, nullptr, "a path or empty"},
      {"tls", "key", &tls.key,
       "PEM file with the node's private key, without a passphrase. Only the node's user should be able to read it.", 0,
       0, nullptr, "a path"},
      {"tls", "authority", &tls.authority, "PEM file with the CA certificates that the node trusts.", 0, 0, nullptr,
       "a path"},
  };
}

std::vector<setting> cluster_section(node_config& config) {
  auto& cluster = config.cluster;
  return {
      {"cluster", "name", &cluster.name, "Name of the cluster, the same on all members. Empty means a standalone node.",
       0, 0, nullptr, "a name or empty"},
      {"cluster", "node_id", &cluster.node_id,
       "This node's unique id in the cluster; 0 for a standalone node. A member that lost its data keeps its id and "
       "rejoins with hivectl cluster replace.",
       0, std::numeric_limits<std::int64_t>::max()},
      {"cluster", "endpoint", &cluster.endpoint,
       "Address at which clients, workers and other nodes reach this node. Empty means node.listen.", 0, 0,
       check_own_endpoint, "HOST:PORT or empty"},
      {"cluster", "peers", &cluster.peers,
       "All founding members, including this node. They create the cluster once all are up; remove the setting "
       "afterwards. If empty, a new node waits for hivectl cluster add or init.",
       0, 0, check_peer, "NODE_ID=HOST:PORT"},
      {"cluster", "election_ms", &cluster.election_ms,
       "Election timeout. A follower calls an election after one to two times this long without hearing the leader, or "
       "at once if the leader's process has died.",
       50, 60 * second_ms},
      {"cluster", "heartbeat_ms", &cluster.heartbeat_ms, "Interval between the leader's heartbeats.", 10,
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
       "Maximum size of the database; new work is refused near it. This reserves address space, not memory or disk.",
       64 * mib, 16'384 * gib},
      or_zero({"storage", "keep_bytes_max", &storage.keep_bytes_max,
               "Above this database size, purge the oldest finished tasks, plans and events before their retention "
               "ends. Setting it, even to 0 for no limit, replaces the default of keep_percent_max. In a cluster, the "
               "leader's value applies.",
               16 * mib, 16'384 * gib}),
      or_zero({"storage", "keep_percent_max", &storage.keep_percent_max,
               "Purge history early once the database takes this share of its room: map_bytes_max, or the disk space "
               "that it can use if that is less. 0 disables it. Unless a limit is set, a new cluster also purges at "
               "42% of that disk space.",
               10, 90}),
      {"storage", "readers_max", &storage.readers_max, "Maximum number of concurrent read transactions.", 16, 8'192},
      {"ledger", "batch_commands_max", &ledger.batch_commands_max, "Maximum number of commands in one commit.", 1,
       100'000},
      {"ledger", "batch_bytes_max", &ledger.batch_bytes_max, "Maximum size of the commands in one commit.", 64 * kib,
       gib},
      {"ledger", "inflight_commands_max", &ledger.inflight_commands_max,
       "Maximum number of commands waiting to be committed. Further ones are refused with resource_exhausted.", 1,
       10'000'000},
      {"ledger", "inflight_bytes_max", &ledger.inflight_bytes_max,
       "Maximum size of the commands waiting to be committed.", mib, 64 * gib},
  };
}

std::vector<setting> work_sections(node_config& config) {
  auto& tasks = config.tasks;
  auto& plans = config.plans;
  return {
      {"tasks", "payload_bytes_max", &tasks.payload_bytes_max, "Maximum size of a task's payload, and of its result.",
       1 * kib, 8 * mib},
      {"tasks", "log_bytes_max", &tasks.log_bytes_max,
       "Maximum size of a task's log. A longer log loses its end or middle, and is marked as truncated.", 0, 256 * mib},
      {"tasks", "retention_ms", &tasks.retention_ms,
       "How long to keep finished tasks and plans, and the records of departed workers.", second_ms, 10 * year_ms},
      {"tasks", "cancel_grace_ms", &tasks.cancel_grace_ms,
       "How long to wait for a worker to confirm a cancel before the task is marked canceled anyway.", 0, hour_ms},
      {"tasks", "retry_attempts", &tasks.retry_attempts,
       "Default number of attempts per task, including the first. Unless it is set, only commands get 3, and other "
       "tasks 10.",
       1, 1'000},
      {"tasks", "backoff_initial_ms", &tasks.backoff_initial_ms, "Default backoff before the first retry.", 1, day_ms},
      {"tasks", "backoff_max_ms", &tasks.backoff_max_ms, "Default maximum backoff between attempts.", 1, 30 * day_ms},
      {"tasks", "poison_workers_lost", &tasks.poison_workers_lost,
       "Fail a task as poison after this many workers in a row were lost while running it.", 1, 1'000},
      {"tasks", "returns_max", &tasks.returns_max,
       "Fail a task after workers have returned it this many times in a row.", 1, 1'000'000},
      {"plans", "steps_max", &plans.steps_max, "Maximum number of steps in a plan.", 1, 1'000'000},
      {"plans", "upload_bytes_max", &plans.upload_bytes_max, "Maximum size of a plan that is uploaded in parts.", mib,
       16 * gib},
      {"plans", "uploads_max", &plans.uploads_max, "Maximum number of concurrent plan uploads.", 1, 1'000},
      {"plans", "upload_ms", &plans.upload_ms, "Timeout for a plan upload.", second_ms, day_ms},
  };
}

std::vector<setting> session_sections(node_config& config) {
  auto& workers = config.workers;
  auto& events = config.events;
  return {
      {"workers", "heartbeat_interval_ms", &workers.heartbeat_interval_ms, "Interval between a worker's heartbeats.",
       50, 60 * second_ms},
      {"workers", "grace_ms", &workers.grace_ms,
       "How long a worker can be silent or disconnected before it is declared lost and its tasks are requeued.", 100,
       hour_ms},
      {"workers", "workers_max", &workers.workers_max, "Maximum number of registered workers.", 1, 1'000'000},
      {"events", "retention_ms", &events.retention_ms, "How long to keep events.", second_ms, 10 * year_ms},
      {"events", "events_max", &events.events_max, "Maximum number of events to keep. The oldest are purged first.",
       1'000, 10'000'000'000},
      {"events", "subscribers_max", &events.subscribers_max, "Maximum number of subscribers.", 1, 1'000'000},
      {"events", "ack_timeout_ms", &events.ack_timeout_ms,
       "Drop a subscriber that acknowledges nothing for this long. It can resume from its cursor.", second_ms, hour_ms},
  };
}

std::vector<setting> files_section(node_config& config) {
  auto& files = config.files;
  return {
      {"files", "store", &files.store,
       "A folder, or s3://BUCKET/PREFIX. All members of a cluster must reach the same store. If empty, a single node "
       "uses the folder files in node.data_dir, and a cluster refuses files.",
       0, 0, nullptr, "a path, an s3:// URL or empty"},
      {"files", "s3_endpoint", &files.s3_endpoint,
       "URL of the S3 server, without the bucket. If empty, AWS_ENDPOINT_URL_S3 or AWS_ENDPOINT_URL.", 0, 0, check_url,
       "a URL or empty"},
      {"files", "s3_region", &files.s3_region,
       "Region for signing S3 requests. If empty, AWS_REGION, AWS_DEFAULT_REGION or us-east-1. A node with both "
       "files.s3_endpoint and files.s3_keys_file ignores all AWS_* variables.",
       0, 0, nullptr, "a name or empty"},
      {"files", "s3_keys_file", &files.s3_keys_file,
       "File with the line ACCESS_KEY:SECRET_KEY, and for temporary keys a second line, session_token=TOKEN. Changes "
       "apply without a restart. If empty, the node uses web identity or AWS_ACCESS_KEY_ID.",
       0, 0, nullptr, "a path or empty"},
      {"files", "s3_role_arn", &files.s3_role_arn,
       "Role to assume with the web identity token. If empty, AWS_ROLE_ARN.", 0, 0, nullptr, "an ARN or empty"},
      {"files", "s3_web_identity_token_file", &files.s3_web_identity_token_file,
       "File with an OIDC token, which the node exchanges for temporary S3 keys. If empty, "
       "AWS_WEB_IDENTITY_TOKEN_FILE.",
       0, 0, nullptr, "a path or empty"},
      {"files", "s3_sts_endpoint", &files.s3_sts_endpoint,
       "URL of the token service (STS) for web identity. If empty, AWS_ENDPOINT_URL_STS or AWS_ENDPOINT_URL.", 0, 0,
       check_url, "a URL or empty"},
      {"files", "s3_proxy", &files.s3_proxy,
       "HTTP proxy for the S3 server and the token service. Proxy environment variables are ignored.", 0, 0, check_url,
       "a URL or empty"},
      {"files", "s3_ca_file", &files.s3_ca_file, "PEM file with further CA certificates to trust for the S3 server.", 0,
       0, nullptr, "a path or empty"},
      or_zero({"files", "bytes_max", &files.bytes_max,
               "Maximum size of all files. Above it, the oldest cache entries are dropped, and then uploads are "
               "refused. 0 means half of the folder's disk, and no limit for S3.",
               mib, 1'048'576 * gib}),
      {"files", "hold_ms", &files.hold_ms, "How long to keep an upload that nothing uses.", second_ms, year_ms},
  };
}

void add(std::vector<setting>& all, std::vector<setting> more) {
  all.insert(all.end(), std::make_move_iterator(more.begin()), std::make_move_iterator(more.end()));
}

}  // namespace

std::vector<setting> settings_of(node_config& config) {
  std::vector<setting> all = node_section(config);
  add(all, http_section(config));
  add(all, oidc_section(config));
  add(all, outgoing_sections(config));
  add(all, plain_section(config));
  add(all, tls_section(config));
  add(all, cluster_section(config));
  add(all, log_settings(config.log, "log", ""));
  add(all, storage_sections(config));
  add(all, files_section(config));
  add(all, work_sections(config));
  add(all, session_sections(config));
  return all;
}

std::vector<setting> settings_of(client_config& config) {
  std::vector<setting> all{
      {"client", "endpoint", &config.endpoint, "Address of the node. For a cluster, list several, separated by commas.",
       0, 0, check_remotes, "HOST:PORT[,HOST:PORT...]", "HIVE_ENDPOINT"},
      {"client", "prefer", &config.prefer,
       "With leader, connect to the leader and follow it. With any, stay at the first node that answers; followers "
       "refuse writes with not_leader.",
       0, 0, check_prefer, "leader, any"},
      {"client", "reads", &config.reads,
       "Local reads can be stale on a follower. Linearizable reads see every acknowledged write, at the cost of one "
       "more round trip.",
       0, 0, check_reads, "local, linearizable"},
      {"client", "request_timeout_ms", &config.request_timeout_ms, "Timeout for one attempt of a request.", 10,
       hour_ms},
      {"client", "total_timeout_ms", &config.total_timeout_ms, "Timeout for a call, including its retries.", 10,
       day_ms},
      {"client", "inflight_max", &config.inflight_max, "Maximum number of calls in flight. Further calls wait.", 1,
       100'000},
      {"client", "is_coalescing", &config.is_coalescing, "Batch concurrent calls into one message."},
      {"client", "token_file", &config.token_file,
       "Path to a copy of the node token (the file token in its data directory), for a node without TLS that does not "
       "accept this user.",
       0, 0, nullptr, "a path or empty"},
      {"client", "tls_certificate", &config.tls_certificate,
       "PEM file with the client's certificate. Setting it enables TLS.", 0, 0, nullptr, "a path or empty"},
      {"client", "tls_key", &config.tls_key, "PEM file with the client's private key.", 0, 0, nullptr, "a path"},
      {"client", "tls_authority", &config.tls_authority,
       "PEM file with the CA certificate that signed the node's certificate.", 0, 0, nullptr, "a path"},
      {"client", "tls_server_name", &config.tls_server_name,
       "Name or address to expect in the node's certificate. Empty means the endpoint's host.", 0, 0, nullptr,
       "a name"},
  };
  add(all, log_settings(config.log, "client", "log_"));
  return all;
}

}  // namespace hive::config
