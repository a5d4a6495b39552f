#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "core/admission/worker_room.hpp"

/// Internal to core: grants of a worker's resources.
///
/// A grant is part of its task's status. It holds resources while the task has a row in table::lease or its attempt
/// lingers or is abandoned, so what is free follows from the tables.
///
/// A worker with `grants_max` runs such tasks beside its slots, each in a lane. When it has no room left, it can be
/// sent further tasks with the same request for the same lanes, so prefetching does not overbook it.
namespace hive::core {

/// An attempt begins (1) or ceases (-1) to hold its grant on its worker. `status` may be the row of a lingering one.
void count_held_grant(machine_state& state, const v1::TaskStatus& status, std::int32_t delta, bool is_lease);
inline void count_grant(machine_state& state, const v1::TaskStatus& status, std::int32_t delta, bool is_lease = true) {
  if (status.has_grant()) count_held_grant(state, status, delta, is_lease);
}

/// Whether the worker could hold the class of the signature if it ran nothing.
bool could_take(const signature_table::entry& signature, const worker_entry& worker);

/// One offer to one worker.
class resource_offer {
 public:
  resource_offer(context& on, const worker_entry& worker, const v1::OfferSlots& command);

  [[nodiscard]] const worker_room& room() const { return room_; }
  /// Call when no task has room. True if tasks may be prefetched for the worker's lanes from now on.
  bool begin_prefetch();
  /// The offer is over, although room() may still admit some signatures.
  [[nodiscard]] bool is_done() const { return is_done_; }
  /// Whether it has moved a task to another class.
  [[nodiscard]] bool has_narrowed() const { return has_narrowed_; }

  /// Whether the task, or the next item of the array, may go to this worker now. If not, it may have been moved to
  /// another class, and stored.
  bool admit(task_id id, v1::TaskStatus& status) {
    const bool is_plain = !on_.state.signatures.at(status.signature_id()).record.has_needs() &&
                          (room_.worker().record.retires_unix_ms() == 0 || !status.has_timeouts());
    has_request_ = false;
    run_ms_ = 0;
    return is_plain || admit_with_needs(id, status);
  }
  /// Whether one more item of the array that was admitted last may go to this worker.
  bool admit_next_item() { return find_place(); }
  /// Call before the lease of what was admitted last. Does not store.
  void grant(v1::TaskStatus& status);

 private:
  bool admit_with_needs(task_id id, v1::TaskStatus& status);
  /// Sets chosen_ or lane_.
  bool find_place();
  bool find_lane();

  context& on_;
  worker_room room_;
  std::uint32_t slots_left_;
  std::uint32_t prefetch_;
  std::uint32_t passed_count_ = 0;  // tasks without room that could not be moved to another class
  bool is_done_ = false;
  bool has_narrowed_ = false;

  // Of what was admitted last:
  task_id task_;
  std::uint32_t task_signature_ = 0;  // with its limits, unlike signature_
  bool has_request_ = false;
  const signature_table::entry* signature_ = nullptr;
  std::vector<resource_request> variants_;
  std::int64_t run_ms_ = 0;
  const resource_request* chosen_ = nullptr;
  const resource_book::lane* lane_ = nullptr;
};

}  // namespace hive::core
