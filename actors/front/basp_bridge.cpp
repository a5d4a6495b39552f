#include "actors/front/basp_bridge.hpp"

#include <algorithm>
#include <utility>
#include <vector>

#include <caf/actor_cast.hpp>
#include <caf/binary_serializer.hpp>
#include <caf/io/basp_broker.hpp>
#include <caf/io/middleman.hpp>
#include <caf/io/network/default_multiplexer.hpp>
#include <caf/io/network/event_handler.hpp>
#include <caf/send.hpp>

#include "actors/front/gate_scribe.hpp"
#include "base/argument_limits.hpp"
#include "base/file_tree.hpp"
#include "hive/v1/replication.pb.h"
#include "wire/messages/network_loop.hpp"
#include "wire/schema/access.hpp"

namespace hive {
namespace {

using gate::access_rules;
namespace network = caf::io::network;

/// The gate among the sockets of the network thread. Ends with its last turn.
class turn_handler final : public network::event_handler {
 public:
  turn_handler(network::default_multiplexer& loop, int descriptor, std::function<bool()> turn)
      : event_handler(loop, descriptor), turn_(std::move(turn)) {}
  ~turn_handler() override {
    fd_ = network::invalid_native_socket;  // the gate closes it
    ended_.set_value();
  }

  /// Ready once it has ended.
  std::future<void> start() {
    auto ended = ended_.get_future();
    backend().post([this] { activate(); });
    return ended;
  }
  void handle_event(network::operation) override {
    if (!turn_()) passivate();
  }
  void removed_from_loop(network::operation) override { delete this; }
  void graceful_shutdown() override {}

 private:
  std::function<bool()> turn_;
  std::promise<void> ended_;
};

}  // namespace

gate::basp::node_key wire_id_of(caf::actor_system& system, const caf::node_id& process) {
  std::vector<char> written;
  caf::binary_serializer sink{system, written};
  gate::basp::node_key key{};
  const auto failure = sink(process);
  if (!failure && written.size() == key.size()) std::copy(written.begin(), written.end(), key.begin());
  return key;
}

std::shared_ptr<const access_rules> make_access_rules(const node_actor& node, const node_directory& directory,
                                                      const caf::strong_actor_ptr& peer_receiver) {
  const auto published = caf::actor_cast<caf::strong_actor_ptr>(node);
  constexpr std::uint32_t plan_request_bytes_max = plan_arguments_bytes_max + (4U << 20U);
  auto rules = std::make_shared<access_rules>();
  for (const auto& one : schema::operations()) {
    rules->allow(receiver_of(*one.request, published, directory)->id(), one.request->full_name(),
                 schema::allowed_roles(one.rules));
    if (takes_arguments(one.request)) rules->allow_large(one.request->full_name(), plan_request_bytes_max);
  }
  if (peer_receiver) rules->allow(peer_receiver->id(), v1::PeerMessage::descriptor()->full_name(), gate::role::node);
  // An entry of the log travels in one message, and may have a request's 64 MiB of commands besides smaller ones.
  constexpr std::uint32_t peer_message_bytes_max = 72U << 20U;
  rules->allow_large(v1::PeerMessage::descriptor()->full_name(), peer_message_bytes_max);
  rules->allow_large(v1::AddTreeRequest::descriptor()->full_name(), listing_bytes_max);
  return rules;
}

basp_bridge::basp_bridge(caf::actor_system& system, node_actor front, std::uint16_t port)
    : system_(system),
      basp_(system.middleman().named_broker<caf::io::basp_broker>(caf::atom("BASP"))),
      front_(std::move(front)),
      port_(port) {}

void basp_bridge::start_turns(int descriptor, std::function<bool()> turn) {
  last_turn_ = (new turn_handler(network_loop::of(system_), descriptor, std::move(turn)))->start();
}

std::unique_ptr<gate::basp_end> basp_bridge::join(std::function<void()> on_ready) {
  auto [scribe, end] = make_gate_scribe(network_loop::of(system_), std::move(on_ready));
  // BASP says hello at once, with the actor and its interface.
  caf::anon_send(basp_, caf::publish_atom::value, std::move(scribe), port_,
                 caf::actor_cast<caf::strong_actor_ptr>(front_), system_.message_types(front_));
  return std::move(end);
}

}  // namespace hive
