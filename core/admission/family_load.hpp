#pragma once

#include <cstdint>
#include <utility>

#include "core/records/family_rows.hpp"
#include "core/state/machine_state.hpp"

/// Internal to core: counts the pending work of families (core/records/family_rows.hpp). Only tasks and arrays that
/// have a FamilyPlace count, so a plan without sub-plans or calls costs nothing.
namespace hive::core {

/// While it lives, new tasks belong to the family of `parent`, one level below it.
class creating_below {
 public:
  creating_below(context& on, task_id parent, const v1::TaskStatus& status);
  creating_below(const creating_below&) = delete;
  creating_below& operator=(const creating_below&) = delete;
  creating_below(creating_below&&) = delete;
  creating_below& operator=(creating_below&&) = delete;
  ~creating_below() { on_.family = earlier_; }

 private:
  context& on_;
  const v1::FamilyPlace* earlier_;
  v1::FamilyPlace place_;
};

/// Erases the row if it has nothing to say.
void store_family_load(context& on, std::uint64_t root, v1::FamilyLoad& load);

/// Changes the pending work of a family, and arms its timer if that ends the throttling of a tier.
void count_pending(context& on, const v1::FamilyPlace& place, std::uint32_t tier, std::int64_t delta);

/// Does not store. Says whether a step or item has yet to start its sub-plan, and how many steps of it are being
/// staged.
void count_sub_plan_start(context& on, task_id id, v1::TaskStatus& status, bool is_pending,
                          std::uint32_t staged_steps = 0);

}  // namespace hive::core
