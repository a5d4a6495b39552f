#pragma once

#include <memory>
#include <mutex>
#include <vector>

#include "client/calls/channel.hpp"
#include "wire/http/exchange.hpp"

namespace hive::gateway {

/// Tells event streams that ask for it every two seconds how the node is, as an event `status` without an id: counts,
/// the newest activity, and the cluster. The node is asked once for all of them, and only while there are any.
/// Thread-safe.
class status_feed : public std::enable_shared_from_this<status_feed> {
 public:
  /// `own`: the node that this is a part of, whoever leads.
  explicit status_feed(std::shared_ptr<channel> own) : own_(std::move(own)) {}

  /// The stream has begun already, and ends without this one.
  void join(const http::exchange_ptr& client);

 private:
  void ask();
  void tell(const std::string& text);

  const std::shared_ptr<channel> own_;
  std::mutex mutex_;
  std::vector<http::exchange_ptr> readers_;
  bool is_asking_ = false;
};

}  // namespace hive::gateway
