#include "core/admission/family_load.hpp"

namespace hive::core {
namespace {

/// The number of tiers that are throttled. They are the lowest ones.
std::uint32_t throttled_tiers(const v1::FamilyLoad& load) {
  std::uint64_t pending = 0;
  for (int tier = load.pending_size() - 1; tier > 0; --tier) {
    pending += load.pending(tier);
    if (pending >= family_pending_max) return static_cast<std::uint32_t>(tier);
  }
  return 0;
}

}  // namespace

creating_below::creating_below(context& on, task_id parent, const v1::TaskStatus& status)
    : on_(on), earlier_(on.family) {
  place_ = find_family_place(on.tables, parent.value, status);
  place_.set_depth(place_.depth() + 1);
  on.family = &place_;
}

void store_family_load(context& on, std::uint64_t root, v1::FamilyLoad& load) {
  auto& pending = *load.mutable_pending();
  while (!pending.empty() && *pending.rbegin() == 0) pending.RemoveLast();
  if (pending.empty() && load.turn_unix_ms() == 0) {
    on.tables.erase(table::family_load, key{}.u64(root));
  } else {
    put_message(on, table::family_load, key{}.u64(root), load);
  }
}

void count_pending(context& on, const v1::FamilyPlace& place, std::uint32_t tier, std::int64_t delta) {
  if (delta == 0) return;
  const std::uint64_t root = place.root_task_id();
  v1::FamilyLoad load = read_family_load(on.tables, root).value_or(v1::FamilyLoad{});
  const std::uint32_t throttled_before = throttled_tiers(load);
  const auto index = static_cast<int>(tier);
  if (load.pending_size() <= index) load.mutable_pending()->Resize(index + 1, 0);
  const std::int64_t count = static_cast<std::int64_t>(load.pending(index)) + delta;
  if (count < 0) throw broken_invariant{"the pending work below " + to_string(task_id{root}) + " became negative"};
  load.set_pending(index, static_cast<std::uint64_t>(count));
  if (load.turn_unix_ms() != 0 && throttled_tiers(load) < throttled_before)
    arm_timer(on, on.now, timer_kind::family_turn, root);
  store_family_load(on, root, load);
}

void count_sub_plan_start(context& on, task_id id, v1::TaskStatus& status, bool is_pending,
                          std::uint32_t staged_steps) {
  if (!status.has_family() && staged_steps == 0) return;
  if (!status.has_family()) *status.mutable_family() = find_family_place(on.tables, id.value, status);
  v1::FamilyPlace& place = *status.mutable_family();
  count_pending(on, place, array_tier(place.depth() + 1), std::int64_t{staged_steps} - place.staged_steps());
  count_pending(on, place, task_tier(place.depth()), (is_pending ? 1 : 0) - (place.is_pending() ? 1 : 0));
  place.set_is_pending(is_pending);
  place.set_staged_steps(staged_steps);
}

}  // namespace hive::core
