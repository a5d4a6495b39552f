#include "wire/gate/acceptor/descriptor_budget.hpp"

#include <algorithm>

namespace hive::gate {
namespace {

/// Of what is left for connections, for those that are pending.
constexpr std::uint64_t pending_share = 5;

std::uint64_t left_for_connections(std::uint64_t descriptors) {
  return descriptors - std::min(own_descriptors, descriptors / 2);
}

}  // namespace

std::uint64_t descriptors_for(std::uint32_t connections) {
  return own_descriptors + connections + connections / (pending_share - 1) + 1;
}

void fit_limits(acceptor_limits& limits, std::uint64_t descriptors) {
  const std::uint64_t left = left_for_connections(descriptors);
  const std::uint64_t pending = std::max<std::uint64_t>(left / pending_share, 1);
  limits.pending_max = static_cast<std::uint32_t>(std::min<std::uint64_t>(limits.pending_max, pending));
  const std::uint64_t joined = std::max<std::uint64_t>(left - limits.pending_max, 1);
  limits.connections_max = static_cast<std::uint32_t>(std::min<std::uint64_t>(limits.connections_max, joined));
}

}  // namespace hive::gate
