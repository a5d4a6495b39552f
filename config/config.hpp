#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/result.hpp"

namespace hive::config {

struct endpoint {
  std::string host;
  std::uint16_t port = 0;
};

/// "127.0.0.1:7117", "localhost:0", "[::1]:7117". invalid_argument names `field`.
result<endpoint> parse_endpoint(const std::string& text, const std::string& field);
/// The same of something to connect to: port 0 is refused, too.
result<endpoint> parse_reachable_endpoint(const std::string& text, const std::string& field);
std::string to_string(const endpoint& address);
/// One or more to connect to, separated by commas: "a:7117, b:7117"; a repeated one counts once. invalid_argument
/// names `field`, also for port 0.
result<std::vector<endpoint>> parse_endpoints(const std::string& text, const std::string& field);
/// "a:7117,b:7117".
std::string to_string(const std::vector<endpoint>& addresses);
/// A member as [cluster] peers name it: "1=10.0.0.1:7117".
struct peer {
  std::uint64_t node_id = 0;
  endpoint address;
};
/// invalid_argument names `field`.
result<peer> parse_peer(const std::string& text, const std::string& field);
/// True for localhost, ::1 and 127.0.0.0/8. Resolves nothing.
bool is_loopback(const std::string& host);

struct log_config {
  std::string level = "info";           // trace debug info warn error off
  std::vector<std::string> components;  // "ledger=debug"
  std::string format = "text";          // text or json
  std::string file;                     // empty: stderr

  bool operator==(const log_config&) const = default;
};

/// Everything hived can be told, checked. One table in settings_table.cpp gives names, ranges, defaults,
/// help, environment variables (HIVE_LEDGER_BATCH_COMMANDS_MAX), the sample file and --print-config.
struct node_config {
  struct {
    std::string data_dir = "hive-data";
    std::string listen = "127.0.0.1:7117";          // clients and workers; beyond loopback only with tls
    std::string metrics_listen = "127.0.0.1:7118";  // "" turns it off
    bool metrics_beyond_loopback = false;           // metrics_listen may be any address
    std::uint32_t scheduler_threads = 2;            // 2..4
    std::string polling = "auto";                   // auto, on or off
    std::uint32_t connections_max = 1'024;
    std::int64_t handshake_ms = 5'000;
    std::int64_t idle_ms = 10'000;
  } node;
  /// The API for programs that are no actors.
  struct {
    std::string listen = "auto";  // 127.0.0.1, at the port after that of metrics_listen; "" turns it off
    std::uint32_t connections_max = 10'000;
    std::uint64_t body_bytes_max = 64ULL << 20;
    std::uint32_t requests_per_second_max = 10'000;  // of each token and certificate
    std::uint64_t stream_bytes_max = 64ULL << 20;    // unread bytes of all event streams and followed logs
    std::string public_url;                          // where a reverse proxy publishes the API; empty: nowhere
    std::vector<std::string> allowed_hosts;          // further names that the Host header may have
    std::vector<std::string> task_token_origins;     // of the pages that may use task tokens
    bool trust_local_users = true;                   // load_node_config clears it if without_tls is set
    bool without_tls = false;                        // plain HTTP at any address, even if tls is on
  } http;
  /// JWTs from OpenID Connect issuers, on the HTTP API.
  struct {
    std::string issuers_file;  // empty: no JWT is accepted
    std::int64_t clock_skew_ms = 60'000;
    std::int64_t keys_refresh_ms = 300'000;
    std::int64_t keys_retry_ms = 5'000;
  } oidc;
  /// Whom node.listen serves without TLS, besides the node's own user and root.
  struct {
    std::vector<std::string> users;  // names or numbers
    bool trust_loopback = false;     // everybody
  } plain;
  /// All three files or none. With them node.listen speaks TLS only.
  struct {
    std::string certificate;
    std::string key;
    std::string authority;

    [[nodiscard]] bool is_on() const { return !certificate.empty(); }
  } tls;
  /// With a name this node is a member of a cluster (or waits to become one), else it stands alone.
  struct {
    std::string name;
    std::uint64_t node_id = 0;
    std::string endpoint;            // where clients and other nodes reach this node; empty: node.listen
    std::vector<std::string> peers;  // "1=10.0.0.1:7117", all founding members, this one too; empty: join or init
    std::uint32_t election_ms = 600;
    std::uint32_t heartbeat_ms = 100;

