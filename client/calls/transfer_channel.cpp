#include "client/calls/transfer_channel.hpp"

#include <chrono>
#include <mutex>

#include "client/client.hpp"

namespace hive {
namespace {

constexpr std::chrono::seconds second_connection_patience{2};
/// The second connection stays open so long after a transfer, so that a series of transfers shares it.
constexpr std::chrono::seconds second_connection_idle_time{30};

/// BASP keeps one route to each process, so a second connection needs a second actor system. Like the process's own, it
/// is never destroyed.
const std::shared_ptr<runtime>& second_runtime() {
  static const auto* const shared = new std::shared_ptr<runtime>(std::make_shared<runtime>());
  return *shared;
}

/// Whether the node serves `first` but does not accept `second`, for example because of node.connections_max.
bool is_second_refused(const link& first, const std::shared_ptr<channel>& second) {
  static std::mutex mutex;
  static auto& refused_beside = *new std::weak_ptr<const link_session>;  // so that not every transfer waits
  const link_session_ptr session = first.current();
  if (!session || second->connection().current()) return false;
  {
    const std::lock_guard lock(mutex);
    if (refused_beside.lock() == session && second->connection().last_trouble().why.code != errc::none) return true;
  }
  if (client{second}.wait_connected(second_connection_patience) || first.current() != session) return false;
  const std::lock_guard lock(mutex);
  refused_beside = session;
  return true;
}

}  // namespace

transfer_channel::transfer_channel(channel& calls) : chosen_(calls.shared_from_this()) {
  if (calls.connection().has_worker()) {
    // This fails only while the token or certificate files are unreadable, which must not fail a task.
    if (const auto opened = channel::open(calls.settings(), second_runtime())) second_ = *opened;
    if (second_ && !is_second_refused(calls.connection(), second_)) chosen_ = second_;
  }
  chosen_->connection().begin_transfer();
}

transfer_channel::~transfer_channel() {
  chosen_->connection().end_transfer();
  if (second_) second_runtime()->background().after(second_connection_idle_time, [kept = second_->connection_ptr()] {});
}

}  // namespace hive
