#include <algorithm>
#include <functional>
#include <limits>
#include <optional>

#include "base/resources.hpp"
#include "core/checker/check_run.hpp"
#include "core/checker/check_sub_plans.hpp"
#include "core/records/journal_use.hpp"
#include "core/records/log_row.hpp"
#include "core/records/signature_table.hpp"
#include "core/records/step_limits.hpp"
#include "core/records/ticket_rows.hpp"
#include "core/tables/scans.hpp"
#include "core/validation/annotation_rules.hpp"

namespace hive::core::views {
namespace {

std::int64_t due_after(std::int64_t from, std::int64_t delay_ms) {
  if (delay_ms <= 0) return from;
  return from > std::numeric_limits<std::int64_t>::max() - delay_ms ? std::numeric_limits<std::int64_t>::max()
                                                                    : from + delay_ms;
}

bool is_held_state(v1::TaskState state) { return state == v1::TASK_STATE_LEASED || state == v1::TASK_STATE_RUNNING; }

template <class Left, class Right>
bool is_same_list(const Left& left, const Right& right) {
  return std::equal(left.begin(), left.end(), right.begin(), right.end());
}

bool is_same_labels(const google::protobuf::RepeatedPtrField<v1::Label>& left,
                    const google::protobuf::RepeatedPtrField<v1::Label>& right) {
  return std::equal(left.begin(), left.end(), right.begin(), right.end(),
                    [](const v1::Label& one, const v1::Label& other) {
                      return one.key() == other.key() && one.value() == other.value();
                    });
}

bool is_same_uses(const google::protobuf::RepeatedPtrField<v1::LimitUse>& left,
                  const google::protobuf::RepeatedPtrField<v1::LimitUse>& right) {
  return std::equal(left.begin(), left.end(), right.begin(), right.end(),
                    [](const v1::LimitUse& one, const v1::LimitUse& other) {
                      return one.name() == other.name() && one.key() == other.key() && one.units() == other.units();
                    });
}

bool is_reason_of(v1::TaskState state, v1::Reason reason) {
  if (reason == v1::REASON_SUB_PLAN) return state == v1::TASK_STATE_RUNNING;
  if (reason == v1::REASON_WAITS_FOR_SIGNAL) return state == v1::TASK_STATE_BLOCKED;
  switch (state) {
    case v1::TASK_STATE_SCHEDULED:
      return reason == v1::REASON_NOT_BEFORE || reason == v1::REASON_RETRY_BACKOFF ||
             reason == v1::REASON_LEASE_RETURNED || reason == v1::REASON_WAITS_FOR_TIME ||
             reason == v1::REASON_REPEATING || reason == v1::REASON_WAITS_TO_RUN_ALONE ||
             reason == v1::REASON_THROTTLED || reason == v1::REASON_PARENT_CANCELING || reason == v1::REASON_PARKED;
    case v1::TASK_STATE_BLOCKED:
      return reason == v1::REASON_DEPENDENCIES || reason == v1::REASON_PLAN_PAUSED ||
             reason == v1::REASON_WAITS_FOR_APPROVAL || reason == v1::REASON_PLAN_PARALLEL ||
             reason == v1::REASON_SAME_KEY_RUNNING || reason == v1::REASON_RESTARTING ||
             reason == v1::REASON_PLAN_LIMITS || reason == v1::REASON_PLAN_CANCELED || reason == v1::REASON_BACKFILL ||
             reason == v1::REASON_SUSPENDED || reason == v1::REASON_COPYING_JOURNAL ||
             reason == v1::REASON_RETRIED_BY_CLIENT || reason == v1::REASON_PREVIOUS_HOLDER;
    case v1::TASK_STATE_LEASED:
      return reason == v1::REASON_ASSIGNED || reason == v1::REASON_CANCEL_REQUESTED || reason == v1::REASON_TIMED_OUT;
    case v1::TASK_STATE_RUNNING:
      return reason == v1::REASON_EXECUTING || reason == v1::REASON_DRIVEN_BY_CLIENT || reason == v1::REASON_PLAN ||
             reason == v1::REASON_CANCEL_REQUESTED || reason == v1::REASON_ITEMS || reason == v1::REASON_TIMED_OUT;
    case v1::TASK_STATE_QUEUED:
      return reason != v1::REASON_UNSPECIFIED;
    default:
      return true;
  }
}

// One task, with all that was read of it.
struct task_subject {
  check_run& run;
  std::uint64_t id;
  const v1::TaskStatus& status;
  const v1::TaskSpec& spec;
  std::string name;

