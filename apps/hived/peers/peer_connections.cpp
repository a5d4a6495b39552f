#include "apps/hived/peers/peer_connections.hpp"

#include <algorithm>
#include <utility>

#include "config/logging.hpp"

#include <spdlog/spdlog.h>

namespace hive {

namespace {

bool may_stay(const peer_network::peer& known, const peer_network::peer& wanted) {
  // What is on its way is not lost because a new member has its copy of the log now.
  const bool is_first_lineage = known.lineage == 0 && wanted.is_member;
  return known.endpoint == wanted.endpoint && (known.lineage == wanted.lineage || is_first_lineage);
}

}  // namespace

peer_connections::peer_connections(peer_connections_options options)
    : security_(std::move(options.security)), runtime_(runtime::instance()), hello_(std::move(options.hello)) {}

peer_connections::~peer_connections() { close(); }

std::optional<peer_connections::slot> peer_connections::open(const peer& to) const {
  const auto address = config::parse_reachable_endpoint(to.endpoint, "endpoint");
  if (!address) {
    config::logger("cluster")->error("peer has no usable endpoint node={} endpoint={}", to.node_id, to.endpoint);
    return {};
  }
  std::optional<gate::tunnel::options> security;
  if (security_) {
    security.emplace();
    security->files = *security_;
    security->server_name = address->host;
  }
  v1::PeerHelloRequest hello = hello_;
  hello.set_receiver_id(to.node_id);
  hello.set_lineage(to.lineage);
  slot made;
  made.to = to;
  made.direction = std::make_shared<peer_connection>(runtime_, to, std::move(hello), listener_);
  // Of this node and no other, whoever leads.
  made.connection = std::make_shared<link>(runtime_, *address, std::move(security));
  made.connection->observe(made.direction);
  // It may have come up before it was observed.
  if (const auto session = made.connection->current()) made.direction->on_link_up(session);
  return made;
}

void peer_connections::retire(slot old) {
  old.direction->close();
  // BASP would drop a new connection to the same process for this one, and then have none.
  old.connection->hang_up();
  std::erase_if(endings_,
                [](const auto& one) { return one.wait_for(std::chrono::seconds(0)) == std::future_status::ready; });
  endings_.push_back(
      std::async(std::launch::async, [ending = std::move(old.connection)]() mutable { ending.reset(); }));
}

void peer_connections::report_to(caf::strong_actor_ptr listener) {
  const std::lock_guard lock(mutex_);
  if (is_closed_) return;
  listener_ = std::move(listener);
  for (const auto& [id, one] : slots_) one.direction->report_to(listener_);
}

void peer_connections::introduce(v1::PeerStanding standing, std::uint32_t rules_level) {
  const std::lock_guard lock(mutex_);
  *hello_.mutable_standing() = std::move(standing);
  hello_.set_rules_level(rules_level);
  for (const auto& [id, one] : slots_) one.direction->introduce(hello_.standing(), rules_level);
}

void peer_connections::reach(std::vector<peer> peers) {
  const std::lock_guard lock(mutex_);
  std::erase_if(peers, [this](const peer& one) { return one.node_id == hello_.node_id(); });
  if (is_closed_) return;
  for (auto it = slots_.begin(); it != slots_.end();) {
    slot& known = it->second;
    const auto wanted =
        std::find_if(peers.begin(), peers.end(), [&](const peer& one) { return one.node_id == known.to.node_id; });
    if (wanted != peers.end() && may_stay(known.to, *wanted)) {
      if (known.to.lineage != wanted->lineage) known.direction->introduce(wanted->lineage);
      known.to = *wanted;
      ++it;
      continue;
    }
    retire(std::move(it->second));
    it = slots_.erase(it);
  }
  for (const auto& one : peers) {
    if (slots_.contains(one.node_id)) continue;
    if (auto made = open(one)) slots_.emplace(one.node_id, std::move(*made));
  }
}

void peer_connections::send(std::uint64_t to, v1::PeerMessage message) {
  std::shared_ptr<peer_connection> direction;
  {
    const std::lock_guard lock(mutex_);
    const auto found = slots_.find(to);
    if (found == slots_.end()) return;
    direction = found->second.direction;
  }
  direction->send(std::move(message));
}

void peer_connections::close() {
  std::vector<std::future<void>> endings;
  {
    const std::lock_guard lock(mutex_);
    is_closed_ = true;
    listener_ = nullptr;
    for (auto& [id, one] : slots_) {
      one.direction->report_to(nullptr);
      retire(std::move(one));
    }
    slots_.clear();
    endings.swap(endings_);
  }
  for (auto& one : endings) one.wait();
}

}  // namespace hive
