#pragma once

#include <catch2/catch.hpp>
#include <chrono>
#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "wire/http/server.hpp"

namespace hive::test {

/// Somebody else's HTTP server, which keeps what it gets.
class receiver {
 public:
  /// `port` 0: a free one.
  explicit receiver(std::uint16_t port = 0, unsigned status = 204) : status_(status) {
    auto opened =
        http::server::open("127.0.0.1", port, [this](http::request asked, const http::exchange_ptr& exchange) {
          const std::lock_guard lock(mutex_);
          requests_.push_back(std::move(asked));
          exchange->answer({status_, {}, {}, {}});
          changed_.notify_all();
        });
    REQUIRE(opened);
    server_ = std::move(*opened);
  }

  [[nodiscard]] std::uint16_t port() const { return server_->port(); }
  [[nodiscard]] std::string url(const std::string& path = "/hook") const {
    return "http://127.0.0.1:" + std::to_string(port()) + path;
  }
  void answer_with(unsigned status) {
    const std::lock_guard lock(mutex_);
    status_ = status;
  }
  /// What has come, once that is enough; fails after 60 s.
  std::vector<http::request> wait(const std::function<bool(const std::vector<http::request>&)>& is_enough) {
    std::unique_lock lock(mutex_);
    REQUIRE(changed_.wait_for(lock, std::chrono::seconds{60}, [&] { return is_enough(requests_); }));
    return requests_;
  }
  std::vector<http::request> wait(std::size_t count) {
    return wait([count](const auto& all) { return all.size() >= count; });
  }

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  std::vector<http::request> requests_;
  unsigned status_;
  std::unique_ptr<http::server> server_;  // last: it uses the others
};

}  // namespace hive::test
