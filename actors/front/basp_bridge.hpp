#pragma once

#include <functional>
#include <future>
#include <memory>

#include <caf/actor.hpp>
#include <caf/actor_system.hpp>
#include <caf/node_id.hpp>

#include "wire/gate/access/access_rules.hpp"
#include "wire/gate/access/basp_format.hpp"
#include "wire/gate/basp_host.hpp"
#include "wire/messages/interfaces.hpp"

namespace hive {

/// How BASP writes the id of a process.
gate::basp::node_key wire_id_of(caf::actor_system& system, const caf::node_id& process);
/// Of this one.
inline gate::basp::node_key wire_id_of(caf::actor_system& system) { return wire_id_of(system, system.node()); }

/// Which role may send what to the front actors: `node` everything, `client` what hivectl and the SDK's client do,
/// `operator` that and changes of the cluster and backups, `worker` what a worker session needs. `peer_receiver` (null:
/// the node stands alone) takes PeerMessage of other nodes. Nothing else in the process can be addressed through the
/// gate.
std::shared_ptr<const gate::access_rules> make_access_rules(const node_actor& node, const node_directory& directory,
                                                            const caf::strong_actor_ptr& peer_receiver = {});

/// Joins connections that the gate has let in to BASP, with the node's front actor as what is published there.
/// Its thread is the system's network thread.
class basp_bridge final : public gate::basp_host {
 public:
  /// `port`: what BASP is told that it listens on.
  basp_bridge(caf::actor_system& system, node_actor front, std::uint16_t port);

  void start_turns(int descriptor, std::function<bool()> turn) override;
  void await_last_turn() override { last_turn_.wait(); }
  std::unique_ptr<gate::basp_end> join(std::function<void()> on_ready) override;

 private:
  caf::actor_system& system_;
  caf::actor basp_;
  node_actor front_;
  std::uint16_t port_;
  std::future<void> last_turn_;
};

}  // namespace hive
