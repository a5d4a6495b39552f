#pragma once

#include <cstddef>
#include <filesystem>
#include <functional>
#include <future>
#include <string>
#include <utility>

#include "base/file_io.hpp"
#include "client/calls/single_call.hpp"
#include "client/calls/transfer_channel.hpp"
#include "client/files.hpp"

/// What uploads and downloads share.
namespace hive {

/// Pieces on their way at a time.
constexpr std::size_t window_bytes_max = 8UL << 20U;
constexpr std::size_t window_pieces_max = 16;

/// A fault on this machine, with errno `code`.
error local_failure(const char* action, const std::filesystem::path& path, int code);
/// Up to `bytes` bytes from `offset` on; fewer if the file ends before.
result<std::string> read_part(const std::filesystem::path& path, std::uint64_t offset, std::size_t bytes);
result<void> write_part(const std::filesystem::path& path, std::uint64_t offset, std::string_view bytes);

/// One transfer, with its retries and its progress.
class transfer {
 public:
  transfer(channel& connection, const transfer_options& options) : connection_(connection), options_(options) {}

  template <class Request>
  std::future<result<response_to<Request>>> send(Request request) {
    return ask(connection_.get(), std::move(request), repeat::always, request_patience());
  }
  template <class Response>
  result<Response> await(std::future<result<Response>> answer) const {
    while (answer.wait_for(stop_check_interval) != std::future_status::ready) {
      if (options_.stop.stop_requested()) return stopped();
    }
    return answer.get();
  }

  /// Repeats `step` after each failure that may pass.
  result<void> keep_trying(const std::function<result<void>()>& step);
  void note_progress(std::uint64_t done, std::uint64_t total);
  [[nodiscard]] bool is_stopped() const { return options_.stop.stop_requested(); }
  static error stopped() { return {errc::unavailable, "the transfer was stopped", {}}; }

 private:
  static constexpr milliseconds stop_check_interval{50};

  [[nodiscard]] milliseconds request_patience() const;
  [[nodiscard]] bool may_pass(const error& failure) const;

  const transfer_channel connection_;
  const transfer_options& options_;
  std::uint64_t most_done_ = 0;
};

}  // namespace hive
