#include "core/admission/lingering.hpp"

#include <algorithm>
#include <string_view>
#include <utility>
#include <vector>

#include "core/admission/abandoned_grants.hpp"
#include "core/admission/admission.hpp"
#include "core/admission/resource_offer.hpp"
#include "core/records/lingering_rows.hpp"

namespace hive::core {
namespace {

/// Frees the units of the attempts under `prefix` that `has_stopped` selects. True if there was one.
template <class Predicate>
bool free_lingering(context& on, std::string_view prefix, const Predicate& has_stopped) {
  std::vector<std::pair<task_id, v1::TaskStatus>> stopped;
  const auto collect = [&](task_id id, const v1::TaskStatus& row) {
    if (has_stopped(id, row)) stopped.emplace_back(id, row);
  };
  for_each_lingering(on.tables, collect, prefix);
  for (const auto& [id, row] : stopped) {
    on.tables.erase(table::meta, lingering_key(id, row.attempt()));
    free_units(on, row);
    count_grant(on.state, row, -1, /*is_lease=*/false);
    on.state.signatures.count_task(row.signature_id(), -1, on.state.counters);
  }
  return !stopped.empty();
}

}  // namespace

bool linger(context& on, task_id id, const v1::TaskStatus& status, worker_id worker) {
  const auto& asks = on.state.signatures.at(status.signature_id()).asks;
  const auto is_bounded = [](const signature_table::ask& one) { return one.key->bounds.max_running != 0; };
  if (!worker.is_set()) return false;
  if (!status.has_grant() && std::none_of(asks.begin(), asks.end(), is_bounded)) return false;
  v1::TaskStatus row;
  row.set_signature_id(status.signature_id());
  row.set_worker_id(worker.value);
  row.set_attempt(status.attempt());
  row.set_leased_unix_ms(status.leased_unix_ms());
  row.set_due_unix_ms(due_after(on.now, on.state.limits.cancel_grace_ms));
  abandon_grant(on, id, status, worker);
  count_grant(on.state, row, 1, /*is_lease=*/false);
  put_message(on, table::meta, lingering_key(id, row.attempt()), row);
  on.state.signatures.count_task(row.signature_id(), 1, on.state.counters);  // keeps the signature's number
  arm_timer(on, row.due_unix_ms(), timer_kind::cancel_grace, id.value);
  return true;
}

bool end_lingering(context& on, worker_id worker, task_id id, std::uint32_t attempt_number) {
  const auto is_of_worker = [worker](task_id, const v1::TaskStatus& row) { return row.worker_id() == worker.value; };
  if (!free_lingering(on, lingering_key(id, attempt_number), is_of_worker)) return false;
  release_abandoned(on, worker, id, attempt_number);
  return true;
}

void end_lingering(context& on, worker_id worker, const google::protobuf::RepeatedPtrField<v1::TaskAttempt>& running) {
  free_lingering(on, lingering_prefix, [&](task_id id, const v1::TaskStatus& row) {
    const auto is_running = [&](const v1::TaskAttempt& one) {
      return one.task_id() == id.value && one.attempt() == row.attempt() && !one.has_ended();
    };
    return row.worker_id() == worker.value && std::none_of(running.begin(), running.end(), is_running);
  });
}

void end_overdue_lingering(context& on, task_id id) {
  free_lingering(on, lingering_key(id),
                 [&on](task_id, const v1::TaskStatus& row) { return row.due_unix_ms() <= on.now; });
}

}  // namespace hive::core
