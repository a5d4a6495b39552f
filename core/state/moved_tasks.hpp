#pragma once

#include <array>
#include <cstdint>

#include "base/ids.hpp"
#include "hive/v1/task.pb.h"

namespace hive::core {

/// The latest changes of state in one command. Assertions use it to prove that each is stored, and that no stale copy
/// of a status overwrites it. Tasks share the slots, so a large command can hide a breach, but never invent one.
class moved_tasks {
 public:
  /// The task's index rows and counters now say `state`, but its stored status does not.
  void note_moved(task_id id, v1::TaskState state) { note({id.value, state, true}); }
  /// No status of this task is current any more.
  void note_erased(task_id id) { note({id.value, v1::TASK_STATE_UNSPECIFIED, false}); }
  void note_stored(task_id id) {
    if (!is_stored(id)) note({id.value, slot_of(id.value).state, false});
  }

  /// False for a copy of a status that has missed a change of state.
  [[nodiscard]] bool is_current(task_id id, v1::TaskState state) const {
    return slot_of(id.value).id != id.value || slot_of(id.value).state == state;
  }
  [[nodiscard]] bool is_stored(task_id id) const {
    return slot_of(id.value).id != id.value || !slot_of(id.value).is_unstored;
  }
  [[nodiscard]] bool are_all_stored() const { return unstored_ == 0; }

 private:
  struct slot {
    std::uint64_t id = 0;
    v1::TaskState state = v1::TASK_STATE_UNSPECIFIED;
    bool is_unstored = false;
  };

  [[nodiscard]] const slot& slot_of(std::uint64_t id) const { return slots_[id % slots_.size()]; }
  void note(const slot& next) {
    slot& kept = slots_[next.id % slots_.size()];
    unstored_ += static_cast<int>(next.is_unstored) - static_cast<int>(kept.is_unstored);
    kept = next;
  }

  std::array<slot, 16> slots_;
  int unstored_ = 0;
};

}  // namespace hive::core
