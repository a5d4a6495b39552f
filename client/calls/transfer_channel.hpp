#pragma once

#include <memory>

#include "client/calls/channel.hpp"

namespace hive {

/// The channel for one transfer of files or of a backup, for as long as the transfer lasts. It is the client's own
/// channel, unless a worker shares that connection: heartbeats must not wait behind file content, so the transfers of
/// such a process share a second connection, which closes when it is unused.
class transfer_channel {
 public:
  /// Waits up to 2 s for the second connection, and uses `calls` if the node does not accept it.
  explicit transfer_channel(channel& calls);
  ~transfer_channel();
  transfer_channel(const transfer_channel&) = delete;
  transfer_channel& operator=(const transfer_channel&) = delete;

  [[nodiscard]] channel& get() const { return *chosen_; }

 private:
  std::shared_ptr<channel> second_;  // null without a worker
  std::shared_ptr<channel> chosen_;
};

}  // namespace hive
