#pragma once

#include <sys/types.h>

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/file_io.hpp"

namespace hive::executor {

/// What a worker says to its guardian over the stream of one slot: a header, then `bytes` bytes of body.
enum class order_kind : std::uint32_t {
  start = 1,  // body: see start_order; the three standard files travel with it
  signal      // body: none; `value` is sent to the process group
};
struct order_header {
  order_kind kind = order_kind::start;
  std::uint32_t value = 0;  // start: the number of arguments; signal: its number
  std::uint32_t bytes = 0;
  std::uint32_t holds_resources = 0;    // start: 1 if others get the run's resources once its end is answered
  std::uint32_t awaits_background = 0;  // start: 1 if a run that succeeds lasts until its background processes end
  std::uint32_t awaits_daemons = 0;     // start: 1 if that includes daemons
};

/// What the guardian answers to each start: `refused` or `ended`, once. A few `waiting` can come before `ended`.
enum class answer_kind : std::uint32_t {
  refused = 1,  // `value`: errno
  waiting,      // `value`: a background process that the run has been waiting for
  ended         // `value`: as from waitpid; nothing of the run is left but perhaps `left_pid`
};
struct guardian_answer {
  answer_kind kind = answer_kind::refused;
  std::int32_t value = 0;
  std::int32_t left_pid = 0;  // a process that could not be ended; 0: none
  std::uint64_t peak_memory_bytes = 0;
  std::int64_t cpu_ms = 0;
  std::uint64_t has_killed_background = 0;  // 1 if processes that outlived the leader were killed
};

/// Sends all bytes, the files with the first; false if the other side is gone. Blocks.
bool send_all(int socket, std::string_view bytes, const std::vector<int>& files = {});

/// One read of a socket: bytes into `buffer`, files into `files` (closed on exec). As recv(2): 0 at the end, -1 and
/// errno if there is nothing.
ssize_t receive_some(int socket, char* buffer, std::size_t size, std::vector<unique_fd>& files);

}  // namespace hive::executor
