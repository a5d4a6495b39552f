#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>

#include "base/result.hpp"
#include "config/config.hpp"
#include "wire/gate/access/access_rules.hpp"
#include "wire/gate/access/basp_format.hpp"
#include "wire/gate/access/identity.hpp"
#include "wire/gate/access/peer_table.hpp"
#include "wire/gate/access/plain_access.hpp"
#include "wire/gate/basp_host.hpp"
#include "wire/gate/streams/refusal.hpp"
#include "wire/gate/streams/tls_context.hpp"

namespace hive::gate {

/// Told what the gate does, on the host's thread; must not block.
class gate_observer {
 public:
  virtual ~gate_observer() = default;
  /// A connection is one of those that are served, and has been handed to BASP.
  virtual void on_joined(const identity& who) = 0;
  /// A connection was ended, or a message taken out of one, for a reason (never refusal::none).
  virtual void on_refused(refusal reason) = 0;
  /// Connections open now: those handed to BASP, and those that have not come so far.
  virtual void on_connections(std::size_t joined, std::size_t pending) = 0;
};

struct acceptor_limits {
  /// Of those that are served. Each may make BASP hold one frame of payload_bytes_max.
  std::uint32_t connections_max = 1'024;
  /// That have not shown yet who they are. Beyond it the oldest goes, so that those who do still get in.
  std::uint32_t pending_max = 4'096;
  /// From the accept to the peer's first frame.
  std::chrono::milliseconds handshake{5'000};
  /// Without a byte from the peer; BASP's heartbeats come every 500 ms.
  std::chrono::milliseconds idle{10'000};
  /// With bytes for the peer of which it takes none.
  std::chrono::milliseconds not_reading{10'000};
  /// From a frame's first byte to its last. Every 10 kB that arrive give back one second of the time used.
  std::chrono::milliseconds frame{30'000};
  std::uint32_t payload_bytes_max = 2U << 20U;
  /// Payloads above 64 KiB under way on all connections together.
  std::uint64_t large_frames_bytes_max = 512ULL << 20U;
};

struct acceptor_options {
  config::endpoint listen;
  /// One of both: TLS, or plain connections of users of this machine (then `listen` must be a loopback address).
  std::optional<tls_files> files;
  std::shared_ptr<const plain_access> plain;
  acceptor_limits limits;
  std::shared_ptr<const access_rules> rules;
  std::shared_ptr<peer_table> peers = std::make_shared<peer_table>();  // kept by the acceptor, for whoever has it
  basp::node_key own_id{};
  basp_host* host = nullptr;          // outlives the acceptor
  gate_observer* observer = nullptr;  // outlives the acceptor; may be null
};

class acceptor_loop;

/// The listener in front of BASP: an epoll loop in which nothing waits, turned by BASP's own thread. Each connection
/// passes TLS with a client certificate of our authority and the check of the certificate's name, or without TLS the
/// question whose it is, and then the frame check, before BASP sees a byte of it. All limits are in acceptor_limits;
/// what ends for a reason is logged (a bounded number of lines) and counted.
class acceptor {
 public:
  /// Binds and starts. unavailable if the address cannot be bound; as tls_context::load for the files.
  static result<std::unique_ptr<acceptor>> start(acceptor_options options);
  /// Ends all connections. Not on the host's thread.
  ~acceptor();
  acceptor(const acceptor&) = delete;
  acceptor& operator=(const acceptor&) = delete;

  [[nodiscard]] std::uint16_t port() const { return port_; }
  /// With TLS: new connections use the files as they are now. Files that changed are also found without being told,
  /// within seconds. If they cannot be used the old ones stay in use and the reason is logged. Any thread.
  void reload();
  /// What new connections are made with; null without TLS. Any thread.
  [[nodiscard]] std::shared_ptr<const tls_context> context() const;
  /// No new connections; those that are open go on. Any thread.
  void stop_accepting();

 private:
  acceptor(std::unique_ptr<acceptor_loop> loop, basp_host& host, std::uint16_t port);

  std::unique_ptr<acceptor_loop> loop_;
  basp_host& host_;
  std::uint16_t port_;
};

}  // namespace hive::gate
