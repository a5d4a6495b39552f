#pragma once

#include <atomic>
#include <cstdint>
#include <thread>

namespace hive::test {

/// Passes bytes between a free port and `target_port`, and cuts its connections when told to.
class tcp_relay {
 public:
  explicit tcp_relay(std::uint16_t target_port);
  ~tcp_relay();
  tcp_relay(const tcp_relay&) = delete;
  tcp_relay& operator=(const tcp_relay&) = delete;

  [[nodiscard]] std::uint16_t port() const { return port_; }
  /// Closes what is open; new connections are taken.
  void cut() { cuts_wanted_ = true; }
  /// Until the next cut, what comes from the target is thrown away: it hears the others, who hear nothing of it.
  void swallow_answers() { is_swallowing_ = true; }
  /// Meanwhile nothing is read from the target.
  void hold_answers(bool is_holding) { is_holding_ = is_holding; }

 private:
  void run();

  std::uint16_t target_port_;
  std::uint16_t port_ = 0;
  int listener_ = -1;
  std::atomic<bool> cuts_wanted_{false};
  std::atomic<bool> is_swallowing_{false};
  std::atomic<bool> is_holding_{false};
  std::atomic<bool> stopping_{false};
  std::thread thread_;
};

}  // namespace hive::test
