#pragma once

#include <cstdint>
#include <memory>

#include <caf/actor_system.hpp>

#include "actors/front/basp_bridge.hpp"
#include "actors/node/node_runtime.hpp"
#include "base/result.hpp"
#include "config/config.hpp"
#include "metrics/node_probe.hpp"
#include "wire/gate/acceptor/acceptor.hpp"

namespace hive::apps {

/// Where clients, workers and other nodes come in: the gate in front of BASP, with TLS if the settings name its files,
/// else for users of this machine.
class listener {
 public:
  /// The runtime, the probe and the system outlive it. Says in the log how many connections the limit of descriptors
  /// allows if it is fewer than the settings do.
  static result<std::unique_ptr<listener>> open(caf::actor_system& system, const node_runtime& runtime,
                                                const config::node_config& settings, const service_context& context,
                                                metrics::node_probe& probe);
  listener(const listener&) = delete;
  listener& operator=(const listener&) = delete;

  [[nodiscard]] std::uint16_t port() const { return acceptor_->port(); }
  [[nodiscard]] bool is_tls() const { return is_tls_; }
  /// What new connections are made with. Any thread.
  [[nodiscard]] std::shared_ptr<const gate::tls_context> tls() const { return acceptor_->context(); }
  /// New connections use the certificate files as they are now.
  void reload() { acceptor_->reload(); }
  /// No new connections.
  void close() { acceptor_->stop_accepting(); }

 private:
  class gate_figures final : public gate::gate_observer {
   public:
    explicit gate_figures(metrics::node_probe& probe) : probe_(probe) {}

    void on_joined(const gate::identity& who) override;
    void on_refused(gate::refusal reason) override;
    void on_connections(std::size_t joined, std::size_t pending) override;

   private:
    metrics::node_probe& probe_;
  };

  listener(caf::actor_system& system, const node_runtime& runtime, std::uint16_t port, metrics::node_probe& probe,
           bool is_tls);

  bool is_tls_;
  gate_figures figures_;
  basp_bridge bridge_;
  std::unique_ptr<gate::acceptor> acceptor_;  // last: it uses the others
};

}  // namespace hive::apps
