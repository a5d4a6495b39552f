#pragma once

#include <chrono>
#include <cstddef>

#include <caf/actor_system.hpp>
#include <caf/io/scribe.hpp>
#include <caf/node_id.hpp>

// BASP closes a connection on which no frame has been completed for 2 s. On a slow link, one large frame takes longer
// than that, and heartbeats wait behind it. These functions make the parts of such a frame count as signs of life.
namespace hive {

/// So many bytes of a frame keep a connection open for another 2 s. A peer that sends less is still disconnected.
constexpr std::size_t frame_part_bytes = 64U << 10U;

/// Tells BASP that a part of a frame has arrived on `connection`, which must be one of BASP's. Network thread only.
void note_frame_part(caf::io::scribe& connection);

/// The time that so many bytes take on the slowest link that stays open.
constexpr std::chrono::milliseconds slowest_transfer_time(std::size_t bytes) {
  return std::chrono::milliseconds{static_cast<std::chrono::milliseconds::rep>(bytes / (frame_part_bytes / 2'000))};
}

/// Records that a frame is still arriving on `connection`, for is_frame_arriving(). Network thread only.
void note_incomplete_frame(caf::io::scribe& connection);

/// Whether `system` has received a part of a frame from `peer` after `since`. The peer is then alive, and its other
/// messages may be waiting behind that frame. Parts are remembered for at least a minute. Thread-safe.
bool is_frame_arriving(const caf::actor_system& system, const caf::node_id& peer,
                       std::chrono::steady_clock::time_point since);

/// Like CAF's new_scribe(), but the scribe reads large frames in parts and notes each. Owns `socket`.
caf::io::scribe_ptr make_socket_scribe(caf::actor_system& system, int socket);

}  // namespace hive
