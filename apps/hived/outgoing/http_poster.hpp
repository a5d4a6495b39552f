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
};

struct http_answer {
  unsigned status = 0;  // 0: there was none
  std::string error;
  std::chrono::milliseconds took{0};
};

/// Posts to others, many at a time on one thread. Redirects are not followed, proxies not used, and of the answers only
/// the status is read. Connections are used again, so that what they may lead to is the same for all posts of a poster.
/// Thread-safe.
class http_poster {
 public:
  /// `may_be_private`: to addresses of this machine and of private networks, too.
  explicit http_poster(bool may_be_private);
  /// What is under way is broken off; nobody is called any more.
  ~http_poster();
  http_poster(const http_poster&) = delete;
  http_poster& operator=(const http_poster&) = delete;

  /// `done` is called on the poster's thread and must not block.
  void post(http_post what, std::function<void(http_answer)> done);

 private:
  struct state;
  std::unique_ptr<state> state_;
};

}  // namespace hive::outgoing
