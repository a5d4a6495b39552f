#pragma once

#include <functional>
#include <memory>
#include <utility>

#include <caf/io/scribe.hpp>

#include "wire/gate/basp_host.hpp"
#include "wire/messages/network_loop.hpp"

namespace hive {

/// A connection between a broker and the gate that has no socket: the broker's side (CAF calls that a scribe), and the
/// gate's. Both are for the thread of `loop` alone; either may end first. The broker must ask for exact numbers of
/// bytes, as BASP does. `on_ready`: as of gate::basp_host::join.
std::pair<caf::io::scribe_ptr, std::unique_ptr<gate::basp_end>> make_gate_scribe(network_loop& loop,
                                                                                 std::function<void()> on_ready);

}  // namespace hive
