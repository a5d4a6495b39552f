#include <algorithm>

#include "core/checker/check_run.hpp"
#include "core/records/limit_table.hpp"

namespace hive::core::views {
namespace {

bool is_held(const check_run& run, const std::string& hold) {
  const auto record = read_record<v1::Hold>(run.tables, table::limit, hold_settings_row(hold));
  return record && record->released_unix_ms() == 0;
}

/// People hold its type or a label, so that it takes no part in sharing a queue.
bool is_kept(const check_run& run, const v1::Signature& one) {
  return is_held(run, type_hold(one.type())) ||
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

}  // namespace

void check_limits(check_run& run) {
  check_signatures(run);
  check_unique_keys(run);
  run.for_each<v1::LimitKey>(table::limit_key, [&](std::string_view row, const v1::LimitKey& state) {
    const std::string subject = check_run::row_name(table::limit_key, row);
    run.expect(row.find('\0') != std::string_view::npos, subject, "names no limit");
    run.expect(run.key_timers.contains({state.looked_at_unix_ms(), std::string{row}}), subject, "has no timer");
    run.expect(state.held_until_unix_ms() <= state.opens_unix_ms(), subject,
               "is on hold, but opens before the hold ends");
  });
}

}  // namespace hive::core::views
