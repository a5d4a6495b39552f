#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>

#include "base/result.hpp"
#include "wire/gate/streams/byte_stream.hpp"
#include "wire/gate/streams/tls_context.hpp"

struct ssl_st;             // OpenSSL's SSL
struct x509_store_ctx_st;  // OpenSSL's X509_STORE_CTX

namespace hive::gate {

/// TLS over a non-blocking socket that it owns.
class tls_stream final : public byte_stream {
 public:
  /// The end of `context` decides who speaks first. `server_name` (client only): host name or address that the server's
  /// certificate must be for.
  static result<tls_stream> make(const std::shared_ptr<const tls_context>& context, int socket,
                                 const std::string& server_name = {});
  /// Before the handshake of a server: who shows no certificate, or one that does not hold, is let in all the same.
  /// has_certificate() and peer() then tell who it is.
  void let_everybody_in();
  tls_stream(tls_stream&& other) noexcept;
  tls_stream& operator=(tls_stream&& other) noexcept;
  ~tls_stream() override;

  [[nodiscard]] int socket() const override { return socket_; }
  /// Both sides have verified the other's certificate when it is done; with TLS 1.3 a client learns only at its first
  /// read that the server did not like its certificate.
  progress handshake() override;
  moved read(std::span<std::uint8_t> into) override;
  moved write(std::span<const std::uint8_t> from) override;
  /// As read(), of bytes that stay where they are.
  progress peek();
  void say_goodbye() override;

  [[nodiscard]] const ending& failure() const override { return failure_; }
  /// After the handshake.
  [[nodiscard]] bool has_certificate() const;
  /// Who the peer is, and that it is of our cluster. A server must be a node.
  [[nodiscard]] result<identity> peer() const override;
  /// The subject of the peer's certificate, as far as one was seen.
  [[nodiscard]] const std::string& peer_subject() const override { return seen_->subject; }

 private:
  tls_stream(std::shared_ptr<const tls_context> context, ssl_st* handle, int socket);
  static int note_certificate(int is_good, x509_store_ctx_st* check);
  static int note_and_go_on(int is_good, x509_store_ctx_st* check);
  progress judge(int outcome);
  void note_failure(int code);

  std::shared_ptr<const tls_context> context_;
  ssl_st* handle_ = nullptr;
  int socket_ = -1;
  struct certificate_check {
    std::string subject;
    int verdict = 0;  // OpenSSL's X509_V_OK, or the first fault
  };
  std::unique_ptr<certificate_check> seen_;  // OpenSSL's callback writes to it
  ending failure_;
};

}  // namespace hive::gate
