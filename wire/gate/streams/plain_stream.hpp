#pragma once

#include <memory>

#include "wire/gate/access/plain_access.hpp"
#include "wire/gate/streams/byte_stream.hpp"

namespace hive::gate {

/// A plain socket of this machine that it owns. Its handshake is the greeting (wire/gate/access/greeting.hpp), which
/// may be left out, and the question whose socket it is.
class plain_stream final : public byte_stream {
 public:
  plain_stream(std::shared_ptr<const plain_access> access, int socket);
  ~plain_stream() override;
  plain_stream(const plain_stream&) = delete;
  plain_stream& operator=(const plain_stream&) = delete;

  [[nodiscard]] int socket() const override { return socket_; }
  progress handshake() override;
  moved read(std::span<std::uint8_t> into) override;
  moved write(std::span<const std::uint8_t> from) override;
  void say_goodbye() override;
  [[nodiscard]] const ending& failure() const override { return failure_; }
  [[nodiscard]] result<identity> peer() const override;
  [[nodiscard]] const std::string& peer_subject() const override { return subject_; }

 private:
  progress admit(bool is_greeted, const std::string& token);
  progress fail(refusal reason, std::string detail);

  std::shared_ptr<const plain_access> access_;
  int socket_;
  identity who_;
  std::string subject_;
  ending failure_;
};

/// Says why in the words that a program understands which sent a greeting, and takes what it sent, so that the end of
/// the connection does not overtake the words. Does not wait.
void refuse_in_words(int socket, const error& why);

}  // namespace hive::gate
