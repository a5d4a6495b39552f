#pragma once

#include <sys/types.h>

#include <optional>

namespace hive::gate {

/// The user who made the other end of a TCP connection on this machine, as the kernel tells it: by sock_diag, or where
/// there is none by /proc/net/tcp. Nothing if it does not tell, and for an end that its process has closed already
/// (whose owner the kernel gives as root). Thread-safe.
std::optional<uid_t> owner_of_peer(int socket);

/// By /proc alone; of a test.
std::optional<uid_t> owner_of_peer_in_proc(int socket);

}  // namespace hive::gate
