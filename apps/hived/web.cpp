#include "apps/hived/web.hpp"

#include <algorithm>
#include <string>
#include <utility>

#include "actors/replicator/member_store.hpp"
#include "apps/hived/oidc/verifier.hpp"
#include "base/file_io.hpp"
#include "base/file_limit.hpp"
#include "config/logging.hpp"
#include "core/queries/health.hpp"
#include "core/queries/queries.hpp"
#include "core/records/record_reader.hpp"
#include "core/records/signing_key_row.hpp"
#include "wire/gate/streams/authority.hpp"

#include <spdlog/spdlog.h>

namespace hive::apps {
namespace {

constexpr std::uint32_t calls_max = 10'000;
/// oauth2-proxy sends a person's groups four times: in the JWT, in a header of its own, and twice in its cookies. Beast
/// cannot store a field of 64 KiB.
constexpr std::uint32_t jwt_header_bytes_max = 60U << 10U;

/// A name that the node's certificate is for.
std::string name_in_certificate(const std::string& path) {
  const auto facts = gate::read_certificate(read_whole_file(path));
  return facts && !facts->hosts.empty() ? facts->hosts.front() : std::string{};
}

/// The gateway comes to its node as any client does, with the node's own certificate.
config::client_config reach_own_node(const config::node_config& settings, std::uint16_t port) {
  config::client_config client;
  client.inflight_max = calls_max;
  const auto listen = config::parse_endpoint(settings.node.listen, "node.listen");
  const bool is_everywhere = listen->host == "0.0.0.0" || listen->host == "[::]" || listen->host == "::";
  client.endpoint = config::to_string(config::endpoint{is_everywhere ? "127.0.0.1" : listen->host, port});
  if (!settings.tls.is_on()) return client;
  client.tls_certificate = settings.tls.certificate;
  client.tls_key = settings.tls.key;
  client.tls_authority = settings.tls.authority;
  // In a cluster each node's certificate is for the host of its endpoint; a node that stands alone may have any name.
  if (settings.cluster.is_on())
    client.endpoint = own_endpoint(settings);
  else
    client.tls_server_name = name_in_certificate(settings.tls.certificate);
  return client;
}

http::limits limits_of(const config::node_config& settings) {
  http::limits limits;
  // Whoever connects must not take the descriptors that the node itself needs.
  const std::uint64_t connections_max = file_limit() / 2;
  limits.connections_max = std::min<std::uint64_t>(settings.http.connections_max, connections_max);
  if (limits.connections_max < settings.http.connections_max)
    config::logger("node")->warn(
        "too few file descriptors for http.connections_max descriptors={} connections={} wanted={}: raise the limit "
        "(LimitNOFILE, ulimit -n)",
        file_limit(), limits.connections_max, settings.http.connections_max);
  if (!settings.oidc.issuers_file.empty()) limits.header_bytes_max = jwt_header_bytes_max;
  limits.body_bytes_max = settings.http.body_bytes_max;
  limits.streams = std::make_shared<http::stream_budget>(settings.http.stream_bytes_max);
  limits.handshake = std::chrono::milliseconds(settings.node.handshake_ms);
  return limits;
}

/// Where nobody said: behind the port of the pages, or two behind that of clients. 0: a free one, as theirs are.
std::uint16_t next_port(const config::node_config& settings) {
  const bool has_pages = !settings.node.metrics_listen.empty();
  const auto before = config::parse_endpoint(has_pages ? settings.node.metrics_listen : settings.node.listen, {});
  if (!before || before->port == 0 || before->port > 65'533) return 0;
  return static_cast<std::uint16_t>(before->port + (has_pages ? 1 : 2));
}

/// Runs `read` on a snapshot of the node's tables.
template <class Value, class Read>
result<Value> look_up(const service_context& context, const Read& read) {
  try {
    return read(*context.store->read());
  } catch (const core::table_error& failure) {
    return error{failure.code(), failure.what(), {}};
  }
}

}  // namespace

gateway::token_lookups find_tokens_of(const service_context_ptr& context) {
  gateway::token_lookups lookups;
  lookups.api_token = [context](std::string_view secret_hash) {
    return look_up<v1::Token>(*context, [&](const core::table_reader& tables) -> result<v1::Token> {
      if (auto token = core::find_token(tables, secret_hash, log_now_unix_ms(*context))) return *std::move(token);
      // The SDKs recognize this text.
      return error{errc::permission_denied, "the token is unknown, revoked or expired", {}};
    });
  };
  lookups.signing_key = [context] {
    return look_up<std::string>(*context, [](const core::table_reader& tables) -> result<std::string> {
      if (const auto key = core::read_signing_key(tables)) return std::string{*key};
      return error{errc::permission_denied, "the task token was not signed by this cluster", {}};
    });
  };
  lookups.task_created_unix_ms = [context](task_id task) {
    return look_up<std::optional<std::int64_t>>(*context, [task](const core::table_reader& tables) {
      const auto status = core::views::read_status(tables, task.value);
      return status ? std::optional<std::int64_t>{status->created_unix_ms()} : std::nullopt;
    });
  };
  lookups.lag = [context] {
    constexpr std::uint32_t heartbeats = 3;  // a follower learns of a commit with the next one
    constexpr std::uint32_t lag_ms_max = 1'000;
    const std::uint32_t lag_ms = std::min(heartbeats * context->config.cluster.heartbeat_ms, lag_ms_max);
    return std::chrono::milliseconds{leadership_of(*context).is_leader() ? 0 : lag_ms};
  };
  lookups.doubt = [context]() -> std::optional<std::string> {
    constexpr std::uint64_t entries_behind_max = 1'000;
    if (!context->cluster) return std::nullopt;
    const v1::ClusterStatusResponse status = context->cluster->status();
    if (status.applied_index() + entries_behind_max < status.commit_index()) return "the node is catching up";
    return core::health_problem(core::health_question::ready, status);
  };
  return lookups;
}

result<std::unique_ptr<gateway::gateway>> open_gateway(const config::node_config& settings, const node_actor& node,
                                                       const listener& clients, const std::string& version,
                                                       http::handler pages, gateway::token_lookups tokens) {
  if (settings.http.listen.empty()) return std::unique_ptr<gateway::gateway>{};
  auto access = gate::make_plain_access(settings.plain.users, settings.plain.trust_loopback, settings.node.data_dir);
  if (!access) return access.failure();
  auto jwts = oidc::open_verifier(settings);
  if (!jwts) return jwts.failure();
  if (*jwts && settings.http.trust_local_users && !settings.http.public_url.empty())
    config::logger("node")->warn(
        "local users need no token although single sign-on is set up: a proxy on this machine may give every visitor "
        "all roles; set http.trust_local_users = false");
  gateway::gateway_options options;
  options.jwts = std::move(*jwts);
  options.trusts_local_users = settings.http.trust_local_users;
  options.allowed_hosts = settings.http.allowed_hosts;
  options.allows_addresses = settings.http.without_tls;
  options.access = std::move(*access);
  options.version = version;
  options.pages = std::move(pages);
  options.tokens = std::move(tokens);
  options.task_token_origins = settings.http.task_token_origins;
  options.requests_per_second_max = settings.http.requests_per_second_max;
  if (clients.is_tls() && !settings.http.without_tls) options.tls = [&clients] { return clients.tls(); };
  options.client = reach_own_node(settings, clients.port());
  options.public_url = settings.http.public_url;
  options.limits = limits_of(settings);
  options.requests = {settings.tasks.payload_bytes_max + message_overhead_bytes, settings.plans.steps_max};
  options.node = caf::actor_cast<caf::strong_actor_ptr>(node);
  if (settings.http.listen != "auto") {
    const auto address = config::parse_endpoint(settings.http.listen, "http.listen");
    options.host = address->host;
    options.port = address->port;
    return gateway::gateway::open(std::move(options));
  }
  options.host = "127.0.0.1";
  options.port = next_port(settings);
  auto opened = gateway::gateway::open(options);
  if (opened || options.port == 0) return opened;
  config::logger("node")->warn("the port of the HTTP API is taken, so that a free one is used port={}", options.port);
  options.port = 0;
  return gateway::gateway::open(std::move(options));
}

}  // namespace hive::apps
