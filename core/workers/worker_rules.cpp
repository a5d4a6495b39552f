#include "core/workers/worker_rules.hpp"
#include <algorithm>

#include "core/admission/abandoned_grants.hpp"
#include "core/admission/lingering.hpp"
#include "core/admission/worker_matching.hpp"
#include "core/admission/worker_reservations.hpp"
#include "core/attempts/timeouts.hpp"
#include "core/records/journal_reader.hpp"
#include "core/records/run_kinds.hpp"
#include "core/records/version_rows.hpp"
#include "core/runs/run_options.hpp"
#include "core/runs/version_counts.hpp"
#include "core/state/task_at_work.hpp"
#include "core/tables/scans.hpp"
#include "core/tasks/stopping.hpp"
#include "core/validation/text_rules.hpp"
#include "core/validation/worker_versions.hpp"
#include "core/workers/attempts_max.hpp"
#include "core/workers/isolation.hpp"
#include "core/workers/type_modules.hpp"
#include "core/workers/worker_scopes.hpp"

namespace hive::core {
namespace {

constexpr std::uint32_t role_bytes_max = 64;
constexpr std::uint32_t labels_max = 64;
constexpr int types_max = 1000;

std::optional<error> check_names(const google::protobuf::RepeatedPtrField<std::string>& names,
                                 const core_limits& limits, std::uint32_t count_max, const std::string& field) {
  if (static_cast<std::uint32_t>(names.size()) > count_max) {
    return invalid_field(field, "has more than " + std::to_string(count_max) + " entries");
  }
  for (int i = 0; i < names.size(); ++i) {
    if (!names[i].empty() && names[i].size() <= limits.name_bytes_max) continue;
    return invalid_field(field + "[" + std::to_string(i) + "]",
                         "must be 1 to " + std::to_string(limits.name_bytes_max) + " bytes");
  }
  return std::nullopt;
}

std::optional<error> check_worker(const v1::RegisterWorker& command, const core_limits& limits) {
  const v1::WorkerSpec& spec = command.spec();
  if (spec.name().empty() || spec.name().size() > limits.name_bytes_max) {
    return invalid_field("spec.name", "must be 1 to " + std::to_string(limits.name_bytes_max) + " bytes");
  }
  if (spec.role().size() > role_bytes_max) {
    return invalid_field("spec.role", "is longer than " + std::to_string(role_bytes_max) + " bytes");
  }
  if (spec.slots() > limits.slots_max) {
    return invalid_field("spec.slots", "is more than " + std::to_string(limits.slots_max));
  }
  if (spec.grants_max() > limits.slots_max)
    return invalid_field("spec.grants_max", "is more than " + std::to_string(limits.slots_max));
  const std::uint32_t running_max = held_attempts_max(spec, limits);
  if (static_cast<std::uint32_t>(command.running_size()) > running_max) {
    return invalid_field("running", "has more than " + std::to_string(running_max) + " entries");
  }
  if (static_cast<std::uint32_t>(spec.labels_size()) > labels_max) {
    return invalid_field("spec.labels", "has more than " + std::to_string(labels_max) + " entries");
  }
  for (int i = 0; i < spec.labels_size(); ++i) {
    const v1::Label& label = spec.labels(i);
    const bool is_good = !label.key().empty() && label.key().size() <= limits.name_bytes_max &&
                         label.value().size() <= limits.label_value_bytes_max;
    if (!is_good) return invalid_field("spec.labels[" + std::to_string(i) + "]", "is empty or too long");
  }
  if (auto failure = check_names(spec.capabilities(), limits, limits.worker_capabilities_max, "spec.capabilities")) {
    return failure;
  }
  return check_names(spec.task_types(), limits, types_max, "spec.task_types");
}

std::optional<v1::Worker> load_worker(const context& on, worker_id id) {
  const auto live = on.state.workers.find(id.value);
  if (live != on.state.workers.end()) return live->second.record;
  std::optional<v1::Worker> record{std::in_place};
  if (!read_message(on.tables, table::worker, key{}.u64(id.value), *record)) record.reset();
  return record;
}

std::optional<v1::Worker> find_worker(const context& on, const std::string& name) {
  const auto id = on.tables.get(table::worker_name, name);
  if (!id) return std::nullopt;
  auto record = load_worker(on, worker_id{read_u64(*id, 0)});
  if (!record) throw broken_invariant{"a worker's name points to no worker"};
  return record;
}

bool is_live(v1::WorkerState state) { return state == v1::WORKER_STATE_ACTIVE || state == v1::WORKER_STATE_DRAINING; }

std::vector<task_id> leases_of(const context& on, worker_id worker) {
  std::vector<task_id> leases;
  scan_prefix(on.tables, table::lease, key{}.u64(worker.value),
              [&](std::string_view at, std::string_view) { leases.push_back(task_id{read_u64(at, 8)}); });
  return leases;
}

/// The worker was lost while it held this task: again, or poison. `was_alone`: the worker held no other task.
void lose_task(context& on, task_id id, v1::TaskStatus& status, bool was_alone) {
  if (status.cancel_requested()) {
    finish_task(on, id, status, {v1::TASK_STATE_CANCELED, status.cancel_reason(), hive_text("its worker was lost")});
    return;
  }
  // What was still on its way to the worker, or waited in its line, did not end it.
  if (status.state() == v1::TASK_STATE_LEASED) {
    return requeue_task(on, id, status, v1::REASON_WORKER_LOST,
                        hive_text("its worker was lost before the task started"));
  }
  status.set_workers_lost(status.workers_lost() + 1);
  if (is_suspect(on, status) && !was_alone) {
    return requeue_task(on, id, status, v1::REASON_WORKER_LOST,
                        hive_text("its worker also ran other tasks, so it will run alone next", "suspect"));
  }
  const std::uint32_t lost_max = on.state.limits.poison_workers_lost;
  if (lost_max != 0 && status.workers_lost() >= lost_max) {
    fail_or_stall(on, id, status,
                  {v1::TASK_STATE_FAILED, v1::REASON_POISON,
                   hive_text("lost " + std::to_string(status.workers_lost()) + " workers in a row")});
    return;
  }
  requeue_task(on, id, status, v1::REASON_WORKER_LOST);
}

/// Takes a lease away from a worker that is gone. False if it has gone with the end of another one.
bool take_away(context& on, worker_id worker, task_id id, bool is_lost, bool was_alone = false) {
  auto status = load_status(on, id);
  if (!status || !is_held(status->state()) || status->worker_id() != worker.value) return false;
  const working_on task{on, id};
  if (is_timed_out(*status)) {
    end_timed_out(on, id, *status, /*is_grace_over=*/false);
  } else if (is_lost) {
    lose_task(on, id, *status, was_alone);
  } else if (status->cancel_requested()) {
    finish_task(on, id, *status,
                {v1::TASK_STATE_CANCELED, status->cancel_reason(), hive_text("its worker no longer has the task")});
  } else {
    return_task(on, id, *status, hive_text("its worker no longer has the task"),
                /*is_pausing=*/false);
  }
  return true;
}

void emit_worker(context& on, event_name name, const v1::Worker& record, std::uint32_t tasks_requeued) {
  v1::Event event;
  v1::WorkerEvent& worker = *event.mutable_worker();
  worker.set_name(std::string{event_text(name)});
  worker.set_worker_id(record.id());
  worker.set_worker_name(record.spec().name());
  worker.set_state(record.state());
  worker.set_tasks_requeued(tasks_requeued);
  emit(on, std::move(event));
}

void store_worker(context& on, const v1::Worker& record) {
  if (record.state() != v1::WORKER_STATE_ACTIVE) cancel_worker_reservation(on, {record.id()});
  put_message(on, table::worker, key{}.u64(record.id()), record);
  on.state.changed_workers.push_back({record.id()});
  if (const auto before = on.state.workers.find(record.id()); before != on.state.workers.end())
    count_older_worker(on.state, before->second.record.spec(), -1);
  if (!is_live(record.state())) {
    on.state.workers.erase(record.id());
    return;
  }
  worker_entry& entry = on.state.workers[record.id()];
  entry.record = record;
  count_older_worker(on.state, record.spec(), 1);
  match_signatures(on.state, entry);
}

/// The lost or gone worker with the lowest id.
std::optional<v1::Worker> find_ended_worker(const context& on) {
  std::uint64_t ended = 0;
  on.tables.scan(table::worker, {}, [&](std::string_view at, std::string_view) {
    if (!on.state.workers.contains(read_u64(at, 0))) ended = read_u64(at, 0);
    return ended == 0;
  });
  return ended == 0 ? std::nullopt : load_worker(on, {ended});
}

void purge_worker(context& on, const v1::Worker& record) {
  release_abandoned(on, {record.id()}, {});
  count_worker(on, record.state(), -1);
  on.tables.erase(table::worker_name, record.spec().name());
  on.tables.erase(table::worker, key{}.u64(record.id()));
  emit_worker(on, event_name::worker_purged, record, 0);
}

/// A worker that only reconnects keeps its version, however many others there are by now.
std::optional<error> check_code(const context& on, const v1::WorkerSpec& spec, const v1::Worker* connected) {
  if (const auto checked = check_worker_code(spec, on.state.limits); !checked) return checked.failure();
  const bool is_new_version = connected == nullptr || connected->spec().version() != spec.version();
  if (auto full = is_new_version ? check_version_room(on, spec.version(), "spec.version") : std::nullopt) return full;
  const auto lacks_base = [&spec](const v1::WorkflowType& one) {
    return one.is_guarded() && (!one.is_structured() || spec.journal_level() < guarded_journal_level);
  };
  if (std::ranges::any_of(spec.workflows(), lacks_base))
    return invalid_field("spec.workflows", "is_guarded needs is_structured and a journal_level of at least 22");
  return connected != nullptr ? std::nullopt : check_type_modules(on, spec);
}

v1::Outcome refuse_worker(worker_id id) {
  return refuse(errc::not_found, "there is no worker " + to_string(id), "worker_id");
}

v1::Outcome register_worker(context& on, const v1::RegisterWorker& command) {
  if (const auto failure = check_worker(command, on.state.limits)) return refuse(*failure);
  const std::uint32_t queues_max = on.state.limits.worker_capabilities_max;
  if (const auto failure = check_names(command.spec().queues(), on.state.limits, queues_max, "spec.queues"))
    return refuse(*failure);
  auto known = find_worker(on, command.spec().name());
  if (const auto taken =
          known && on.scope != nullptr ? check_worker_name(*on.caller, command.spec(), *known) : std::nullopt)
    return refuse(*taken);
  const bool is_full = !known && on.tables.size(table::worker) >= on.state.limits.workers_max;
  // Workers that are started on demand have ever new names.
  const auto displaced = is_full ? find_ended_worker(on) : std::nullopt;
  if (is_full && !displaced) {
    return refuse(errc::resource_exhausted,
                  "the limit of " + std::to_string(on.state.limits.workers_max) + " known workers has been reached");
  }
  const bool is_same_process = known && known->spec().incarnation() == command.spec().incarnation();
  const bool is_reconnect = is_same_process && is_live(known->state());
  if (const auto failure = check_code(on, command.spec(), is_reconnect ? &*known : nullptr)) return refuse(*failure);
  if (displaced) purge_worker(on, *displaced);
  if (known && !is_reconnect) cancel_worker_reservation(on, {known->id()});
  v1::Worker record;
  record.set_state(v1::WORKER_STATE_ACTIVE);
  if (known) {
    record.set_id(known->id());
    record.set_session(known->session());
    // A drained worker that only lost its connection stays drained.
    if (is_reconnect) {
      record.set_state(known->state());
      record.set_isolated_task_id(known->isolated_task_id());
    }
    count_worker(on, known->state(), -1);
  } else {
    record.set_id(make_id(on.state.shard, on.state.meta.next_worker++));
    on.tables.put(table::worker_name, command.spec().name(), key{}.u64(record.id()));
  }
  *record.mutable_spec() = command.spec();
  if (on.scope != nullptr) {
    *record.mutable_scope() = *on.scope;
    record.set_owner(on.caller->name());
  }
  record.set_is_version_draining(is_version_draining(on.tables, command.spec().version()));
  record.set_session(record.session() + 1);
  record.set_registered_unix_ms(on.now);
  // A process keeps its pools and the end of its lifetime, because its leases rely on them.
  if (is_same_process && !known->spec().resources().empty()) {
    *record.mutable_spec()->mutable_resources() = known->spec().resources();
    record.mutable_spec()->set_grants_max(known->spec().grants_max());
  }
  if (is_same_process) record.set_retires_unix_ms(known->retires_unix_ms());
  if (record.retires_unix_ms() == 0 && command.spec().lifetime_ms() > 0)
    record.set_retires_unix_ms(due_after(on.now, command.spec().lifetime_ms()));
  count_worker(on, record.state(), 1);
  store_worker(on, record);

  v1::Outcome outcome;
  const worker_id id{record.id()};
  if (known && !is_live(known->state())) count_abandoned(on.state, on.tables, id);
  std::map<std::uint64_t, std::uint32_t> running;
  for (const auto& task : command.running()) running.insert_or_assign(task.task_id(), task.attempt());
  const std::vector<task_id> leases = leases_of(on, id);
  for (const task_id task : leases) {
    const auto status = load_status(on, task);
    const auto claim = running.find(task.value);
    const bool is_kept = is_same_process && status && claim != running.end() && claim->second == status->attempt() &&
                         is_in_scope_of(record, on.state.signatures.at(status->signature_id()).record);
    if (is_kept) {
      auto& kept = *outcome.add_kept();
      kept.set_task_id(task.value);
      kept.set_attempt(status->attempt());
      // The request to stop it may have been sent while the worker had no connection.
      if (is_stopping(*status) || is_cancel_pending(*status))
        revoke(on, task, *status, is_timed_out(*status) ? status->timeout_reason() : status->reason());
    } else if (take_away(on, id, task, !is_same_process, leases.size() == 1)) {
      outcome.set_count(outcome.count() + 1);
    }
  }
  const auto still_running =
      is_same_process ? command.running() : google::protobuf::RepeatedPtrField<v1::TaskAttempt>{};
  end_lingering(on, id, still_running);
  release_abandoned(on, id, still_running);
  emit_worker(on, event_name::worker_registered, record, outcome.count());
  outcome.set_id(id.value);
  *outcome.mutable_worker() = std::move(record);
  return outcome;
}

}  // namespace

v1::Outcome apply_register_worker(context& on, const v1::RegisterWorker& command) {
  if (on.scope == nullptr) return register_worker(on, command);
  auto spec = spec_within_scope(command.spec(), *on.scope);
  if (!spec) return refuse(spec.failure());
  v1::RegisterWorker limited = command;
  *limited.mutable_spec() = *std::move(spec);
  return register_worker(on, limited);
}

v1::Outcome apply_drain_worker(context& on, const v1::DrainWorker& command) {
  const worker_id id{command.worker_id()};
  auto record = load_worker(on, id);
  if (!record) return refuse_worker(id);
  if (!is_live(record->state())) {
    return refuse(errc::failed_precondition, to_string(id) + " (" + record->spec().name() + ") is not registered now");
  }
  v1::Outcome outcome;
  outcome.set_id(id.value);
  const v1::WorkerState wanted = command.undrain() ? v1::WORKER_STATE_ACTIVE : v1::WORKER_STATE_DRAINING;
  if (record->state() == wanted) {
    outcome.set_is_replay(true);
  } else {
    count_worker(on, record->state(), -1);
    record->set_state(wanted);
    count_worker(on, wanted, 1);
    store_worker(on, *record);
    emit_worker(on, command.undrain() ? event_name::worker_undrained : event_name::worker_draining, *record, 0);
  }
  *outcome.mutable_worker() = std::move(*record);
  return outcome;
}

v1::Outcome apply_drain_version(context& on, const v1::DrainVersion& command) {
  const std::string& version = command.version();
  if (version.empty()) return refuse(invalid_field("version", "must not be empty"));
  if (const auto checked = check_version(version, "version"); !checked) return refuse(checked.failure());
  const bool is_draining = !command.undrain();
  v1::Outcome outcome;
  if (read_version(on.tables, version).is_draining() == is_draining) {
    outcome.set_is_replay(true);
  } else {
    if (const auto failure = set_version_draining(on, version, is_draining)) return refuse(*failure);
    if (is_draining && read_version(on.tables, version).runs() != 0) arm_timer(on, on.now, timer_kind::drain_sweep, 0);
    for (const auto& [id, worker] : on.state.workers) {
      if (worker.record.spec().version() != version) continue;
      v1::Worker record = worker.record;
      record.set_is_version_draining(is_draining);
      if (is_draining) cancel_worker_reservation(on, {id});
      store_worker(on, record);
    }
  }
  *outcome.mutable_worker_version() = read_version(on.tables, version);
  return outcome;
}

v1::Outcome apply_end_worker(context& on, const v1::EndWorker& command) {
  const worker_id id{command.worker_id()};
  auto record = load_worker(on, id);
  if (!record) return refuse_worker(id);
  if (command.session() != 0 && command.session() != record->session()) {
    return refuse(errc::failed_precondition,
                  to_string(id) + " is in session " + std::to_string(record->session()) + ", not " +
                      std::to_string(command.session()),
                  "session");
  }
  v1::Outcome outcome;
  outcome.set_id(id.value);
  if (!is_live(record->state())) {
    outcome.set_is_replay(true);
    *outcome.mutable_worker() = std::move(*record);
    return outcome;
  }
  count_worker(on, record->state(), -1);
  record->set_state(command.is_lost() ? v1::WORKER_STATE_LOST : v1::WORKER_STATE_GONE);
  record->set_ended_unix_ms(on.now);
  record->clear_isolated_task_id();
  count_worker(on, record->state(), 1);
  store_worker(on, *record);
  arm_timer(on, due_after(on.now, on.state.limits.retention_ms), timer_kind::worker_retention, id.value);
  if (command.blocker_task_id() != 0) isolate_blocker(on, {command.blocker_task_id()}, id);
  const std::vector<task_id> leases = leases_of(on, id);
  if (command.is_lost() && !record->spec().resources().empty()) {
    for (const task_id task : leases) {
      if (const auto status = load_status(on, task)) abandon_grant(on, task, *status, id);
    }
  }
  for (const task_id task : leases) {
    if (take_away(on, id, task, command.is_lost(), leases.size() == 1)) outcome.set_count(outcome.count() + 1);
  }
  end_lingering(on, id, {});
  if (!command.is_lost()) release_abandoned(on, id, {});
  emit_worker(on, command.is_lost() ? event_name::worker_lost : event_name::worker_deregistered, *record,
              outcome.count());
  *outcome.mutable_worker() = std::move(*record);
  return outcome;
}

v1::Outcome apply_reclaim_leases(context& on, const v1::ReclaimLeases& command) {
  const worker_id id{command.worker_id()};
  const auto record = load_worker(on, id);
  if (!record) return refuse_worker(id);
  if (command.session() != record->session()) {
    return refuse(errc::failed_precondition,
                  to_string(id) + " is in session " + std::to_string(record->session()) + ", not " +
                      std::to_string(command.session()),
                  "session");
  }
  if (static_cast<std::uint32_t>(command.tasks_size()) > on.state.limits.slots_max) {
    return refuse(errc::invalid_argument, "has more than " + std::to_string(on.state.limits.slots_max) + " entries",
                  "tasks");
  }
  v1::Outcome outcome;
  outcome.set_id(id.value);
  for (const auto& task : command.tasks()) {
    end_lingering(on, id, task_id{task.task_id()}, task.attempt());
    release_abandoned(on, id, task_id{task.task_id()}, task.attempt());
    const auto status = load_status(on, task_id{task.task_id()});
    if (!status || status->attempt() != task.attempt()) continue;
    if (take_away(on, id, task_id{task.task_id()}, /*is_lost=*/false)) outcome.set_count(outcome.count() + 1);
  }
  return outcome;
}

void on_worker_retention(context& on, worker_id id) {
  release_overdue_abandoned(on, id);  // they share this kind of timer
  const auto record = load_worker(on, id);
  if (!record || is_live(record->state())) return;  // it came back
  const std::int64_t due = purge_due(on, record->ended_unix_ms(), on.state.limits.retention_ms);
  // It came back and ended again, the retention has become longer, or there was a gap.
  if (due > on.now) return arm_timer(on, due, timer_kind::worker_retention, id.value);
  purge_worker(on, *record);
}

}  // namespace hive::core
