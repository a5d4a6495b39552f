#include "core/families/start_gate.hpp"

#include "core/families/ancestor_holds.hpp"
#include "core/families/throttling.hpp"
#include "core/records/record_reader.hpp"

namespace hive::core {

bool start_gate::is_in_flat_plan(const v1::TaskStatus& status) {
  if (status.plan_id() == 0 || status.has_family()) return false;
  if (status.plan_id() == flat_plan_) return true;
  const auto parent = load_status(on_, task_id{status.plan_id()});
  if (!parent || parent->has_parent() || on_.tables.get(table::family_load, key{}.u64(status.plan_id()))) return false;
  flat_plan_ = status.plan_id();
  return true;
}

bool start_gate::admits_task(task_id id, v1::TaskStatus& status) {
  const bool stands_alone = status.plan_id() == 0 && !status.has_parent() && !views::is_item(status);
  if (stands_alone || is_in_flat_plan(status)) return true;
  return !hold_task_for_ancestor(on_, id, status) && !throttle_task(on_, id, status);
}

std::uint32_t start_gate::admit_items(task_id id, const v1::TaskStatus& status, std::uint32_t wanted) {
  if (is_in_flat_plan(status)) return wanted;
  return hold_array_for_ancestor(on_, id, status) ? 0 : throttle_items(on_, id, status, wanted);
}

}  // namespace hive::core
