// Of server.cpp alone: Boost's templates take long to compile.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/write.hpp>
#include <boost/beast/core/flat_buffer.hpp>
#include <boost/beast/http.hpp>
#include <cerrno>
#include <chrono>
#include <ctime>
#include <deque>
#include <list>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include <netinet/tcp.h>

#include "wire/http/job_queue.hpp"
#include "wire/http/problem.hpp"
#include "wire/http/server.hpp"
#include "wire/http/transport.hpp"

namespace hive::http {

namespace asio = boost::asio;
namespace beast = boost::beast;
namespace wire = beast::http;
using asio::ip::tcp;
using beast::error_code;

class session;
struct request_intent;
using session_ptr = std::shared_ptr<session>;

/// What all connections share; belongs to the thread that runs `io`. Outlives the server as long as answers are on
/// their way, which then lead nowhere.
class server_core : public std::enable_shared_from_this<server_core> {
 public:
  server_core(http::handler handle_with, http::limits limits_set, peer_rules rules)
      : handler(std::move(handle_with)), limits(std::move(limits_set)), peers(std::move(rules)) {}

  const http::handler handler;
  const http::limits limits;
  const peer_rules peers;
  asio::io_context io{1};
  job_queue jobs{io};
  std::set<session_ptr> sessions;
  std::list<session*> idle;  // the one that has been silent longest first

  /// A step of a handshake costs up to a millisecond of arithmetic: one at a time, and whatever else is ready in
  /// between, so that a crowd of them holds up nobody.
  void line_up(std::function<void()> step) {
    steps_.push_back(std::move(step));
    if (steps_.size() == 1) post_step();
  }

  /// If the stream budget is tight, disconnects the clients that are furthest behind until it is not. Thread-safe.
  void relieve_streams();

 private:
  /// Disconnects the last of `slowest` and continues in a later turn, when the memory of its pieces has been freed.
  void drop_streams(std::vector<std::weak_ptr<session>> slowest, std::size_t dropped);

  void post_step() {
    asio::post(io, [this] {
      steps_.front()();
      steps_.pop_front();
      if (!steps_.empty()) post_step();
    });
  }

  std::deque<std::function<void()>> steps_;
  std::atomic<bool> is_relieving_{false};
};

/// One connection: request, answer, request... All on the server's thread.
class session : public std::enable_shared_from_this<session> {
 public:
  using clock = std::chrono::steady_clock;

  /// After an answer that ends the connection, what the client has still sent is read, or the kernel would throw the
  /// answer away together with it. So much and so long at most.
  static constexpr std::size_t farewell_bytes_max = 64UL << 20U;
  static constexpr std::chrono::milliseconds farewell_max{1000};

  /// The kernel would otherwise take megabytes of a stream that nobody reads, outside the stream budget.
  static constexpr int kernel_unsent_bytes_max = 128 << 10;

  /// A request of this size takes one read. Thousands of idle connections each keep such a buffer.
  static constexpr std::size_t first_read_bytes = 2048;

  session(server_core& core, tcp_socket socket) : core_(core), stream_(std::move(socket)) {}

  void start() {
    if (!core_.peers.tls) return read(core_.limits.header);
    rest(core_.limits.handshake);
    await_first_byte();
  }

  void read(std::chrono::milliseconds patience) {
    rest(patience);
    parser_.emplace();
    parser_->header_limit(core_.limits.header_bytes_max);
    parser_->body_limit(core_.limits.body_bytes_max);
    buffer_.reserve(first_read_bytes);
    wire::async_read_header(
        stream_, buffer_, *parser_,
        [self = shared_from_this()](const error_code& problem, std::size_t) { self->on_header(problem); });
  }

  /// Whatever is under way ends with an error, and the session with it.
  void close() {
    leave_idle();
    stream_.close();
    if (const auto current = std::exchange(current_, nullptr)) current->set_gone();
    core_.sessions.erase(shared_from_this());
  }

  /// Has to be asked now and then.
  void close_if_overdue(clock::time_point now) {
    // A stream has no end of its own.
    if (current_ && certificate_ && *certificate_ && std::time(nullptr) > (*certificate_)->valid_until_unix_s)
      return close();
    const bool is_writing = deadline_ != clock::time_point::max();
    if (current_ && is_next_here_ && !is_writing && stream_.is_ended()) return close();
    const bool is_request_begun = !current_ && parser_ && parser_->got_some();
    // The next request has its time from its first byte on.
    if (is_request_begun && place_) deadline_ = std::min(deadline_, now + core_.limits.header);
    if (now < deadline_) return;
    if (stream_.tls() != nullptr && !is_agreed_)
      refuse_peer({gate::refusal::handshake_timeout,
                   "did not finish the handshake within " + std::to_string(core_.limits.handshake.count()) + " ms"});
    if (!is_request_begun || std::exchange(is_late_, true)) return close();
    error_code ignored;
    stream_.socket().cancel(ignored);  // who waits for the rest of the request refuses it
  }

