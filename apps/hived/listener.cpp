#include "apps/hived/listener.hpp"

#include <utility>

#include <caf/actor_cast.hpp>

#include "actors/context/service_context.hpp"
#include "base/file_limit.hpp"
#include "base/file_tree.hpp"
#include "config/logging.hpp"
#include "wire/gate/acceptor/descriptor_budget.hpp"
#include "wire/gate/access/plain_access.hpp"

#include <spdlog/spdlog.h>

namespace hive::apps {
namespace {

/// What envelopes add to the largest request that a facade takes: as a command it is an entry of the log, and that may
/// come in a message of a peer.
constexpr std::uint64_t envelope_bytes_max = 128ULL << 10U;

gate::acceptor_options options_of(caf::actor_system& system, const node_runtime& runtime,
                                  const config::node_config& settings, const core::core_limits& limits,
                                  const config::endpoint& where) {
  gate::acceptor_options options;
  options.listen = where;
  options.limits.connections_max = settings.node.connections_max;
  options.limits.handshake = std::chrono::milliseconds(settings.node.handshake_ms);
  options.limits.idle = std::chrono::milliseconds(settings.node.idle_ms);
  options.limits.payload_bytes_max = static_cast<std::uint32_t>(
      std::max<std::uint64_t>(message_bytes_max(limits), piece_bytes_max) + envelope_bytes_max);
  options.rules =
      make_access_rules(runtime.front(), runtime.directory(), caf::actor_cast<caf::strong_actor_ptr>(runtime.member()));
  options.own_id = wire_id_of(system);
  return options;
}

/// Whoever connects must not take the descriptors that the node itself needs.
void fit_descriptors(gate::acceptor_limits& limits) {
  const std::uint64_t descriptors = file_limit();
  const auto wanted = limits.connections_max;
  gate::fit_limits(limits, descriptors);
  if (limits.connections_max < wanted)
    config::logger("gate")->warn(
        "too few file descriptors for node.connections_max descriptors={} connections={} wanted={}: raise the limit "
        "to {} (LimitNOFILE, ulimit -n)",
        descriptors, limits.connections_max, wanted, gate::descriptors_for(wanted));
}

/// Who is let in.
result<void> choose_access(const config::node_config& settings, const config::endpoint& where,
                           gate::acceptor_options& options) {
  if (settings.tls.is_on()) {
    options.files = gate::tls_files{settings.tls.certificate, settings.tls.key, settings.tls.authority};
    if (gate::is_open_to_others(settings.tls.key))
      config::logger("gate")->warn("others than the owner may read the private key file=\"{}\": chmod 600",
                                   settings.tls.key);
    return {};
  }
  // Said again here, where it counts.
  if (!config::is_loopback(where.host))
    return error{errc::invalid_argument, "without TLS only loopback addresses are allowed, not " + where.host,
                 "node.listen"};
  auto access = gate::make_plain_access(settings.plain.users, settings.plain.trust_loopback, settings.node.data_dir);
  if (!access) return access.failure();
  options.plain = std::make_shared<const gate::plain_access>(std::move(*access));
  return {};
}

}  // namespace

void listener::gate_figures::on_joined(const gate::identity&) { probe_.gate_joined(); }

void listener::gate_figures::on_refused(gate::refusal reason) { probe_.gate_refused(gate::to_string(reason)); }

void listener::gate_figures::on_connections(std::size_t joined, std::size_t pending) {
  probe_.gate_connections(joined, pending);
}

listener::listener(caf::actor_system& system, const node_runtime& runtime, std::uint16_t port,
                   metrics::node_probe& probe, bool is_tls)
    : is_tls_(is_tls), figures_(probe), bridge_(system, runtime.front(), port) {}

result<std::unique_ptr<listener>> listener::open(caf::actor_system& system, const node_runtime& runtime,
                                                 const config::node_config& settings, const service_context& context,
                                                 metrics::node_probe& probe) {
  const auto where = config::parse_endpoint(settings.node.listen, "node.listen");
  if (!where) return where.failure();
  auto options = options_of(system, runtime, settings, context.limits, *where);
  options.peers = context.processes;
  fit_descriptors(options.limits);
  if (auto chosen = choose_access(settings, *where, options); !chosen) return chosen.failure();
  std::unique_ptr<listener> made(new listener(system, runtime, where->port, probe, settings.tls.is_on()));
  options.observer = &made->figures_;
  options.host = &made->bridge_;
  auto started = gate::acceptor::start(std::move(options));
  if (!started) return started.failure();
  made->acceptor_ = std::move(*started);
  return made;
}

}  // namespace hive::apps
