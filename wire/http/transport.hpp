// Of server.cpp alone: Boost's templates take long to compile.
#pragma once

#include <algorithm>
#include <array>
#include <boost/asio/buffer.hpp>
#include <boost/asio/compose.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/post.hpp>
#include <boost/beast/core/bind_handler.hpp>
#include <boost/beast/core/buffer_traits.hpp>
#include <boost/beast/core/error.hpp>
#include <cerrno>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>

#include <linux/sockios.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include "wire/gate/streams/tls_stream.hpp"

namespace hive::http {

/// With Asio's default executor, each completion would be allocated and dispatched once more.
using tcp_socket = boost::asio::basic_stream_socket<boost::asio::ip::tcp, boost::asio::io_context::executor_type>;

/// What Beast reads from and writes to: a socket, from begin_tls() on with TLS. Boost's own stream for TLS keeps 68 KiB
/// of buffers for each connection; the gate's keeps none while a connection rests.
class transport {
 public:
  using error_code = boost::beast::error_code;
  using executor_type = tcp_socket::executor_type;
  using stream = gate::tls_stream;

  explicit transport(tcp_socket socket) : socket_(std::move(socket)) {
    error_code ignored;
    socket_.non_blocking(true, ignored);
  }
  ~transport() { close(); }
  transport(const transport&) = delete;
  transport& operator=(const transport&) = delete;

  executor_type get_executor() { return socket_.get_executor(); }
  [[nodiscard]] tcp_socket& socket() { return socket_; }
  /// Null without TLS.
  [[nodiscard]] stream* tls() { return tls_ ? &*tls_ : nullptr; }

  /// Its handshake is to follow, step by step. False: there is no memory for it.
  bool begin_tls(const std::shared_ptr<const gate::tls_context>& context) {
    error_code ignored;
    auto made = stream::make(context, socket_.native_handle());
    if (!made) {
      socket_.release(ignored);  // it is closed already
      return false;
    }
    made->let_everybody_in();
    tls_.emplace(std::move(*made));
    return true;
  }

  template <class Buffers, class Handler>
  void async_read_some(const Buffers& into, Handler&& done) {
    if (!tls_) return socket_.async_read_some(into, std::forward<Handler>(done));
    const boost::asio::mutable_buffer first = boost::beast::buffers_front(into);
    move_bytes(
        [this, first] {
          return tls_->read({static_cast<std::uint8_t*>(first.data()), first.size()});
        },
        tcp_socket::wait_read, std::forward<Handler>(done));
  }

  template <class Buffers, class Handler>
  void async_write_some(const Buffers& from, Handler&& done) {
    if (sent_ahead_ > 0) {
      const std::size_t skipped = std::min(sent_ahead_, boost::asio::buffer_size(from));
      sent_ahead_ -= skipped;
      return boost::asio::post(get_executor(),
                               boost::beast::bind_front_handler(std::forward<Handler>(done), error_code{}, skipped));
    }
    if (!tls_) return socket_.async_write_some(from, std::forward<Handler>(done));
    move_bytes([this, from] { return write_record(from); }, tcp_socket::wait_write, std::forward<Handler>(done));
  }

  /// Whether all of `from` could be written without waiting. If not, pass the same bytes to an asynchronous write,
  /// which skips those that have left and reports any error.
  template <class Buffers>
  bool write_at_once(const Buffers& from) {
    if (sent_ahead_ > 0) return false;
    error_code ignored;
    const std::size_t sent = tls_ ? write_record(from).bytes : socket_.write_some(from, ignored);
    if (sent == boost::asio::buffer_size(from)) return true;
    sent_ahead_ = sent;
    return false;
  }

  enum class news : std::uint8_t { none, bytes, end };
  /// What the peer has sent and nobody has read. Does not wait.
  news look() {
    if (!tls_) {
      char byte = 0;
      const auto count = ::recv(socket_.native_handle(), &byte, 1, MSG_PEEK | MSG_DONTWAIT);
      return count > 0 ? news::bytes : count < 0 && errno == EAGAIN ? news::none : news::end;
    }
    const auto state = tls_->peek();
    return state == stream::progress::done ? news::bytes : state == stream::progress::blocked ? news::none : news::end;
  }