    [[nodiscard]] bool is_on() const { return !name.empty(); }
  } cluster;
  log_config log;
  struct {
    std::uint64_t map_bytes_max = 64ULL << 30;
    std::uint64_t keep_bytes_max = 0;  // 0: history goes by its age only
    std::uint32_t readers_max = 512;
    std::uint32_t keep_percent_max = 85;  // of the room in the map and on the disk; 0: off
    bool is_keep_chosen = false;          // no setting: whether keep_bytes_max or keep_percent_max was given
  } storage;
  /// Where the bytes of files are kept.
  struct {
    std::string store;  // a folder, or s3://BUCKET/PREFIX; empty: DATA/files, and in a cluster none
    std::string s3_endpoint;
    std::string s3_region;  // empty: from the environment, or us-east-1
    std::string s3_keys_file;
    std::string s3_role_arn;
    std::string s3_web_identity_token_file;
    std::string s3_sts_endpoint;
    std::string s3_proxy;         // empty: connect directly
    std::string s3_ca_file;       // empty: the system's CA bundle
    std::uint64_t bytes_max = 0;  // 0: half of the folder's disk; no limit for S3
    std::int64_t hold_ms = 24LL * 3600 * 1000;
  } files;
  struct {
    std::uint32_t batch_commands_max = 4096;
    std::uint64_t batch_bytes_max = 16 << 20;
    std::uint32_t inflight_commands_max = 100'000;  // beyond: resource_exhausted
    std::uint64_t inflight_bytes_max = 256 << 20;
  } ledger;
  struct {
    std::uint64_t payload_bytes_max = 1 << 20;
    std::uint64_t log_bytes_max = 1 << 20;
    std::int64_t retention_ms = 7LL * 24 * 3600 * 1000;
    std::int64_t cancel_grace_ms = 10'000;
    std::uint32_t retry_attempts = 3;
    bool are_attempts_chosen = false;  // no setting: whether retry_attempts was given
    std::int64_t backoff_initial_ms = 1'000;
    std::int64_t backoff_max_ms = 60'000;
    std::uint32_t poison_workers_lost = 3;
    std::uint32_t returns_max = 100;
  } tasks;
  struct {
    std::uint32_t steps_max = 1'000'000;
    std::uint64_t upload_bytes_max = 1ULL << 30;
    std::uint32_t uploads_max = 4;
    std::int64_t upload_ms = 600'000;
  } plans;
  struct {
    std::int64_t heartbeat_interval_ms = 500;
    std::int64_t grace_ms = 2'000;
    std::uint32_t workers_max = 100'000;
  } workers;
  struct {
    std::int64_t retention_ms = 7LL * 24 * 3600 * 1000;
    std::uint64_t events_max = 100'000'000;
    std::uint32_t subscribers_max = 10'000;
    std::int64_t ack_timeout_ms = 30'000;  // a subscriber that acknowledges nothing for so long is dropped
  } events;
  struct {
    bool allow_private_addresses = false;
    std::string ca_file;  // empty: the system's CA bundle
    std::string proxy;    // empty: connect directly
  } webhooks;
  struct {
    std::string endpoint;  // empty: nothing is traced
    std::string ca_file;   // empty: the system's CA bundle
    std::string proxy;     // empty: connect directly
  } tracing;
  struct {
    bool skip_time = false;
  } testing;
};

/// What a client or worker program is told: section [client] of hive.toml (its log settings are
/// client.log_level and so on), HIVE_CLIENT_<NAME>, and HIVE_ENDPOINT, which wins over HIVE_CLIENT_ENDPOINT.
struct client_config {
  std::string endpoint = "127.0.0.1:7117";   // of a cluster as many nodes as one likes, separated by commas
  std::string prefer = "leader";             // the node to be connected to: leader, any
  std::string reads = "local";               // local (what the node knows), linearizable (everything acknowledged)
  std::int64_t request_timeout_ms = 10'000;  // of one try
  std::int64_t total_timeout_ms = 60'000;    // of a call with its retries
  std::uint32_t inflight_max = 1000;         // calls in flight; more wait
  bool is_coalescing = true;
  /// Of a node without TLS that does not serve this user: a copy of its token file.
  std::string token_file;
  /// All three files or none. With them the node must speak TLS.
  std::string tls_certificate;
  std::string tls_key;
  std::string tls_authority;
  std::string tls_server_name;  // that the node's certificate must be for; empty: the host of the endpoint
  log_config log{.level = "warn", .components = {}, .format = "text", .file = {}};

  bool operator==(const client_config&) const = default;
};

/// A setting given on the command line: {"node.data_dir", "/tmp/x"}.
struct setting_override {
  std::string name;
  std::string value;
};

/// Defaults, then the file (if `path` is not empty), then the environment (HIVE_SECTION_NAME), then
/// overrides. invalid_argument with "hive.toml:12: ..." and the nearest valid name for unknown keys, wrong
/// types and ranges; not_found if the file is missing, unavailable if it cannot be read. Each loader skips the
/// sections of the other and refuses those that neither knows.
result<node_config> load_node_config(const std::string& path, const std::vector<setting_override>& overrides);
result<client_config> load_client_config(const std::string& path, const std::vector<setting_override>& overrides);

/// TOML text of a configuration in force, readable by load_node_config.
std::string print_node_config(const node_config& config);
/// The commented sample, from the same table.
std::string sample_node_config();
/// docs/reference/configuration.md, from the same table.
std::string configuration_reference();

}  // namespace hive::config