  // Of the answer to request `number`; ignored if that has ended.

  void send_whole(std::uint64_t number, http::answer&& answer) {
    if (number != number_ || !current_ || is_begun_) return;
    is_begun_ = true;
    if (answer.status != 204 && answer.status != 304)  // RFC 9110, 8.6
      answer.headers.push_back({"Content-Length", std::to_string(answer.body.size())});
    write(head_text(answer), is_head_ ? std::string{} : std::move(answer.body), &session::finish);
  }

  void send_head(std::uint64_t number, http::answer&& answer) {
    if (number != number_ || !current_ || is_begun_) return;
    is_begun_ = true;
    is_writing_ = true;
    if (is_old_) is_kept_ = false;  // only its end tells such a client where the answer ends
    if (!is_old_) answer.headers.push_back({"Transfer-Encoding", "chunked"});
    answer.headers.push_back({"X-Accel-Buffering", "no"});  // or nginx holds pieces back
    ::setsockopt(stream_.socket().native_handle(), IPPROTO_TCP, TCP_NOTSENT_LOWAT, &kernel_unsent_bytes_max,
                 sizeof kernel_unsent_bytes_max);
    write(head_text(answer), {}, is_head_ ? &session::finish : &session::write_next);
  }

  /// Pieces that come before the header wait for it.
  void send_pieces(std::uint64_t number) {
    if (number == number_ && current_ && is_begun_ && !is_writing_) write_next();
  }

  void send_end(std::uint64_t number) {
    if (number != number_ || !current_) return;
    is_ending_ = true;
    if (is_begun_ && !is_writing_) write_next();
  }

  void give_up(std::uint64_t number) {
    if (number == number_ && current_) close();
  }

  [[nodiscard]] std::size_t waiting_bytes() const { return current_ ? current_->waiting_bytes() : 0; }
  /// Whether it is closed, but a write that was under way still holds a piece. That lasts a few turns.
  [[nodiscard]] bool is_releasing_piece() { return holds_piece_ && !stream_.socket().is_open(); }

  std::optional<uid_t> owner() {
    const auto& find = core_.peers.find_owner;
    if (!owner_) owner_ = find ? find(stream_.socket().native_handle()) : std::optional<uid_t>{};
    return *owner_;
  }

  [[nodiscard]] const result<std::optional<gate::identity>>& certificate() {
    if (certificate_ && *certificate_ && std::time(nullptr) > (*certificate_)->valid_until_unix_s)
      certificate_ = error{errc::permission_denied, "it has expired", {}};
    return certificate_;
  }

  [[nodiscard]] bool is_local() {
    error_code problem;
    auto address = stream_.socket().remote_endpoint(problem).address();
    if (address.is_v6() && address.to_v6().is_v4_mapped())
      address = asio::ip::make_address_v4(asio::ip::v4_mapped, address.to_v6());
    return !problem && address.is_loopback();
  }

 private:
  void expect_within(std::chrono::milliseconds patience) { deadline_ = clock::now() + patience; }
  void expect_nothing() { deadline_ = clock::time_point::max(); }

  /// Until the client says more. Those that have been silent longest make room for new ones.
  void rest(std::chrono::milliseconds patience) {
    leave_idle();
    place_ = core_.idle.insert(core_.idle.end(), this);
    expect_within(patience);
  }

  void leave_idle() {
    if (place_) core_.idle.erase(*place_);
    place_.reset();
  }

  /// TLS costs memory and time; who says nothing gets neither.
  void await_first_byte() {
    stream_.socket().async_wait(tcp_socket::wait_read, [self = shared_from_this()](const error_code& problem) {
      problem ? self->close() : self->on_first_byte();
    });
  }

  void on_first_byte() {
    constexpr char tls_handshake_record = 0x16;
    char first = 0;
    const auto count = ::recv(stream_.socket().native_handle(), &first, 1, MSG_PEEK | MSG_DONTWAIT);
    if (count < 0 && errno == EAGAIN) return await_first_byte();  // Boost may wake too early
    if (count <= 0) return close();
    if (first != tls_handshake_record) {
      is_misled_ = true;
      refuse_peer({gate::refusal::plain_client, "the client does not use TLS"});
      return read(core_.limits.header);
    }
    if (!stream_.begin_tls(core_.peers.tls())) return close();
    core_.line_up([self = shared_from_this()] { self->shake_hands(); });
  }

