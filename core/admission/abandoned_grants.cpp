#include "core/admission/abandoned_grants.hpp"

#include <optional>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include "base/mig_slices.hpp"
#include "core/admission/resource_offer.hpp"
#include "core/records/abandoned_rows.hpp"

namespace hive::core {
namespace {

constexpr std::int64_t abandoned_ms_max = 24LL * 3'600'000;
/// An attempt that has been abandoned for this long is not expected to stop soon.
constexpr std::int64_t stuck_after_ms = 60'000;

/// Releases the grants under `prefix` that `has_stopped` selects.
template <class Predicate>
void release_selected(context& on, std::string_view prefix, const Predicate& has_stopped) {
  std::vector<std::pair<task_id, v1::TaskStatus>> stopped;
  for_each_abandoned(on.tables, prefix, [&](task_id id, const v1::TaskStatus& row) {
    if (has_stopped(id, row)) stopped.emplace_back(id, row);
  });
  for (const auto& [id, row] : stopped) {
    on.tables.erase(table::meta, abandoned_key({row.worker_id()}, id, row.attempt()));
    count_grant(on.state, row, -1, /*is_lease=*/false);
  }
}

}  // namespace

void abandon_grant(context& on, task_id id, const v1::TaskStatus& status, worker_id worker) {
  if (!worker.is_set() || !status.has_grant()) return;
  const key at = abandoned_key(worker, id, status.attempt());
  if (on.tables.get(table::meta, at)) return;
  v1::TaskStatus row;
  row.set_worker_id(worker.value);
  row.set_attempt(status.attempt());
  row.set_due_unix_ms(due_after(on.now, abandoned_ms_max));
  *row.mutable_grant() = status.grant();
  count_grant(on.state, row, 1, /*is_lease=*/false);
  put_message(on, table::meta, at, row);
  arm_timer(on, row.due_unix_ms(), timer_kind::worker_retention, worker.value);
}

void release_abandoned(context& on, worker_id worker, task_id id, std::uint32_t attempt_number) {
  release_selected(on, abandoned_key(worker, id, attempt_number), [](task_id, const v1::TaskStatus&) { return true; });
}

void release_abandoned(context& on, worker_id worker,
                       const google::protobuf::RepeatedPtrField<v1::TaskAttempt>& running) {
  std::set<std::pair<std::uint64_t, std::uint32_t>> working;
  for (const v1::TaskAttempt& one : running) {
    if (!one.has_ended()) working.emplace(one.task_id(), one.attempt());
  }
  release_selected(on, abandoned_key(worker), [&](task_id id, const v1::TaskStatus& row) {
    return !working.contains({id.value, row.attempt()});
  });
}

void release_overdue_abandoned(context& on, worker_id worker) {
  release_selected(on, abandoned_key(worker),
                   [&on](task_id, const v1::TaskStatus& row) { return row.due_unix_ms() <= on.now; });
}

void count_abandoned(machine_state& state, const table_reader& tables, worker_id worker) {
  for_each_abandoned(tables, abandoned_key(worker),
                     [&state](task_id, const v1::TaskStatus& row) { count_grant(state, row, 1, /*is_lease=*/false); });
}

bool has_abandoned(const context& on, worker_id worker) {
  bool is_found = false;
  for_each_abandoned(on.tables, abandoned_key(worker), [&](task_id, const v1::TaskStatus&) { is_found = true; });
  return is_found;
}

bool is_kept_out_by_stuck(const context& on, const v1::Worker& worker, const std::vector<resource_request>& variants) {
  std::optional<resource_book> book;
  for_each_abandoned(on.tables, abandoned_key({worker.id()}), [&](task_id, const v1::TaskStatus& row) {
    if (row.due_unix_ms() - abandoned_ms_max + stuck_after_ms > on.now) return;
    if (!book) book.emplace(booked_pools(worker.spec()));
    book->take(row.grant());
  });
  return book && !book->has_room(variants);
}

}  // namespace hive::core
