#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "core/admission/worker_room.hpp"

/// Internal to core: the order in which one offer considers the tasks that a worker may take.
namespace hive::core {

class offer_order {
 public:
  offer_order() = default;
  offer_order(const offer_order&) = delete;
  offer_order& operator=(const offer_order&) = delete;
  virtual ~offer_order() = default;

  /// The next task or array that has room. One that the caller leaves queued does not come again in this offer.
  virtual std::optional<task_id> next() = 0;
  /// How many items of the array that came last may start before it is the turn of another queue or fairness key.
  [[nodiscard]] virtual std::uint32_t portion(std::uint32_t slots) const = 0;
  /// The array that came last has started its portion, and may have more.
  virtual void go_on_with(task_id array) = 0;
  /// The array that came last, of this signature, starts nothing more now.
  virtual void leave_out(std::uint32_t signature) = 0;
  /// Call at the end of the offer: brings back what it has left out.
  virtual void finish() = 0;
};

/// Weights choose the queue, or else the priority and age of the first task that may start. Priority, fairness and age
/// then choose within it.
std::unique_ptr<offer_order> order_offer(context& on, const worker_room& room);

/// Whether the worker fits a task without a request that may start, as far as is known without an offer.
bool has_startable_task(machine_state& state, const worker_entry& worker);
/// The same for tasks with a request.
bool has_startable_request(machine_state& state, const worker_room& room);

}  // namespace hive::core
