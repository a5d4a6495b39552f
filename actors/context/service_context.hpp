#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <limits>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>

#include "actors/context/admission.hpp"
#include "actors/context/cluster_view.hpp"
#include "actors/context/log_time.hpp"
#include "actors/context/mailbox_table.hpp"
#include "actors/context/news_board.hpp"
#include "actors/context/session_table.hpp"
#include "actors/context/usage_board.hpp"
#include "config/config.hpp"
#include "core/queries/request_defaults.hpp"
#include "core/validation/limits.hpp"
#include "metrics/node_probe.hpp"
#include "persistence/store.hpp"
#include "wire/gate/access/peer_table.hpp"

namespace hive {

class listening_watch;
class node_health;
class poster;
class peer_network;
class piece_store;

/// A value that one thread writes and others read.
template <class Value>
class shared_value {
 public:
  void set(Value value) {
    const std::lock_guard lock(mutex_);
    value_ = std::move(value);
  }
  [[nodiscard]] Value get() const {
    const std::lock_guard lock(mutex_);
    return value_;
  }

 private:
  mutable std::mutex mutex_;
  Value value_;
};
using shared_text = shared_value<std::string>;

/// Two sizes of the tables above which history is purged early.
struct purge_thresholds {
  std::uint64_t lasting_bytes = 0;           // applies once it has lasted for five minutes
  std::uint64_t at_once_bytes = UINT64_MAX;  // applies without that delay
};

/// What all actors of one node share. Made by the composition root, never changed afterwards but for the
/// thread-safe parts. The store and the probe outlive the actor system.
struct service_context {
  config::node_config config;
  core::core_limits limits;
  /// The attempts of a requested task that is not a command and sets none. 0 if `tasks.retry_attempts` is set.
  std::uint32_t fallback_attempts = core::fallback_attempts_default;
  persistence::store* store = nullptr;
  metrics::node_probe* probe = nullptr;  // null: nothing is measured
  std::string version;
  std::uint64_t incarnation = 0;  // random, one a start
  /// Wall clock, unix ms. Commands and timers go by `time`, not by this.
  std::function<std::int64_t()> now_unix_ms;
  /// A clock that never goes back and that nobody sets, ms.
  std::function<std::int64_t()> steady_ms = [] {
    const auto now = std::chrono::steady_clock::now().time_since_epoch();
    return static_cast<std::int64_t>(std::chrono::duration_cast<std::chrono::milliseconds>(now).count());
  };
  /// The time of the log: the writer keeps it.
  std::shared_ptr<log_time> time = std::make_shared<log_time>();

  /// The usage of queues and limits, for status: the writer keeps it.
  std::shared_ptr<usage_board> usage = std::make_shared<usage_board>();

  /// The reads that wait for a task to change: the writer wakes them.
  std::shared_ptr<news_board> news = std::make_shared<news_board>();

