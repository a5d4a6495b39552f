#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <stdexcept>
#include <utility>

#include <unistd.h>

#include <caf/actor_system.hpp>

#include "actors/front/basp_bridge.hpp"
#include "wire/gate/acceptor/acceptor.hpp"
#include "wire/messages/interfaces.hpp"

namespace hive::test {

/// What a node of a test is reached through: the gate on a free loopback port, with the rules of a real node. Plain,
/// for this user, or with `files` TLS.
class node_gate {
 public:
  node_gate(caf::actor_system& system, const node_actor& node, const node_directory& directory,
            const caf::strong_actor_ptr& peer_receiver = {}, std::optional<gate::tls_files> files = {})
      : bridge_(system, node, std::uint16_t{7117}) {
    gate::acceptor_options options;
    options.listen = {"127.0.0.1", 0};
    options.rules = make_access_rules(node, directory, peer_receiver);
    options.own_id = wire_id_of(system);
    options.limits.payload_bytes_max = 16U << 20U;
    options.host = &bridge_;
    if (files) {
      options.files = std::move(files);
    } else {
      auto access = std::make_shared<gate::plain_access>();
      access->users.emplace(::geteuid(), "tester");
      options.plain = std::move(access);
    }
    auto started = gate::acceptor::start(std::move(options));
    if (!started) throw std::runtime_error(started.failure().message);
    gate_ = std::move(*started);
  }

  [[nodiscard]] std::uint16_t port() const { return gate_->port(); }

 private:
  basp_bridge bridge_;
  std::unique_ptr<gate::acceptor> gate_;  // last: it uses the other
};

}  // namespace hive::test
