#pragma once

#include <cstddef>

#include <caf/actor_system.hpp>
#include <caf/io/scribe.hpp>

// BASP closes a connection on which no frame has been completed for 2 s. On a slow link, one large frame takes longer
// than that, and heartbeats wait behind it. These functions make the parts of such a frame count as signs of life.
namespace hive {

/// So many bytes of a frame keep a connection open for another 2 s. A peer that sends less is still disconnected.
constexpr std::size_t frame_part_bytes = 64U << 10U;

/// Tells BASP that a part of a frame has arrived on `connection`, which must be one of BASP's. Network thread only.
void note_frame_part(caf::io::scribe& connection);

/// Like CAF's new_scribe(), but the scribe reads large frames in parts and notes each. Owns `socket`.
caf::io::scribe_ptr make_socket_scribe(caf::actor_system& system, int socket);

}  // namespace hive