  void expect(bool holds, const char* what) const { run.expect(holds, name, what); }
};

void check_index(const task_subject& on) {
  const auto state = on.status.state();
  if (state == v1::TASK_STATE_QUEUED) {
    const key row = key{}
                        .u32(on.status.signature_id())
                        .inverted_priority(line_priority(on.status))
                        .u64(id_in_line(on.run.tables, on.id, on.status));
    on.expect(on.run.has(table::ready, row), "is queued, but missing in the ready index");
    const key ready_counter = key{}.bytes("r").u32(on.status.signature_id());
    ++on.run.counted[std::string{ready_counter.view()}];
  } else if (is_held_state(state)) {
    const key row = key{}.u64(on.status.worker_id()).u64(on.id);
    on.expect(on.run.has(table::lease, row), "is held, but missing among the leases of its worker");
  } else {
    const key row = key{}.u8(static_cast<std::uint8_t>(state)).u64(on.id);
    on.expect(on.run.has(table::task_by_state, row), "is missing in the index of its state");
    const key line = key{}.inverted_priority(on.status.priority()).u64(on.id);
    on.expect((on.status.reason() == v1::REASON_PLAN_LIMITS) == on.run.has(table::plan_line, line),
              "its reason and table plan_line contradict each other");
  }
}

void check_spec(const task_subject& on) {
  // An item keeps the priority with which it has started when its array is moved.
  on.expect(is_item(on.status) || on.spec.priority() == on.status.priority(), "priorities of spec and status differ");
  on.expect(on.spec.plan_id() == on.status.plan_id() && on.spec.step_index() == on.status.step_index(),
            "plan or step index of spec and status differ");
  on.expect(!on.status.has_own_retention() || on.spec.has_retention(), "its spec lacks the retention that it claims");
  const key signature_counter = key{}.bytes("s").u32(on.status.signature_id());
  ++on.run.counted[std::string{signature_counter.view()}];
  const auto signature = read_signature(on.run.tables, on.status.signature_id());
  on.expect(signature.has_value(), "its signature does not exist");
  if (!signature) return;
  if (on.status.is_retrying()) ++on.run.counted[retrying_counter(signature->type())];
  on.expect(signature->type() == on.spec.type() &&
                is_same_list(signature->required_capabilities(), on.spec.required_capabilities()) &&
                is_same_labels(signature->worker_selector(), on.spec.worker_selector()),
            "its signature does not match its spec");
  // A growing request may have shrunk since the last attempt.
  const bool waits = on.status.state() == v1::TASK_STATE_QUEUED || on.status.is_array();
  const std::uint32_t failures = waits ? on.status.failures() : std::numeric_limits<std::int32_t>::max();
  on.expect(is_within(signature->needs(), finer_needs_of(on.spec, failures, exact_class_bits)),
            "its signature does not match its resources");
  on.expect(!is_held_state(on.status.state()) || on.status.worker_id() == 0 ||
                on.status.has_grant() == asks_for_resources(on.spec),
            "its grant does not match its request");
  on.expect(!is_final_state(on.status.state()) || signature->worker_signature_id() == 0,
            "has ended, but its signature still has limits");
  const bool asks_now = on.status.state() == v1::TASK_STATE_QUEUED || is_held_state(on.status.state());
  on.expect(!asks_now || !on.status.has_limits() ||
                is_same_uses(signature->limits(), limits_within_plan(on.spec.limits(), signature->plan_limits())),
            "its signature does not have the limits of its spec");
  if (on.run.staged_plans.count(on.status.plan_id()) != 0 && !is_item(on.status)) return;
  ++on.run.counted["t" + std::string(1, static_cast<char>(on.status.state())) + signature->type()];
}

void check_holder(const task_subject& on) {
  const auto worker_id = on.status.worker_id();
  const bool is_parent = on.status.is_plan_parent();
  const v1::Reason timeout = on.status.timeout_reason();
  on.expect(on.status.reason() == v1::REASON_TIMED_OUT
                ? worker_id != 0 && (timeout == v1::REASON_RUN_TIMEOUT || timeout == v1::REASON_TOTAL_TIMEOUT)
                : timeout == v1::REASON_UNSPECIFIED,
            "its timeout and its reason contradict each other");
  if (!is_held_state(on.status.state())) {
    on.expect(!on.status.cancel_requested(), "has a cancel request, but is not leased or running");
    on.expect(worker_id == 0 || is_final_state(on.status.state()), "is waiting, but has a worker");
    return;
  }
  on.expect(on.status.attempt() > 0 || is_parent, "is held without an attempt");
  on.expect(on.status.state() != v1::TASK_STATE_LEASED || worker_id != 0, "is leased to nobody");
  on.expect(on.status.cancel_requested() == (on.status.reason() == v1::REASON_CANCEL_REQUESTED),
            "its cancel request and its reason contradict each other");
  if (worker_id == 0) {
    on.expect(!on.status.cancel_requested(), "is run by a client, but waits for a worker to confirm its cancellation");
    return;
  }
  const auto worker = read_worker(on.run.tables, worker_id);
  on.expect(worker && (worker->state() == v1::WORKER_STATE_ACTIVE || worker->state() == v1::WORKER_STATE_DRAINING),
            "is held by a worker that is unknown, lost or gone");
  if (!worker || worker->isolated_task_id() != on.id) return;
  scan_prefix(on.run.tables, table::lease, key{}.u64(worker_id), [&](std::string_view at, std::string_view) {
    on.expect(read_u64(at, 8) == on.id, "should run alone, but its worker holds another task");
  });
}

void check_times(const task_subject& on) {
  const auto& status = on.status;
  const auto state = status.state();
  const auto& timeouts = on.spec.timeouts();
  const bool is_stopping = status.cancel_requested() || status.reason() == v1::REASON_TIMED_OUT;
  // These have a due time only if a client has delayed them since.
  const bool waits_untimed = status.reason() == v1::REASON_THROTTLED ||
                             status.journal().parking().cause() == v1::JournalStatus::Parking::CAUSE_ATTEMPTS;
  const bool is_timed = state == v1::TASK_STATE_SCHEDULED && (!waits_untimed || status.due_unix_ms() != 0);
  const bool has_due = is_timed || is_stopping;
  const bool may_have_due =
      has_due || status.reason() == v1::REASON_WAITS_FOR_APPROVAL || status.reason() == v1::REASON_WAITS_FOR_SIGNAL;
  on.expect(status.due_unix_ms() != 0 ? may_have_due : !has_due, "the due time and the state contradict each other");
  on.expect(status.due_unix_ms() == 0 || has_due || on.run.has_timer(status.due_unix_ms(), timer_kind::ready, on.id),
            "waits for an answer without the timer that ends it");
  if (is_timed) {
    on.expect(on.run.has_timer(status.due_unix_ms(), timer_kind::ready, on.id), "is scheduled without a timer");
  }
  if (is_stopping) {
    on.expect(on.run.has_timer(status.due_unix_ms(), timer_kind::cancel_grace, on.id),
              "has a cancel request without a timer for the grace period");
  }
  if (state == v1::TASK_STATE_QUEUED && timeouts.queue_ms() > 0 && !has_begun_workflow(status)) {
    on.expect(on.run.queue_timers.contains(on.id), "is queued without the timer of its queue timeout");
  }
  if (is_held_state(state) && status.worker_id() != 0 && timeouts.run_ms() > 0 && !is_stopping) {
    on.expect(on.run.has_timer(due_after(status.leased_unix_ms(), timeouts.run_ms()), timer_kind::run_timeout, on.id),
              "is held without the timer of its run timeout");
  }
  if (!is_final_state(state) && timeouts.total_ms() > 0 && on.run.staged_plans.count(status.plan_id()) == 0 &&
      !status.cancel_requested()) {
    const auto since = status.total_since_unix_ms();
    const auto due = due_after(since != 0 ? since : status.created_unix_ms(), timeouts.total_ms());
    // That of a step begins with its plan. A parent whose time was up waits for its steps to end.
    const bool has_begun =
        since != 0 || (status.plan_id() == 0 && !is_item(status) && status.reason() != v1::REASON_BACKFILL);
    on.expect(!has_begun || due <= on.run.applied_time || on.run.has_timer(due, timer_kind::total_timeout, on.id),
              "has not ended and lacks the timer of its total timeout");
  }
  if (!is_final_state(state)) {
    on.expect(status.finished_unix_ms() == 0, "has not ended, but has a finish time");
    return;
  }
  on.expect(status.finished_unix_ms() >= status.created_unix_ms(), "ended before it was created");
  if (status.plan_id() == 0 && !is_item(status) && !status.is_sub_plan()) {
    const auto plan = status.is_plan_parent() ? read_plan_status(on.run.tables, on.id) : std::nullopt;
    const bool is_purged_now = plan && plan->sweep() == v1::PlanStatus::SWEEP_PURGE;
    on.expect(is_purged_now || on.run.retention_timers.contains(on.id), "is final without a timer for its purge");
  }
}

void check_stored_annotations(const task_subject& on) {
  const annotation_list& stored = on.status.annotations();
  const auto by_key = [](const v1::Label& left, const v1::Label& right) { return left.key() < right.key(); };
  on.expect(
      check_annotations(stored, "annotations").has_value() && std::is_sorted(stored.begin(), stored.end(), by_key),
      "its annotations are too large or not in order");
  const std::int64_t updated = on.status.updated_unix_ms();
  on.expect(updated == 0 || updated >= std::max(on.status.created_unix_ms(), on.status.finished_unix_ms()),
            "was created or ended after its last change");
}

void check_one(const task_subject& on) {
  const auto state = on.status.state();
  if (state < v1::TASK_STATE_SCHEDULED || state > v1::TASK_STATE_SKIPPED) {
    on.run.violate(on.name + ": its state is unknown");
    return;
  }
  on.expect(is_reason_of(state, on.status.reason()), "its reason does not belong to its state");
  check_index(on);
  check_spec(on);
  check_holder(on);
  check_times(on);
  check_stored_annotations(on);
  check_sub_plan_task(on.run, on.id, on.status);
  on.expect(on.status.has_result() == on.run.has(table::task_result, key{}.u64(on.id)),
            "the status and table task_result contradict each other");
  on.expect(on.status.log_bytes() == 0 || on.run.has(table::task_log, key{}.u64(on.id).u64(0)),
            "has log bytes, but no first chunk");
  if (on.status.reason() == v1::REASON_RESTARTING || on.status.reason() == v1::REASON_PREVIOUS_HOLDER) {
    const auto before = read_status(on.run.tables, on.status.after_task_id());
    on.expect(before && !is_final_state(before->state()) && before->successor_task_id() == on.id,
              "waits for a task that does not name it as its successor");
  }
  const bool is_keyed = !on.spec.idempotency_key().empty() && on.status.plan_id() == 0 && !is_item(on.status);
  const auto keyed =
      is_keyed ? on.run.tables.get(table::idempotency, task_idempotency_key(on.spec.idempotency_key())) : std::nullopt;
  on.expect(!is_keyed || (keyed && read_u64(*keyed, 0) == on.id), "its idempotency key does not point to it");
  if (on.status.schedule_id() == 0) return;
  on.expect(on.run.has(table::schedule_run, key{}.u64(on.status.schedule_id()).u64(on.id)) == !is_final_state(state),
            "its state and table schedule_run contradict each other");
}

std::string task_name(std::uint64_t id) { return to_string(task_id{id}); }

// Rows of an index whose tasks say otherwise.
void check_index_rows(check_run& run, table where, std::size_t id_offset,
                      const std::function<bool(std::string_view, const v1::TaskStatus&)>& belongs) {
  run.for_each_row(where, [&](std::string_view at, std::string_view) {
    const auto listed = read_u64(at, id_offset);
    const auto id = where == table::ready ? task_in_line(run.tables, listed) : listed;
    const auto status = read_status(run.tables, id);
    if (!status || !belongs(at, *status)) {
      run.violate(check_run::row_name(where, at) + ": " + task_name(id) +
                  (status ? " is " + name_of(status->state()) + " and does not belong there" : " does not exist"));
    }
  });
}

void check_tickets(check_run& run) {
  scan_prefix(run.tables, table::meta, ticket_prefix, [&](std::string_view at, std::string_view ticket) {
    const std::uint64_t id = read_u64(at, ticket_prefix.size());
    run.expect(task_in_line(run.tables, read_u64(ticket, 0)) == id && !run.has(table::task_status, ticket),
               task_name(id), "has a ticket that is not its own");
    return !run.is_full();
  });
  scan_prefix(run.tables, table::meta, ticket_owner_prefix, [&](std::string_view at, std::string_view owner) {
    const std::uint64_t id = read_u64(owner, 0);
    const auto status = read_status(run.tables, id);
    const bool is_queued = status && status->state() == v1::TASK_STATE_QUEUED;
    run.expect(is_queued && id_in_line(run.tables, id, *status) == read_u64(at, ticket_owner_prefix.size()),
               task_name(id), "has a ticket under which it is not queued");
    return !run.is_full();
  });
}

void check_logs(check_run& run) {
  std::uint64_t task = 0;
  std::uint64_t expected = 0;
  bool may_have_gap = false;
  const auto finish = [&] {
    if (task == 0) return;
    const auto status = read_status(run.tables, task);
    if (!status) {
      run.violate("log of " + task_name(task) + ": there is no such task");
    } else if (status->log_bytes() != expected) {
      run.violate("log of " + task_name(task) + ": has " + std::to_string(expected) + " bytes, the status says " +
                  std::to_string(status->log_bytes()));
    }
  };
  run.tables.scan(table::task_log, "", [&](std::string_view at, std::string_view value) {
    const auto id = read_u64(at, 0);
    if (id != task) {
      finish();
      task = id;
      expected = 0;
      may_have_gap = read_status(run.tables, id).value_or(v1::TaskStatus{}).log_truncated();
    }
    v1::TaskLogRow row;
    try {
      row = read_log_row(value);
    } catch (const table_error&) {
      run.violate(check_run::row_name(table::task_log, at) + ": cannot be parsed");
      return !run.is_full();
    }
    if (read_u64(at, 8) != row.chunks(0).offset()) {
      run.violate("log of " + task_name(id) + ": the row of byte " + std::to_string(read_u64(at, 8)) +
                  " starts at a different offset");
    }
    for (const auto& chunk : row.chunks()) {
      if (chunk.offset() < expected || (chunk.offset() > expected && !may_have_gap)) {
        run.violate("log of " + task_name(id) + ": a chunk is missing at byte " + std::to_string(expected));
      }
      expected = chunk.offset() + chunk.data().size();
    }
    return !run.is_full();
  });
  finish();
}

}  // namespace

void check_tasks(check_run& run) {
  run.for_each<v1::TaskStatus>(table::task_status, [&](std::string_view at, const v1::TaskStatus& status) {
    const auto id = read_u64(at, 0);
    run.response.set_tasks(run.response.tasks() + 1);
    const auto spec = read_spec_without_payload(run.tables, id);
    if (!spec) {
      run.violate(task_name(id) + ": has a status, but no spec");
      return;
    }
    check_one({run, id, status, *spec, task_name(id)});
  });
}

void check_task_rows(check_run& run) {
  const auto status_of = [&](std::string_view at) { return read_status(run.tables, read_u64(at, 0)); };
  run.for_each_row(table::task_spec, [&](std::string_view at, std::string_view spec) {
    const std::string name = task_name(read_u64(at, 0));
    run.expect(find_payload(spec) != payload_mark || run.has(table::task_payload, at), name, "has lost its payload");
    run.expect(run.has(table::task_status, at), name, "has a spec, but no status");
  });
  run.for_each_row(table::task_payload, [&](std::string_view at, std::string_view) {
    const auto spec = run.tables.get(table::task_spec, at);
    run.expect(spec && find_payload(*spec) == payload_mark, task_name(read_u64(at, 0)),
               "has a payload that belongs to no spec");
  });
  run.for_each<v1::TaskResult>(table::task_result, [&](std::string_view at, const v1::TaskResult&) {
    const auto status = status_of(at);
    run.expect(status && status->has_result(), task_name(read_u64(at, 0)),
               "has a result, but its status says it has none");
  });
  check_tickets(run);
  check_index_rows(run, table::ready, 8, [&](std::string_view at, const v1::TaskStatus& status) {
    // Where an array stands its own record says.
    if (status.is_array()) return status.state() == v1::TASK_STATE_RUNNING && status.signature_id() == read_u32(at, 0);
    const std::uint64_t listed = id_in_line(run.tables, task_in_line(run.tables, read_u64(at, 8)), status);
    const key expected = key{}.u32(status.signature_id()).inverted_priority(line_priority(status)).u64(listed);
    return status.state() == v1::TASK_STATE_QUEUED && expected.view() == at;
  });
  check_index_rows(run, table::lease, 8, [](std::string_view at, const v1::TaskStatus& status) {
    return is_held_state(status.state()) && status.worker_id() == read_u64(at, 0);
  });
  check_index_rows(run, table::task_by_state, 1, [](std::string_view at, const v1::TaskStatus& status) {
    return static_cast<unsigned char>(at[0]) == status.state() && status.state() != v1::TASK_STATE_QUEUED &&
           !is_held_state(status.state());
  });
  check_index_rows(run, table::plan_line, 4, [](std::string_view, const v1::TaskStatus& status) {
    return status.reason() == v1::REASON_PLAN_LIMITS;
  });
  const std::uint64_t next_event = read_u64(run.tables.get(table::meta, "next_event").value_or(""), 0);
  check_index_rows(run, table::schedule_run, 8, [next_event](std::string_view at, const v1::TaskStatus& status) {
    return status.schedule_id() == read_u64(at, 0) && !is_final_state(status.state()) &&
           status.routed_seq() <= next_event;
  });
  check_index_rows(run, table::replaced, 0, [](std::string_view, const v1::TaskStatus& status) {
    return status.unique_while() != v1::Unique::WHILE_UNSPECIFIED || status.schedule_id() != 0;
  });
  check_logs(run);
}

}  // namespace hive::core::views
