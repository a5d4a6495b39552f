#pragma once

#include <cstdint>
#include <string>

namespace hive::bench {

/// A connection to 127.0.0.1 that asks one thing after the other, as plain programs do. Failures are
/// std::runtime_error.
class http_client {
 public:
  explicit http_client(std::uint16_t port);
  ~http_client();
  http_client(http_client&& other) noexcept : socket_(other.socket_), received_(std::move(other.received_)) {
    other.socket_ = -1;
  }
  http_client(const http_client&) = delete;
  http_client& operator=(const http_client&) = delete;

  /// The body of the answer, which must have a length and a status below 300.
  std::string ask(const std::string& method, const std::string& path, const std::string& body = {});
  /// The same for a path that is not below /api/v1.
  std::string ask_at(const std::string& method, const std::string& target, const std::string& body = {});
  /// Sends it and waits for the header of the answer only, which goes on without end.
  void open_stream(const std::string& path);
  /// Waits for more of that stream, and returns what has come since the last call.
  std::string read_stream();

 private:
  void send(const std::string& text) const;
  std::string receive_head();
  void receive_more();

  int socket_;
  std::string received_;
};

}  // namespace hive::bench
