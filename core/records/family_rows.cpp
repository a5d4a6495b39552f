#include "core/records/family_rows.hpp"

#include <algorithm>
#include <numeric>

#include "core/records/record_reader.hpp"

namespace hive::core {

std::uint64_t task_above(const table_reader& tables, const v1::TaskStatus& status) {
  if (status.has_parent()) return status.parent().task_id();
  if (status.plan_id() != 0 || !views::is_item(status)) return status.plan_id();
  const auto array = views::read_record<v1::Array>(tables, table::array, key{}.u64(status.array_id()));
  return array ? array->task_id() : 0;
}

v1::FamilyPlace find_family_place(const table_reader& tables, std::uint64_t id, const v1::TaskStatus& status) {
  v1::FamilyPlace place;
  place.set_root_task_id(id);
  std::optional<v1::TaskStatus> ancestor;
  for (const v1::TaskStatus* at = &status; at != nullptr; at = ancestor ? &*ancestor : nullptr) {
    if (at->has_family()) {
      place.set_root_task_id(at->family().root_task_id());
      place.set_depth(place.depth() + at->family().depth());
      break;
    }
    const std::uint64_t above = task_above(tables, *at);
    if (above == 0) break;
    if (at->has_parent()) place.set_depth(place.depth() + 1);
    place.set_root_task_id(above);
    ancestor = views::read_status(tables, above);
  }
  return place;
}

std::optional<v1::FamilyLoad> read_family_load(const table_reader& tables, std::uint64_t root) {
  return views::read_record<v1::FamilyLoad>(tables, table::family_load, key{}.u64(root));
}

std::uint64_t pending_from(const v1::FamilyLoad& load, std::uint32_t tier) {
  const int first = std::min(static_cast<int>(tier), load.pending_size());
  return std::accumulate(load.pending().begin() + first, load.pending().end(), std::uint64_t{0});
}

}  // namespace hive::core
