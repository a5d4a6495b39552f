#pragma once

#include <unistd.h>

#include <chrono>
#include <cstdint>
#include <iostream>
#include <string>

#include "apps/hivectl/output/progress.hpp"

namespace hive::hivectl {

/// The progress of a transfer, as one line on stderr that is redrawn. Shows nothing unless stderr is a terminal.
class transfer_line {
 public:
  transfer_line() = default;
  transfer_line(const transfer_line&) = delete;
  transfer_line& operator=(const transfer_line&) = delete;
  ~transfer_line() { show({}); }

  void show(const std::string& text) const {
    if (is_terminal_) std::cerr << "\r\x1b[K" << text << std::flush;
  }
  void draw(std::uint64_t done_bytes, std::uint64_t total_bytes) {
    constexpr std::chrono::milliseconds interval{100};
    constexpr std::size_t width = 30;
    const auto now = std::chrono::steady_clock::now();
    if (total_bytes == 0 || (done_bytes < total_bytes && now - drawn_at_ < interval)) return;
    drawn_at_ = now;
    const double share = static_cast<double>(done_bytes) / static_cast<double>(total_bytes);
    show(progress_bar(share, width) + " " + byte_count(done_bytes) + " of " + byte_count(total_bytes));
  }

 private:
  bool is_terminal_ = ::isatty(STDERR_FILENO) == 1;
  std::chrono::steady_clock::time_point drawn_at_;
};

}  // namespace hive::hivectl
