#pragma once

#include <chrono>
#include <cstddef>

#include <caf/actor_system.hpp>
#include <caf/io/scribe.hpp>
#include <caf/node_id.hpp>

// BASP closes a connection on which no frame has been completed for 2 s. On a slow link, one large frame takes longer
// than that, and heartbeats wait behind it. These functions make the parts of such a frame count as signs of life.
namespace hive {

/// The time that so many bytes take on the slowest supported link, of 10 kB/s.
constexpr std::chrono::milliseconds slowest_transfer_time(std::size_t bytes) {
  constexpr std::size_t bytes_per_ms = 10;
  return std::chrono::milliseconds{static_cast<std::chrono::milliseconds::rep>(bytes / bytes_per_ms)};
}

/// Tells BASP and is_frame_arriving() that a part of a frame has arrived on `connection`, which must be one of BASP's.
/// Network thread only.
void note_frame_part(caf::io::scribe& connection);

/// Whether `system` has received a part of a frame from `peer` after `since`. The peer is then alive, and its other
/// messages may be waiting behind that frame. Parts are remembered for at least a minute. Thread-safe.
bool is_frame_arriving(const caf::actor_system& system, const caf::node_id& peer,
                       std::chrono::steady_clock::time_point since);

/// Like CAF's new_scribe(), but the scribe reads large frames in parts and notes each. Owns `socket`.
caf::io::scribe_ptr make_socket_scribe(caf::actor_system& system, int socket);

}  // namespace hive
