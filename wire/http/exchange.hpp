#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <sys/types.h>

#include "base/result.hpp"
#include "wire/gate/access/identity.hpp"
#include "wire/http/stream_buffer.hpp"

namespace hive::http {

struct header {
  std::string name;
  std::string value;
};

/// The first value of the header, whatever the case of its name; empty: there is none.
std::string_view find_header(const std::vector<header>& headers, std::string_view name);

/// Compares ASCII letters without regard to case, as HTTP does for names and schemes.
bool equals_in_any_case(std::string_view left, std::string_view right);

struct request {
  std::string method;  // "GET"
  std::string path;    // "/api/v1/tasks", as it was sent
  std::string query;   // what stands behind the "?", as it was sent
  std::vector<http::header> headers;
  std::string body;
  bool is_http_1_0 = false;

  [[nodiscard]] std::string_view header(std::string_view name) const { return find_header(headers, name); }
  [[nodiscard]] std::size_t count_headers(std::string_view name) const;
};

struct answer {
  unsigned status = 200;
  std::string content_type = "application/json";
  std::string body;
  std::vector<http::header> headers;
};

/// One request on its way to an answer: whole by answer(), or in pieces by begin(), write() and end(). If the last
/// reference goes without either, the client gets status 500, or the end of its connection where an answer had begun.
/// Thread-safe.
class exchange {
 public:
  exchange() = default;
  virtual ~exchange() = default;
  exchange(const exchange&) = delete;
  exchange& operator=(const exchange&) = delete;

  /// The first one counts.
  virtual void answer(http::answer whole) = 0;
  /// Unless there is another one by then.
  virtual void answer_after(std::chrono::milliseconds delay, http::answer late) = 0;

  /// Status, headers and perhaps a first piece of an answer whose length is not known.
  virtual void begin(http::answer head) = 0;
  /// False if the client is gone, or so far behind that it was given up: stop writing.
  virtual bool write(std::string text) = 0;
  /// The same for a piece that several responses share.
  virtual bool write(piece_ptr shared) = 0;
  /// Bytes that were written and have not left yet.
  [[nodiscard]] virtual std::size_t waiting_bytes() const = 0;
  virtual void end() = 0;

  /// Ends it against the will of whoever answers: with `refusal` if no answer has begun, else by closing the
  /// connection.
  virtual void cut_off(http::answer refusal) = 0;

  /// Called once, on the server's thread, when the client is gone before the answer has ended; at once if it is
  /// already.
  virtual void on_gone(std::function<void()> callback) = 0;
  /// Whether the client has given up: not if it only half-closed, or sent a change without a call id and left at once.
  [[nodiscard]] virtual bool is_gone() const = 0;

  // Who is at the other end. Only to be called while the handler runs.

  /// Whether it is on this machine's loopback.
  virtual bool is_local() = 0;
  /// The user of this machine, if the kernel tells it.
  virtual std::optional<uid_t> owner() = 0;
  /// Whom its certificate names; nothing without one; permission_denied, with the fault, if that does not hold.
  virtual result<std::optional<gate::identity>> certificate() = 0;
};
using exchange_ptr = std::shared_ptr<exchange>;

/// Runs on the server's thread and must not block.
using handler = std::function<void(request, const exchange_ptr&)>;
/// Has the handler answer, on any thread; what it throws becomes status 500.
void serve(const handler& answered_by, request asked, const exchange_ptr& exchange);

}  // namespace hive::http
