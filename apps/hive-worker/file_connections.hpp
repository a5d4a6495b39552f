#pragma once

#include <cstdint>
#include <memory>
#include <mutex>
#include <utility>

#include "client/client.hpp"
#include "client/files.hpp"
#include "config/config.hpp"

namespace hive::apps {

/// Gives large uploads a second connection. On the worker's own, its heartbeats would wait behind their pieces, and
/// on a slow link the node would take the worker for lost. The connection closes when it is unused. Thread-safe.
class file_connections {
 public:
  explicit file_connections(config::client_config settings) : settings_(std::move(settings)) {}

  /// The client for an upload of so many bytes: `files` if it is small, or if the node takes no second connection.
  file_client for_upload(const file_client& files, std::uint64_t bytes);

 private:
  std::shared_ptr<channel> open();

  const config::client_config settings_;
  std::mutex mutex_;
  std::weak_ptr<channel> channel_;
};

}  // namespace hive::apps