  void shake_hands() {
    auto* const tls = stream_.tls();
    if (tls == nullptr) return;  // closed
    switch (tls->handshake()) {
      case transport::stream::progress::done:
        return on_handshake(*tls);
      case transport::stream::progress::blocked:
        return stream_.socket().async_wait(tcp_socket::wait_read,
                                           [self = shared_from_this()](const error_code& problem) {
                                             if (problem) return self->close();
                                             self->core_.line_up([self] { self->shake_hands(); });
                                           });
      case transport::stream::progress::closed:
      case transport::stream::progress::failed:
        refuse_peer(tls->failure());
        return close();
    }
  }

  void on_handshake(const transport::stream& tls) {
    is_agreed_ = true;
    if (tls.has_certificate()) {
      auto who = tls.peer();
      if (!who) refuse_peer({gate::refusal::bad_certificate, who.failure().message});
      certificate_ = who ? result<std::optional<gate::identity>>(std::move(*who)) : who.failure();
    }
    read(core_.limits.header);
  }

  void refuse_peer(const gate::ending& why) {
    if (why.reason == gate::refusal::none || !core_.peers.on_refused) return;
    error_code ignored;
    std::ostringstream from;
    from << stream_.socket().remote_endpoint(ignored);
    core_.peers.on_refused(from.str(), stream_.tls() == nullptr ? std::string{} : stream_.tls()->peer_subject(), why);
  }

  void on_header(const error_code& problem) {
    leave_idle();
    is_kept_ = false;
    is_head_ = parser_->get().method() == wire::verb::head;
    is_old_ = parser_->get().version() == 10;
    if (is_late_) return refuse_late();
    if (problem == wire::error::bad_method && skip_empty_line()) return read(core_.limits.header);
    if (problem == wire::error::header_limit || problem == wire::error::buffer_overflow)
      return refuse(431, "the header is longer than " + std::to_string(core_.limits.header_bytes_max) + " bytes");
    if (problem == wire::error::body_limit) return refuse_body();
    if (problem == wire::error::end_of_stream || (problem && !is_malformed(problem))) return close();
    if (is_misled_) return refuse(400, "this port requires TLS: use https://");
    if (problem) return refuse_malformed(problem);
    // Its body would be taken for the next request.
    if (parser_->get().count(wire::field::transfer_encoding) > 0 && !parser_->chunked())
      return refuse(400, "the only supported Transfer-Encoding is chunked");
    expect_within(core_.limits.body);
    if (!may_send_body()) return;
    if (!is_old_ && beast::iequals(parser_->get()[wire::field::expect], "100-continue")) return invite_body();
    read_body();
  }

  /// RFC 9112, section 2.2: some clients send an empty line before a request.
  bool skip_empty_line() {
    const std::string_view unread(static_cast<const char*>(buffer_.data().data()), buffer_.size());
    if (!unread.starts_with("\r\n") || std::exchange(has_skipped_line_, true)) return false;
    buffer_.consume(2);
    return true;
  }

  /// Not the connection's trouble, but what came over it.
  static bool is_malformed(const error_code& problem) {
    return problem.category() == wire::make_error_code(wire::error::bad_method).category();
  }

  void refuse_malformed(const error_code& problem) { refuse(400, "malformed HTTP/1.1 request: " + problem.message()); }

  void refuse_body() {
    refuse(413, "the body is longer than " + std::to_string(core_.limits.body_bytes_max) + " bytes");
  }

  void refuse_late() { refuse(408, "timed out while reading the request", errc::deadline_exceeded); }

  /// Ends the connection: where the next request begins is not known.
  void refuse(unsigned status, const std::string& why, errc code = errc::invalid_argument) {
    current_ = std::make_shared<stream_buffer>(0, core_.limits.streams);
    is_begun_ = false;
    send_whole(number_, problem_answer(status, {code, why, {}}));
  }

  void invite_body() {
    constexpr std::string_view response = "HTTP/1.1 100 Continue\r\n\r\n";
    asio::async_write(stream_, asio::buffer(response.data(), response.size()),
                      [self = shared_from_this()](const error_code& problem, std::size_t) {
                        problem ? self->close() : self->read_body();
                      });
  }

  void read_body();
  exchange_ptr begin_exchange();
  /// Asked before the server waits for a body. If not the client has its answer.
  bool may_send_body();
  void handle();
  /// For a change whose client has ended its side of the connection. Closes the session if the client has given up.
  /// If it still reads, as `nc` does, the request goes on.
  void probe_client(clock::time_point since);
  [[nodiscard]] bool may_have_given_up();
  void pass_on();

  /// A client may end the connection while its answer is being made. What it sends meanwhile is the next request,
  /// which stays where it is.
  void watch() {
    stream_.socket().async_wait(tcp_socket::wait_read,
                                [weak = weak_from_this(), number = number_](const error_code& problem) {
                                  const auto self = weak.lock();
                                  if (problem || !self || self->number_ != number || !self->current_) return;
                                  switch (self->stream_.look()) {
                                    case transport::news::none:
                                      return self->watch();
                                    case transport::news::bytes:
                                      self->is_next_here_ = true;
                                      return;
                                    case transport::news::end:
                                      return self->on_end_of_input();
                                  }
                                });
  }

