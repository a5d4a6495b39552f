#include "core/admission/array_record.hpp"

#include "core/admission/admission.hpp"
#include "core/admission/aging.hpp"
#include "core/admission/family_load.hpp"

namespace hive::core {

array_record require_array(const context& on, std::uint64_t id) {
  array_record array;
  array.id = id;
  array.row = read_array(on.tables, id);
  array.offered = offered_items(array.row);
  array.read_at = on.state.undo.mark();
  return array;
}

void store_array(context& on, array_record& array) {
  HIVE_ASSERT(is_unchanged(on, array.read_at, table::array, array_key(array.id)));
  const v1::Array& row = array.row;
  const std::uint32_t offered = offered_items(row);
  const task_id id{row.task_id()};
  const bool comes_back = offered != 0 && array.offered == 0;
  // The aging of its queue may be another one than when it was taken out of the line.
  if (const auto task = comes_back ? load_status(on, id) : std::nullopt)
    array.row.set_priority(place_in_line(on, id, *task));
  if (comes_back) put_ready(on, row.signature_id(), row.priority(), id);
  if (offered == 0 && array.offered != 0) erase_ready(on, row.signature_id(), row.priority(), id);
  count_items(on, row.signature_id(), array.offered, offered);
  array.offered = offered;
  if (const bool is_pending = startable_items(row) != 0; row.has_family() && is_pending != row.family().is_pending()) {
    array.row.mutable_family()->set_is_pending(is_pending);
    count_pending(on, row.family(), tier_of(row), is_pending ? 1 : -1);
  }
  if (row.are_items_queued() ? startable_items(row) != 0 : has_waking_item(on.tables, array.id, row))
    arm_timer(on, on.now, timer_kind::array_sweep, array.id);
  put_message(on, table::array, array_key(array.id), row);
  array.read_at = on.state.undo.mark();
}

}  // namespace hive::core
