#include <algorithm>

#include "core/checker/check_run.hpp"
#include "core/records/abandoned_rows.hpp"
#include "core/records/limit_table.hpp"
#include "core/records/lingering_rows.hpp"
#include "core/records/signature_table.hpp"
#include "core/scope/array_rows.hpp"
#include "core/tables/scans.hpp"
#include "core/views/limit_usage.hpp"
#include "core/views/worker_resources.hpp"

namespace hive::core::views {
namespace {

bool is_held(const check_run& run, const std::string& hold) {
  const auto record = read_record<v1::Hold>(run.tables, table::limit, hold_settings_row(hold));
  return record && record->released_unix_ms() == 0;
}

/// People hold its type or a label, so that it takes no part in sharing a queue.
bool is_kept(const check_run& run, const v1::Signature& one) {
  return is_held(run, type_hold(one.type())) || is_held(run, std::string{restore_hold}) ||
         std::any_of(one.holds().begin(), one.holds().end(), [&](const auto& hold) { return is_held(run, hold); });
}

/// Which worker a task needs does not depend on its limits.
void check_signatures(check_run& run) {
  run.for_each<v1::Signature>(table::signature, [&](std::string_view at, const v1::Signature& one) {
    const std::string subject = "signature " + std::to_string(read_u32(at, 0));
    const bool has_limits = !one.limits().empty() || one.has_fairness() || !one.holds().empty();
    run.expect(one.id() == read_u32(at, 0), subject, "its record has a different id");
    run.expect(has_limits == (one.worker_signature_id() != 0), subject,
               "its limits contradict its worker_signature_id");
    const bool has_ready = run.has(table::counter, key{}.bytes("r").u32(one.id()));
    if (one.worker_signature_id() == 0 || !has_ready) return;
    const auto other = read_signature(run.tables, one.worker_signature_id());
    run.expect(
        other && other->worker_signature_id() == 0 && other->type() == one.type() && other->queue() == one.queue(),
        subject, "has ready tasks, but its worker signature has different requirements");
    run.expect(!one.has_fairness() || is_kept(run, one) ||
                   run.has(table::fair_key, fair_row(one.queue(), one.fairness().key())),
               subject, "has ready tasks, but its fairness key has no row");
  });
}

void check_unique_keys(check_run& run) {
  run.tables.scan(table::unique, {}, [&](std::string_view name, std::string_view value) {
    const std::uint64_t id = read_u64(value, 0);
    const auto status = read_status(run.tables, id);
    const auto spec = status ? read_spec_without_payload(run.tables, id) : std::nullopt;
    const std::string subject = "unique key '" + std::string{name} + "'";
    run.expect(spec && spec->unique().key() == name, subject, "points to no task with this key");
    if (!status) return !run.is_full();
    run.expect(status->unique_while() == v1::Unique::ALWAYS || !is_final_state(status->state()), subject,
               "is held by a task that has ended");
    return !run.is_full();
  });
}

/// A step borrows only what its plan holds now.
void check_loans(check_run& run) {
  run.for_each<v1::Signature>(table::signature, [&](std::string_view, const v1::Signature& one) {
    if (one.plan_id() == 0 || !run.has(table::counter, key{}.bytes("r").u32(one.id()))) return;
    const auto parent = read_status(run.tables, one.plan_id());
    const auto held = parent ? read_signature(run.tables, parent->signature_id()) : std::nullopt;
    const auto is_lent = [&](const v1::LimitUse& use) { return units_held(held->limits(), use) == use.units(); };
    run.expect(held && parent->state() == v1::TASK_STATE_RUNNING &&
                   std::all_of(one.plan_limits().begin(), one.plan_limits().end(), is_lent),
               "signature " + std::to_string(one.id()), "has ready steps that borrow units which their plan lacks");
  });
}

/// A queue's clock exists only beside keys, and no key has seen a later start than its clock.
void check_shares(check_run& run) {
  run.for_each<v1::FairKey>(table::fair_key, [&](std::string_view row, const v1::FairKey& share) {
    const std::string subject = check_run::row_name(table::fair_key, row);
    const std::string clock_row = row.front() == fair_mark ? limit_part(row) : std::string(1, '\0');
    const auto clock = read_record<v1::FairKey>(run.tables, table::fair_key, clock_row).value_or(v1::FairKey{});
    run.expect(share.starts() <= clock.starts(), subject, "has seen more starts than its clock");
    if (row != clock_row || row.front() != fair_mark) return;
    const auto next = first_key(run.tables, table::fair_key, key_row(row, std::string(1, '\0')));
    run.expect(next && limit_part(*next) == row, subject, "is the clock of a queue without fairness keys");
  });
}

bool is_waiting_for_units(const check_run& run, const v1::TaskStatus& status) {
  if (status.is_array() && status.state() == v1::TASK_STATE_RUNNING)
    return offered_items(read_array(run.tables, status.array_id())) != 0;
  return status.state() == v1::TASK_STATE_QUEUED || status.reason() == v1::REASON_PLAN_LIMITS;
}

void check_reservation(check_run& run, std::string_view row, const v1::LimitKey& state) {
  const std::string subject = check_run::row_name(table::limit_key, row);
  const v1::Reservation& reservation = state.reservation();
  const auto status = read_status(run.tables, reservation.task_id());
  run.expect(status && status->signature_id() == reservation.signature_id() && is_waiting_for_units(run, *status),
             subject, "reserves units for a task that does not wait for them");
  std::uint32_t units = 0;
  const auto signature = read_signature(run.tables, reservation.signature_id()).value_or(v1::Signature{});
  for (const v1::LimitUse& use : signature.limits())
    units += row == key_row(use.name(), use.key()) || row == total_row(use.name()) ? use.units() : 0;
  run.expect(units == reservation.units(), subject, "reserves other units than its task asks for");
  run.expect(reservation.worker_id() == 0 ? row.front() != worker_mark : row == worker_row(reservation.worker_id()),
             subject, "must reserve a worker exactly if it is the key of that worker");
  run.expect(state.looked_at_unix_ms() <= state.review_unix_ms(), subject, "has a reservation that is never reviewed");
}

/// No pool is overbooked, and a worker is reserved only while it takes tasks.
void check_pools(check_run& run) {
  const auto reserved = read_worker_reservations(run.tables);
  run.for_each<v1::Worker>(table::worker, [&](std::string_view, const v1::Worker& worker) {
    const std::string subject = to_string(worker_id{worker.id()});
    run.expect(!reserved.contains(worker.id()) || worker.state() == v1::WORKER_STATE_ACTIVE, subject,
               "is reserved, but not active");
    if (worker.spec().resources().empty()) return;
    const resource_book book = read_resources(run.tables, worker);
    if (const auto pool = book.find_overbooked()) run.violate(subject + ": its pool '" + *pool + "' is overbooked");
    run.expect(book.lane_count() <= worker.spec().grants_max(), subject, "has more lanes than its grants_max");
  });
}

void check_lingering(check_run& run) {
  for_each_lingering(run.tables, [&](task_id id, const v1::TaskStatus& row) {
    const std::string subject = to_string(id) + ", lingering attempt " + std::to_string(row.attempt());
    run.expect(run.has_timer(row.due_unix_ms(), timer_kind::cancel_grace, id.value), subject, "has no timer");
    ++run.counted[std::string{key{}.bytes("s").u32(row.signature_id()).view()}];
  });
}

void check_abandoned(check_run& run) {
  for_each_abandoned(run.tables, abandoned_prefix, [&](task_id id, const v1::TaskStatus& row) {
    const std::string subject = to_string(id) + ", abandoned attempt " + std::to_string(row.attempt());
    run.expect(run.has(table::meta, abandoned_key({row.worker_id()}, id, row.attempt())) && row.has_grant(), subject,
               "has no grant, or is stored under another worker or attempt");
    run.expect(run.has_timer(row.due_unix_ms(), timer_kind::worker_retention, row.worker_id()), subject,
               "has no timer");
    const auto worker = read_record<v1::Worker>(run.tables, table::worker, key{}.u64(row.worker_id()));
    run.expect(worker && worker->state() != v1::WORKER_STATE_GONE, subject,
               "holds resources of a worker that has left");
    const auto status = read_status(run.tables, id.value);
    const bool has_lease = run.has(table::lease, key{}.u64(row.worker_id()).u64(id.value));
    run.expect(!status || !has_lease || status->attempt() != row.attempt(), subject, "still has its lease");
  });
}

void count_offered_items(check_run& run) {
  run.for_each<v1::Array>(table::array, [&](std::string_view, const v1::Array& array) {
    const auto signature = offered_items(array) == 0 ? std::nullopt : read_signature(run.tables, array.signature_id());
    if (signature) run.counted[items_counter(signature->type())] += offered_items(array);
  });
}

}  // namespace

void check_limits(check_run& run) {
  check_pools(run);
  check_signatures(run);
  check_loans(run);
  check_shares(run);
  check_lingering(run);
  check_abandoned(run);
  count_offered_items(run);
  check_unique_keys(run);
  run.for_each<v1::LimitKey>(table::limit_key, [&](std::string_view row, const v1::LimitKey& state) {
    const std::string subject = check_run::row_name(table::limit_key, row);
    run.expect(row.find('\0') != std::string_view::npos, subject, "names no limit");
    run.expect(run.key_timers.contains({state.looked_at_unix_ms(), std::string{row}}), subject, "has no timer");
    run.expect(state.held_until_unix_ms() <= state.opens_unix_ms(), subject,
               "is on hold, but opens before the hold ends");
    if (state.has_reservation()) check_reservation(run, row, state);
  });
}

}  // namespace hive::core::views
