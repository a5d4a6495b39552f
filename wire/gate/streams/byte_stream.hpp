#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>

#include "base/result.hpp"
#include "wire/gate/access/identity.hpp"
#include "wire/gate/streams/refusal.hpp"

namespace hive::gate {

/// What a connection's bytes pass through: TLS, or a plain socket on loopback. Owns a non-blocking socket; nothing here
/// waits. Not thread-safe.
class byte_stream {
 public:
  enum class progress : std::uint8_t {
    done,
    blocked,  // until the socket is readable or writable
    closed,   // the peer ended it in good order
    failed    // see failure()
  };
  struct moved {
    progress state = progress::blocked;
    std::size_t bytes = 0;
  };

  virtual ~byte_stream() = default;

  [[nodiscard]] virtual int socket() const = 0;
  /// Until it is no longer `blocked`. When it is done, peer() says who is on the other side.
  virtual progress handshake() = 0;
  virtual moved read(std::span<std::uint8_t> into) = 0;
  virtual moved write(std::span<const std::uint8_t> from) = 0;
  /// Tells the peer that nothing more comes. Does not wait.
  virtual void say_goodbye() = 0;

  /// Why it failed.
  [[nodiscard]] virtual const ending& failure() const = 0;
  /// Only after the handshake.
  [[nodiscard]] virtual result<identity> peer() const = 0;
  /// What is known of the peer even if the handshake failed, for the log.
  [[nodiscard]] virtual const std::string& peer_subject() const = 0;
};

}  // namespace hive::gate
