#pragma once

#include <atomic>
#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <utility>

// The memory of streamed responses that clients have not read yet.
namespace hive::http {

/// The memory limit that all streamed responses of a server share. Thread-safe.
class stream_budget {
 public:
  explicit stream_budget(std::size_t bytes_max) : bytes_max_(bytes_max) {}

  [[nodiscard]] std::size_t used_bytes() const { return used_bytes_; }
  /// Below half of the limit. Caches may keep pieces only while this holds.
  [[nodiscard]] bool has_spare_room() const { return used_bytes_ < bytes_max_ / 2; }
  /// Above three quarters of the limit. The server then disconnects the clients that are furthest behind.
  [[nodiscard]] bool is_tight() const { return used_bytes_ > bytes_max_ / 4 * 3; }
  /// At the limit. Only a client that has read everything gets another piece.
  [[nodiscard]] bool is_spent() const { return used_bytes_ >= bytes_max_; }

  void charge(std::size_t bytes) { used_bytes_ += bytes; }
  void refund(std::size_t bytes) { used_bytes_ -= bytes; }

 private:
  const std::size_t bytes_max_;
  std::atomic<std::size_t> used_bytes_{0};
};
using stream_budget_ptr = std::shared_ptr<stream_budget>;

/// Part of a streamed response. A piece counts against the budget once while it lives, however many streams share it.
class piece {
 public:
  piece(std::string text, stream_budget_ptr budget);
  ~piece();
  piece(const piece&) = delete;
  piece& operator=(const piece&) = delete;

  [[nodiscard]] const std::string& text() const { return text_; }

 private:
  const std::string text_;
  const stream_budget_ptr budget_;
};
using piece_ptr = std::shared_ptr<const piece>;

/// What a response and its connection share: the unsent pieces, and whether the client has gone. Thread-safe.
class stream_buffer {
 public:
  enum class pushed : unsigned char {
    first,     // nothing else waits, so the connection must be woken
    behind,    // the connection will come to it
    overflow,  // the client is too far behind and must be disconnected
    closed,    // the response has ended, or the client has gone
  };

  /// `bytes_max` limits the unsent bytes of this response alone.
  stream_buffer(std::size_t bytes_max, stream_budget_ptr budget) : bytes_max_(bytes_max), budget_(std::move(budget)) {}
  ~stream_buffer() { close(); }
  stream_buffer(const stream_buffer&) = delete;
  stream_buffer& operator=(const stream_buffer&) = delete;

  pushed push(piece_ptr next);
  /// The next piece to send, or null. It counts as unsent until pop().
  [[nodiscard]] piece_ptr front() const;
  void pop();
  [[nodiscard]] std::size_t waiting_bytes() const { return waiting_bytes_; }

  /// The callback runs in set_gone(), or at once if the client has already gone.
  void on_gone(std::function<void()> callback);
  /// Whether a callback waits for set_gone().
  [[nodiscard]] bool is_watched() const;
  /// The client left before the response ended.
  void set_gone();
  [[nodiscard]] bool is_gone() const;
  /// The response has ended: drops the pieces and the callback.
  void close();

 private:
  /// Returns the callback, so that it is run and destroyed without the lock.
  std::function<void()> end(bool is_gone);

  const std::size_t bytes_max_;
  const stream_budget_ptr budget_;
  mutable std::mutex mutex_;
  std::deque<piece_ptr> pieces_;
  std::atomic<std::size_t> waiting_bytes_{0};
  bool is_closed_ = false;
  bool is_gone_ = false;
  std::function<void()> callback_;
};

}  // namespace hive::http
