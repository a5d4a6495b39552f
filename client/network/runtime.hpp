#pragma once

#include <functional>
#include <memory>
#include <mutex>

#include <caf/actor.hpp>
#include <caf/actor_system.hpp>
#include <caf/execution_unit.hpp>

#include "client/network/timer_queue.hpp"
#include "wire/messages/system_config.hpp"

namespace hive {

/// What all clients and workers of a process share: one CAF system (its actors are only ports: nothing of the
/// SDK waits for CAF's scheduler) and one timer thread.
/// Keep a runtime until the process ends. Its own threads can hold its last user, and would then join themselves.
class runtime {
 public:
  /// A node that calls its own actors.
  struct host {
    caf::actor_system* system = nullptr;
    /// Queues a job for the one thread that handles all responses and pushed messages.
    std::function<void(std::function<void()>)> post;
  };

  static std::shared_ptr<runtime> instance();

  runtime();
  /// Starts no actor system, unless a call must go to another node.
  explicit runtime(host node);
  ~runtime();

  /// The system that connects to other processes. A host cannot lend its own: BASP keeps one route to each process,
  /// and the node's connections to its peers have those.
  caf::actor_system& system();
  /// Null without a host.
  [[nodiscard]] caf::actor_system* host_system() const { return host_.system; }
  /// Pass this with a message to a host's actor, which then handles a brief one on the calling thread.
  [[nodiscard]] caf::execution_unit* host_unit() const { return host_unit_.get(); }
  /// Queues a job for the thread that handles responses.
  void post(std::function<void()> job);
  timer_queue& timers() { return *timers_; }
  /// A thread for what may block: code of the user that has no thread of its own, the end of a link. Begins with the
  /// first use.
  timer_queue& background();
  /// The actor that speaks BASP.
  [[nodiscard]] caf::actor basp();
  /// Random, one a process.
  [[nodiscard]] std::uint64_t incarnation() const { return incarnation_; }

 private:
  const host host_;
  const std::unique_ptr<caf::execution_unit> host_unit_;
  std::once_flag system_once_;
  std::unique_ptr<system_config> config_;
  std::unique_ptr<caf::actor_system> system_;
  std::unique_ptr<timer_queue> timers_;
  std::once_flag background_once_;
  std::unique_ptr<timer_queue> background_;
  std::uint64_t incarnation_;
};

/// Runs `job` on a thread that all connections share. An exception is logged, because it would end that thread.
void run_callback(const std::function<void()>& job);

/// An idempotency key: 80 random bits of this process and a 48-bit count, as 32 hex digits. Keys of one process grow,
/// so that the node's index of them grows at one place instead of touching a page a key.
std::string unique_key();
std::uint64_t random_number();

}  // namespace hive
