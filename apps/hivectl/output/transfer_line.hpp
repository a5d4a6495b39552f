#pragma once

#include <unistd.h>

#include <chrono>
#include <cstdint>
#include <iostream>
#include <string>
#include <string_view>
#include <utility>

#include "apps/hivectl/output/progress.hpp"

namespace hive::hivectl {

/// The progress of a transfer, as one line on stderr that is redrawn. By default, only a terminal shows it.
class transfer_line {
 public:
  transfer_line() = default;
  /// Without a terminal, a long transfer prints a line now and then that begins with `log_label`, unless that is empty.
  explicit transfer_line(std::string log_label) : log_label_(std::move(log_label)) {}
  transfer_line(const transfer_line&) = delete;
  transfer_line& operator=(const transfer_line&) = delete;
  ~transfer_line() { show({}); }

  void show(const std::string& text) const {
    if (is_terminal_) std::cerr << "\r\x1b[K" << text << std::flush;
  }
  void draw(std::uint64_t done_bytes, std::uint64_t total_bytes, std::string_view stage = {}) {
    constexpr std::chrono::milliseconds interval{100};
    constexpr std::chrono::seconds log_interval{10};
    constexpr std::size_t width = 30;
    const auto now = std::chrono::steady_clock::now();
    if (total_bytes == 0 || (done_bytes < total_bytes && now - drawn_at_ < interval)) return;
    drawn_at_ = now;
    const double share = static_cast<double>(done_bytes) / static_cast<double>(total_bytes);
    const std::string amount =
        byte_count(done_bytes) + " of " + byte_count(total_bytes) + (stage.empty() ? "" : ", ") + std::string{stage};
    show(progress_bar(share, width) + " " + amount);
    if (is_terminal_ || log_label_.empty() || now - logged_at_ < log_interval) return;
    logged_at_ = now;
    std::cerr << log_label_ << ": " << amount << '\n';
  }

 private:
  bool is_terminal_ = ::isatty(STDERR_FILENO) == 1;
  std::chrono::steady_clock::time_point drawn_at_;
  std::string log_label_;
  std::chrono::steady_clock::time_point logged_at_ = std::chrono::steady_clock::now();
};

}  // namespace hive::hivectl
