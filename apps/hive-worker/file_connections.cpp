#include "apps/hive-worker/file_connections.hpp"

#include <chrono>

#include "client/calls/channel.hpp"
#include "client/network/runtime.hpp"

namespace hive::apps {
namespace {

constexpr std::uint64_t large_upload_bytes_min = 1U << 20U;
constexpr std::chrono::seconds connect_patience{2};
/// The connection stays open at least so long after an upload begins, so that a series of uploads shares it.
constexpr std::chrono::seconds reuse_time{30};

/// A runtime has one connection to each node. Like the process's own, this one is never destroyed.
const std::shared_ptr<runtime>& upload_runtime() {
  static const auto* const shared = new std::shared_ptr<runtime>(std::make_shared<runtime>());
  return *shared;
}

}  // namespace

std::shared_ptr<channel> file_connections::open() {
  const std::lock_guard lock(mutex_);
  if (auto known = channel_.lock()) return known;
  const auto opened = channel::open(settings_, upload_runtime());
  if (!opened) return nullptr;
  channel_ = *opened;
  return *opened;
}

file_client file_connections::for_upload(const file_client& files, std::uint64_t bytes) {
  const auto second = bytes < large_upload_bytes_min ? nullptr : open();
  if (!second) return files;
  client connection{second};
  if (!connection.wait_connected(connect_patience)) return files;
  upload_runtime()->background().after(reuse_time, [second] {});
  return file_client{connection};
}

}  // namespace hive::apps