  /// Whether the peer has ended the connection, also while something that it sent before is unread.
  bool is_ended() {
    pollfd one{socket_.native_handle(), POLLRDHUP, 0};
    return ::poll(&one, 1, 0) > 0;
  }

  enum class peer : std::uint8_t { unknown, listening, gone };
  /// Whether a peer that sends no more has closed its socket, or only shut down its sending side. TCP tells that only
  /// by what becomes of data: the first peer resets the connection, the second acknowledges. So this sends `next`
  /// ahead, which must be how the next write begins. Call it again while the result is `unknown`.
  peer probe(std::string_view next) {
    int unacknowledged = 0;
    ::ioctl(socket_.native_handle(), SIOCOUTQ, &unacknowledged);  // before the poll, since a reset may clear it
    pollfd one{socket_.native_handle(), 0, 0};
    if (!socket_.is_open() || ::poll(&one, 1, 0) > 0) return peer::gone;
    if (unacknowledged > 0) return peer::unknown;
    if (sent_ahead_ > 0) return peer::listening;
    // The send buffer is empty, so a few bytes fit.
    const bool is_sent = tls_ ? write_record(boost::asio::buffer(next)).bytes == next.size()
                              : ::send(socket_.native_handle(), next.data(), next.size(),
                                       MSG_DONTWAIT | MSG_NOSIGNAL) == static_cast<ssize_t>(next.size());
    sent_ahead_ = next.size();
    return is_sent ? peer::unknown : peer::gone;
  }

  /// Nothing more is written; false if the connection is gone.
  bool end_writing() {
    if (tls_) tls_->say_goodbye();
    error_code problem;
    socket_.shutdown(tcp_socket::shutdown_send, problem);
    return !problem;
  }

  /// Whatever is under way ends with an error.
  void close() {
    error_code ignored;
    if (!tls_) {
      socket_.close(ignored);
      return;
    }
    tls_->say_goodbye();
    socket_.release(ignored);
    tls_.reset();  // closes it
  }

 private:
  /// As many bytes as one record of TLS holds, from all buffers: a header and its body go out together.
  template <class Buffers>
  stream::moved write_record(const Buffers& from) {
    std::array<std::uint8_t, 16U << 10U> record;  // NOLINT(cppcoreguidelines-pro-type-member-init): written before read
    const std::size_t count = boost::asio::buffer_copy(boost::asio::buffer(record), from);
    return count == 0 ? stream::moved{stream::progress::done, 0} : tls_->write({record.data(), count});
  }

  /// Tries until something has moved; between the tries it waits for the socket.
  template <class Attempt, class Handler>
  void move_bytes(Attempt attempt, tcp_socket::wait_type awaited, Handler&& done) {
    boost::asio::async_compose<Handler, void(error_code, std::size_t)>(
        [this, attempt, awaited, is_begun = false](auto& self, error_code problem = {}) mutable {
          // Whoever began it must have returned before it ends.
          if (!std::exchange(is_begun, true)) return boost::asio::post(get_executor(), std::move(self));
          if (!problem && !tls_) problem = boost::asio::error::operation_aborted;
          if (problem) return self.complete(problem, 0);
          const auto moved = attempt();
          switch (moved.state) {
            case stream::progress::done:
              return self.complete({}, moved.bytes);
            case stream::progress::blocked:
              return socket_.async_wait(awaited, std::move(self));
            case stream::progress::closed:
              return self.complete(boost::asio::error::eof, 0);
            case stream::progress::failed:
              return self.complete(boost::asio::error::connection_reset, 0);
          }
        },
        done, socket_);
  }

  tcp_socket socket_;
  std::optional<stream> tls_;
  std::size_t sent_ahead_ = 0;  // by probe() or write_at_once(): the next write skips so many bytes
};

}  // namespace hive::http
