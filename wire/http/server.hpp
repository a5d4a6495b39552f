#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include <sys/types.h>

#include "base/result.hpp"
#include "wire/gate/streams/refusal.hpp"
#include "wire/gate/streams/tls_context.hpp"
#include "wire/http/exchange.hpp"

namespace hive::http {

/// What a client may take. Beyond `connections_max` the idle connection that has been silent longest is closed for the
/// new one, so that nobody can lock others out by connecting and saying nothing.
struct limits {
  std::size_t connections_max = 10'000;
  std::uint32_t header_bytes_max = 16U << 10U;
  std::uint64_t body_bytes_max = 64ULL << 20U;
  std::size_t waiting_bytes_max = 4UL << 20U;  // of an answer in pieces, not read by the client yet
  /// Limits the unread pieces of all answers together.
  stream_budget_ptr streams = std::make_shared<stream_budget>(64UL << 20U);
  std::chrono::milliseconds idle{75'000};      // between an answer and the next request
  std::chrono::milliseconds handshake{5'000};  // with TLS: from the connection to the end of the handshake
  std::chrono::milliseconds header{10'000};    // from there to the end of the first header
  std::chrono::milliseconds body{60'000};      // for the whole body of a request
  std::chrono::milliseconds transfer{30'000};  // for a piece of an answer to be taken by the client
};

/// How the server finds out who its clients are, and what it does about it. Everything is called on its thread and must
/// not block.
struct peer_rules {
  /// The user of this machine at the other end of a socket, for exchange::owner.
  std::function<std::optional<uid_t>(int socket)> find_owner;
  /// What a new connection is made with, never null; then the server speaks TLS only. Clients are asked for a
  /// certificate and may go without.
  std::function<std::shared_ptr<const gate::tls_context>()> tls;
  /// Asked when a body is still to come: no stranger shall fill the memory. False: the exchange has its answer.
  std::function<bool(const request& head, const exchange_ptr&)> may_send_body;
  /// Told of those that speak no TLS, or fail at it, or show a certificate that does not hold: where they come from,
  /// the certificate's subject, and why.
  std::function<void(const std::string& address, const std::string& subject, const gate::ending&)> on_refused;
  /// Told how many streams were disconnected because `limits::streams` was tight.
  std::function<void(std::size_t count)> on_streams_dropped{};
};

/// An HTTP/1.1 server for many connections with few threads: one thread of its own, which waits for nobody. Requests of
/// one connection are handled one after the other. Answers by itself, with problems: 400 to what is not HTTP, 408 to a
/// request that does not end, 413 and 431 to too long a body or header, and without TLS 503 where all are busy.
class server {
 public:
  /// At host:port, an address or "localhost"; port 0: a free one. invalid_argument for another host, unavailable if it
  /// cannot bind.
  static result<std::unique_ptr<server>> open(const std::string& host, std::uint16_t port, handler handle_with,
                                              http::limits limits = {}, peer_rules peers = {});
  /// As open(), but no request is handled before start().
  static result<std::unique_ptr<server>> bind(const std::string& host, std::uint16_t port, handler handle_with,
                                              http::limits limits, peer_rules peers);
  void start();
  /// Stops listening and closes all connections, ahead of any job that is queued later. The thread keeps running.
  void close();
  /// Returns a function that queues a job for the server's thread. It may outlive the server; no job runs then.
  [[nodiscard]] std::function<void(std::function<void()>)> poster() const;
  /// Closes all connections.
  ~server();
  server(const server&) = delete;
  server& operator=(const server&) = delete;

  [[nodiscard]] std::uint16_t port() const;

 private:
  struct state;
  explicit server(std::unique_ptr<state> made);
  std::unique_ptr<state> state_;
};

}  // namespace hive::http
