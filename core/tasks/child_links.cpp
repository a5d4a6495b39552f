#include "core/tasks/child_links.hpp"

#include "core/records/record_reader.hpp"
#include "core/scope/array_rows.hpp"

namespace hive::core {

std::uint32_t depth_of(const context& on, const v1::TaskStatus& status) {
  if (status.has_parent()) return status.parent().depth();
  std::uint64_t owner = status.plan_id();
  if (owner == 0 && views::is_item(status)) owner = read_array(on.tables, status.array_id()).task_id();
  const auto outer = owner != 0 ? load_status(on, task_id{owner}) : std::nullopt;
  return outer ? outer->parent().depth() : 0;
}

void link_child(context& on, task_id child, v1::TaskStatus& status, const v1::ParentLink& link) {
  const task_id id{link.task_id()};
  v1::TaskStatus parent = load_status(on, id).value();
  *status.mutable_parent() = link;
  status.mutable_parent()->set_depth(depth_of(on, parent) + 1);
  if (!is_final(status.state()) && !link.is_detached())
    on.tables.put(table::child, child_row(id.value, child.value), {});
  if (parent.has_children()) return;
  parent.set_has_children(true);
  store_status(on, id, parent);
}

void cancel_children(context& on, task_id parent) {
  bool has_any = false;
  on.tables.scan(table::child, child_row(parent.value, 1), [&](std::string_view at, std::string_view) {
    has_any = read_u64(at, 0) == parent.value;
    return false;
  });
  if (!has_any) return;
  on.tables.put(table::child, sweep_row(parent), key{}.u64(1).u64(make_id(on.state.shard, on.state.meta.next_task)));
  arm_timer(on, on.now, timer_kind::child_sweep, parent.value);
}

}  // namespace hive::core
