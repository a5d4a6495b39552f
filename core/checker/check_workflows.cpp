#include "core/checker/check_workflows.hpp"

#include <algorithm>
#include <string>

#include "core/records/journal_reader.hpp"
#include "core/records/journal_use.hpp"
#include "core/records/limit_table.hpp"

namespace hive::core::views {
namespace {

void check_parking(check_run& run, std::uint64_t id, const v1::TaskStatus& status) {
  const std::string name = to_string(task_id{id});
  const bool is_parked = status.journal().has_parking();
  run.expect(is_parked || status.reason() != v1::REASON_PARKED, name, "has the reason parked, but no bug");
  if (!is_parked) return;
  const bool is_stalled = status.journal().parking().cause() == v1::JournalStatus::Parking::CAUSE_ATTEMPTS;
  const bool is_for_step = status.journal().parking().cause() == v1::JournalStatus::Parking::CAUSE_STEP;
  run.expect(run.tables.get(table::parked, key{}.u64(id)) == (needs_operator(status) ? "o" : ""), name,
             "is missing among the parked tasks");
  run.expect(!is_stalled || (status.run().is_guarded() && status.reason() == v1::REASON_PARKED), name,
             "needs an operator, but is no guarded run that waits");
  run.expect(!is_for_step || status.journal().failing_steps() != 0, name, "is parked for a step, but none is failing");
  run.expect(status.journal().parking().count() != 0 && status.journal().is_active() &&
                 (is_stalled || has_used_journal(run.tables, id, status)),
             name, "is parked, but is no function that has begun");
  run.expect(!is_final_state(status.state()) && (is_for_step || status.reason() != v1::REASON_SUSPENDED), name,
             "is still parked, although it has ended or suspended");
}

void check_keeper(check_run& run, std::uint64_t id, const v1::TaskStatus& status) {
  const std::string name = to_string(task_id{id});
  const bool is_held = status.state() == v1::TASK_STATE_LEASED || status.state() == v1::TASK_STATE_RUNNING;
  if (status.state() == v1::TASK_STATE_QUEUED || is_held) {
    const auto signature = read_signature(run.tables, status.signature_id());
    run.expect(!signature || signature->has_kept_units() == (status.has_kept_units() && !is_held), name,
               "its signature and its kept units contradict each other");
  }
  if (!status.has_kept_units()) return;
  run.expect(!is_final_state(status.state()), name, "keeps units, although it has ended");
  run.expect(run.has(table::kept_units, key{}.u64(id)) != is_held, name,
             "its state and table kept_units contradict each other");
}

void check_kept_row(check_run& run, std::string_view at, std::string_view value) {
  const auto status = read_status(run.tables, read_u64(at, 0));
  const auto signature = read_signature(run.tables, read_u32(value, 0));
  const auto is_kept = [&](const v1::LimitUse& use) {
    return units_held(status->kept_units().limits(), use) == use.units();
  };
  run.expect(status && signature && !signature->has_kept_units() && !signature->limits().empty() &&
                 signature->limits_size() == status->kept_units().limits_size() &&
                 std::all_of(signature->limits().begin(), signature->limits().end(), is_kept),
             check_run::row_name(table::kept_units, at), "does not match the units that its task keeps");
  ++run.counted[std::string{key{}.bytes("s").u32(read_u32(value, 0)).view()}];
}

}  // namespace

void check_workflows(check_run& run) {
  run.for_each<v1::TaskStatus>(table::task_status, [&](std::string_view at, const v1::TaskStatus& status) {
    if (status.has_journal() || status.reason() == v1::REASON_PARKED) check_parking(run, read_u64(at, 0), status);
    if (status.has_limits() || status.has_kept_units()) check_keeper(run, read_u64(at, 0), status);
    if (!status.has_lost_work()) return;
    run.expect(run.has(table::lost_work, at) && run.journal_purge_timers.contains(read_u64(at, 0)),
               to_string(task_id{read_u64(at, 0)}), "has lost work, but no row or timer for that");
  });
  run.for_each_row(table::parked, [&](std::string_view at, std::string_view) {
    const auto status = read_status(run.tables, read_u64(at, 0));
    run.expect(status && status->journal().has_parking(), check_run::row_name(table::parked, at),
               "names no parked task");
  });
  run.for_each_row(table::lost_work, [&](std::string_view at, std::string_view) {
    const auto status = read_status(run.tables, read_u64(at, 0));
    run.expect(status && status->has_lost_work(), check_run::row_name(table::lost_work, at),
               "names no task that has lost work");
  });
  run.for_each_row(table::kept_units,
                   [&](std::string_view at, std::string_view value) { check_kept_row(run, at, value); });
}

}  // namespace hive::core::views
