#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>

namespace hive::gate {

/// BASP's side of one connection, which ends with this object. Nothing here waits. Not thread-safe.
class basp_end {
 public:
  virtual ~basp_end() = default;
  /// How many bytes BASP has taken. 0: none for now. Nothing: it has closed the connection.
  virtual std::optional<std::size_t> write(std::span<const std::uint8_t> from) = 0;
  /// The same of what BASP sends. What it sent before it closed the connection comes first.
  virtual std::optional<std::size_t> read(std::span<std::uint8_t> into) = 0;
  /// How much of that waits in memory to be read.
  [[nodiscard]] virtual std::size_t unread_bytes() const { return 0; }
};

/// Where BASP runs. The acceptor works on the same thread, so that no message changes threads between the two.
class basp_host {
 public:
  virtual ~basp_host() = default;
  /// From now on the host's thread calls `turn` while `descriptor` is readable, until that answers false. Once, from
  /// another thread.
  virtual void start_turns(int descriptor, std::function<bool()> turn) = 0;
  /// Returns when the last turn is over, and the descriptor may be closed. From another thread.
  virtual void await_last_turn() = 0;
  /// Gives BASP a new connection; within a turn. For as long as its end lives, the host's thread calls `on_ready`
  /// between turns when a write or a read that answered 0 may do more.
  virtual std::unique_ptr<basp_end> join(std::function<void()> on_ready) = 0;
};

}  // namespace hive::gate