  /// A client that has only shut down its sending side still gets a prompt answer. A long poll must assume that the
  /// client has gone.
  void on_end_of_input() {
    if (current_->is_watched()) return close();
    is_next_here_ = true;
    if (is_begun_) return;
    expect_within(core_.limits.header);
    if (may_have_given_up()) probe_client(clock::now());
  }

  /// In the format of the Date header.
  static const std::string& date_now();

  /// The status line and the headers. Of several headers with one name, the last one counts.
  [[nodiscard]] std::string head_text(const http::answer& answer) const;

  /// Continues with `then` once both texts have been written, which is usually before it returns.
  void write(std::string head, std::string body, void (session::*then)()) {
    if (stream_.write_at_once(std::array{asio::buffer(head), asio::buffer(body)})) return (this->*then)();
    const auto kept = std::make_shared<std::pair<std::string, std::string>>(std::move(head), std::move(body));
    expect_within(core_.limits.transfer);
    asio::async_write(stream_, std::array{asio::buffer(kept->first), asio::buffer(kept->second)},
                      [self = shared_from_this(), kept, then](const error_code& problem, std::size_t) {
                        problem ? self->close() : ((*self).*then)();
                      });
  }

  void write_next() {
    is_writing_ = false;
    const piece_ptr next = current_ ? current_->front() : nullptr;
    if (!next) {
      expect_nothing();
      if (is_ending_) write_end();
      return;
    }
    is_writing_ = holds_piece_ = true;
    const auto done = [self = shared_from_this(), next](const error_code& problem, std::size_t) {
      self->holds_piece_ = false;
      if (self->current_) self->current_->pop();
      problem ? self->close() : self->write_next();
    };
    expect_within(core_.limits.transfer);
    if (is_old_)
      asio::async_write(stream_, asio::buffer(next->text()), done);
    else
      asio::async_write(stream_, wire::make_chunk(asio::buffer(next->text())), done);
  }

  void write_end() {
    is_writing_ = true;
    if (is_old_) return finish();
    expect_within(core_.limits.transfer);
    asio::async_write(stream_, wire::make_chunk_last(),
                      [self = shared_from_this()](const error_code& problem, std::size_t) {
                        problem ? self->close() : self->finish();
                      });
  }

  void finish() {
    if (const auto current = std::exchange(current_, nullptr)) current->close();
    ++number_;
    is_writing_ = is_ending_ = is_next_here_ = has_skipped_line_ = false;
    parser_.reset();
    if (buffer_.size() == 0 && buffer_.capacity() > first_read_bytes) buffer_ = beast::flat_buffer{};
    is_kept_ ? read(core_.limits.idle) : say_farewell();
  }

  void say_farewell() {
    if (!stream_.end_writing()) return close();
    expect_within(farewell_max);
    read_leftovers(std::make_shared<std::array<char, 4096>>(), 0);
  }

  void read_leftovers(const std::shared_ptr<std::array<char, 4096>>& room, std::size_t bytes_read) {
    stream_.async_read_some(asio::buffer(*room), [self = shared_from_this(), room, bytes_read](
                                                     const error_code& problem, std::size_t bytes) {
      if (problem || bytes_read + bytes > farewell_bytes_max) return self->close();
      self->read_leftovers(room, bytes_read + bytes);
    });
  }

  server_core& core_;
  transport stream_;
  clock::time_point deadline_ = clock::time_point::max();
  beast::flat_buffer buffer_;
  std::optional<wire::request_parser<wire::string_body>> parser_;
  std::optional<std::list<session*>::iterator> place_;  // among the idle ones
  std::shared_ptr<stream_buffer> current_;              // of the request that is being answered
  std::uint64_t number_ = 1;                            // of that request
  bool is_begun_ = false;
  bool is_writing_ = false;
  bool holds_piece_ = false;
  bool is_ending_ = false;
  bool is_next_here_ = false;  // unread, so that no end can be read behind it
  bool has_skipped_line_ = false;
  bool is_kept_ = false;
  bool is_head_ = false;
  bool is_old_ = false;                     // HTTP/1.0
  bool is_agreed_ = false;                  // the TLS handshake is done
  bool is_misled_ = false;                  // speaks no TLS where it must
  bool is_late_ = false;                    // the time for its request is over
  std::shared_ptr<request_intent> intent_;  // of the request that is being answered
  std::optional<std::optional<uid_t>> owner_;
  result<std::optional<gate::identity>> certificate_ = std::optional<gate::identity>{};
};

}  // namespace hive::http
