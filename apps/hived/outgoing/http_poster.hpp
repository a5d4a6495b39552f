#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <vector>

namespace hive::outgoing {

struct http_post {
  std::string url;                   // http:// or https://
  std::vector<std::string> headers;  // "Content-Type: application/json"
  std::string body;
  std::chrono::milliseconds timeout{10'000};  // from the connection to the end of the answer
  bool wants_body = false;                    // false: the answer is passed on as soon as its headers are complete
};

struct http_answer {
  unsigned status = 0;  // 0: there was none
  std::string error;
  std::chrono::milliseconds took{0};
  std::chrono::milliseconds retry_after{0};  // from the header Retry-After, at most an hour
  std::string body = {};                     // if it was asked for: its first 4 KiB
  bool is_address_refused = false;           // the poster may not connect to this address
};

/// How a poster reaches and verifies its receivers.
struct http_route {
  std::string trusted_pem;  // CA certificates; empty: the system's bundle
  std::string proxy;        // a URL; empty: connect directly
};

/// Posts to others, many at a time on one thread. Redirects are not followed, and proxy environment variables are
/// ignored. Connections are used again, so that what they may lead to is the same for all posts of a poster.
/// Thread-safe.
class http_poster {
 public:
  /// `may_be_private`: to addresses of this machine and of private networks, too.
  explicit http_poster(bool may_be_private, http_route route = {});
  /// What is under way is broken off; nobody is called any more.
  ~http_poster();
  http_poster(const http_poster&) = delete;
  http_poster& operator=(const http_poster&) = delete;

  /// `done` is called on the poster's thread and must not block.
  void post(http_post what, std::function<void(http_answer)> done);
  /// Resolves the URL's host for at most 2 s, and connects to nothing. `done` gets the reason why a post would be
  /// refused, or an empty string, also for a host that does not resolve. It may be called before this returns.
  void check(const std::string& url, std::function<void(std::string refusal)> done);

 private:
  struct state;
  std::unique_ptr<state> state_;
};

}  // namespace hive::outgoing