  std::shared_ptr<admission> work_admission;
  std::shared_ptr<session_table> sessions;
  std::shared_ptr<cluster_view> cluster;  // null: the node stands alone
  std::shared_ptr<peer_network> peers;    // in a cluster
  std::shared_ptr<hive::poster> poster;   // null: nothing is sent to others
  std::shared_ptr<piece_store> pieces;    // null: files are refused
  /// Why the file store does not work; empty: it does. Kept by file_service, like its limit (0: none).
  shared_text file_store_trouble;
  std::atomic<std::uint64_t> file_bytes_max{0};
  /// The open backups that contain files. While there is one, nothing is removed from the file store.
  std::atomic<std::uint32_t> backups_with_files{0};
  /// Who is at the other end of which connection.
  std::shared_ptr<gate::peer_table> processes = std::make_shared<gate::peer_table>();
  /// Tells when the threads that read from connections were held up. Null: they never are.
  std::shared_ptr<listening_watch> listening;
  /// Answers the probes, and tells the status why the node is not ready. Set before the actors start; may be empty.
  std::weak_ptr<const node_health> health;
  mailbox_table mailboxes;
  /// Of each read_pool, at most. 0: facades read themselves, as they must in virtual time.
  std::size_t reader_threads = 0;
  /// Called when an actor of the node, or its storage, has ended although the node does not stop: nobody starts it
  /// again. From the thread that noticed it; null: nothing is done. Set before the actors are started.
  std::function<void(const std::string& actor, const std::string& why)> on_actor_ended;
  /// Set when the node stops: facades refuse, fronts accept exit messages.
  std::atomic<bool> is_stopping{false};
  /// Since when the writer has been at the cycle that it writes; the epoch: at none.
  std::atomic<std::chrono::steady_clock::time_point> writing_since{};
  /// Why new work is refused for want of room; empty: it is not. Kept by storage_watch.
  shared_text storage_trouble;
  /// Whether the last batch of a node without a cluster could not be written. Kept by its writer.
  std::atomic<bool> is_write_failing{false};
  /// What the disks of the voters allow; none: this node does not lead a cluster. Kept by the replicator.
  shared_value<std::optional<purge_thresholds>> quorum_thresholds;
  /// The size of the tables above which history is purged early; 0: never. Kept by storage_watch.
  std::atomic<std::uint64_t> purge_above_bytes{0};
  /// Whether this cluster was founded to purge early enough for two databases on a disk. Kept by the replicator.
  std::atomic<bool> fits_two_databases{false};
  /// When the node's certificate or its CA expires; 0: there is none. Kept by hived's certificate_watch.
  std::atomic<std::int64_t> certificate_expiry_unix_s{0};
  /// When the newest backup of any member ended; 0: none is known. Raised by note_backup().
  std::atomic<std::int64_t> last_backup_unix_ms{0};
  /// When a backup or snapshot was last ended to make room; 0: not since the start. Kept by storage_watch.
  std::atomic<std::int64_t> copy_ended_unix_ms{0};
  /// How far back history goes. Kept by hived's history_watch.
  shared_value<v1::HistoryDepth> history;
  /// Events that are on their way to their readers: the writer adds, event_bus takes off.
  std::atomic<std::size_t> unread_events{0};
  /// Some queue says what its tasks do not say (core::take_queue_defaults): who creates tasks has to look.
  std::atomic<bool> has_queue_defaults{false};
  /// The level of the rules that this node has applied. It never falls, so a stale value is safe. Kept by the writer.
  std::atomic<std::uint32_t> rules_level{0};
  /// Kept by event_bus, for status.
  std::atomic<std::uint64_t> subscribers{0};
};
using service_context_ptr = std::shared_ptr<service_context>;

inline core::clock_reading read_clocks(const service_context& context) {
  return {context.now_unix_ms(), context.steady_ms()};
}
/// Now, as commands are stamped and timers are due. Any thread.
inline std::int64_t log_now_unix_ms(const service_context& context) {
  return context.time->now_unix_ms(read_clocks(context));
}

/// Records the end of a backup, unless a later one is known. Any thread.
inline void note_backup(service_context& context, std::int64_t unix_ms) {
  std::int64_t known = context.last_backup_unix_ms;
  // A time from a clock that was far ahead would hide the age of all later backups.
  if (unix_ms <= known || unix_ms > context.now_unix_ms()) return;
  while (known < unix_ms && !context.last_backup_unix_ms.compare_exchange_weak(known, unix_ms)) {
  }
}

/// Whether the writer has been at one cycle for so long, most often because the disk does not answer, that the others
/// of its cluster do without it: they wait for up to two election timeouts.
inline bool is_writer_held_up(const service_context& context) {
  constexpr int elections = 3;
  const auto since = context.writing_since.load();
  return since != std::chrono::steady_clock::time_point{} &&
         std::chrono::steady_clock::now() - since >
             elections * std::chrono::milliseconds(context.config.cluster.election_ms);
}

/// Where changes go, as this node knows it. A leader that is held up does not know any more.
inline v1::Leadership leadership_of(const service_context& context) {
  if (context.cluster) {
    auto known = context.cluster->leadership();
    if (!known.is_leader() || !is_writer_held_up(context)) return known;
    known.set_is_leader(false);
    known.clear_endpoint();
    return known;
  }
  v1::Leadership alone;
  alone.set_is_leader(true);
  return alone;
}

/// Limits that are told to clients and enforced by the facades.
constexpr std::uint32_t batch_items_max = 10'000;
/// Requests of so many items are worked off where they arrive.
constexpr int brief_items_max = 16;
constexpr std::uint64_t message_overhead_bytes = 1 << 20;
/// A message must hold at least one task with the largest payload.
inline std::uint64_t message_bytes_max(const core::core_limits& limits) {
  return limits.payload_bytes_max + message_overhead_bytes;
}

}  // namespace hive
