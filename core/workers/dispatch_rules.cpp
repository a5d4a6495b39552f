#include <algorithm>
#include <utility>

#include "base/cache_variables.hpp"
#include "base/markers.hpp"
#include "base/worker_features.hpp"
#include "core/admission/holds.hpp"
#include "core/admission/offer_order.hpp"
#include "core/admission/resource_offer.hpp"
#include "core/admission/worker_room.hpp"
#include "core/arrays/arrays.hpp"
#include "core/families/start_gate.hpp"
#include "core/files/cache_twins.hpp"
#include "core/files/cache_warnings.hpp"
#include "core/journal/journal.hpp"
#include "core/plans/cache_waiters.hpp"
#include "core/plans/plan_rules.hpp"
#include "core/runs/run_options.hpp"
#include "core/scope/carried_paths.hpp"
#include "core/scope/earlier_items.hpp"
#include "core/scope/fingerprints.hpp"
#include "core/state/assignment_size.hpp"
#include "core/state/plan_record.hpp"
#include "core/state/row_budget.hpp"
#include "core/state/task_at_work.hpp"
#include "core/tasks/backoff.hpp"
#include "core/tasks/stopping.hpp"
#include "core/tasks/task_hooks.hpp"
#include "core/workers/isolation.hpp"
#include "core/workers/worker_rules.hpp"

namespace hive::core {
namespace {

constexpr std::uint64_t expression_work_max = 1'000'000;
constexpr std::uint32_t holds_met_max = 2'000;  // tasks that one offer sends to wait at holds

/// The payload of a step or an item before its templates were filled in.
std::string written_payload(const context& on, const v1::TaskStatus& status, const v1::TaskSpec& spec) {
  if (is_item(status)) return views::read_shared_spec(on.tables, status.array_id()).value_or(spec).payload();
  const v1::PlanStep step = require_plan_step(on, plan_id{status.plan_id()}, status.step_index());
  return step.has_made_from() ? step.made_from().payload() : spec.payload();
}

/// All that does not depend on the lease. `before`: see fill_step_inputs.
v1::TaskAssignment describe(const context& on, task_id id, v1::TaskStatus& status, const v1::TaskAssignment* before) {
  v1::TaskAssignment message;
  *message.mutable_spec() = require_spec(on, id);
  if (is_item(status)) {
    const item_of_array item = read_item(on, id, status);
    name_item(item.array, item.value, item.index, message);
    if (status.plan_id() != 0) fill_step_inputs(on, task_id{item.array.task_id()}, status, message, before);
    narrow_inputs(on.tables, status.array_id(), item.array, message);
  } else if (status.plan_id() != 0) {
    fill_step_inputs(on, id, status, message, before);
  }
  if ((is_item(status) || !message.inputs().empty()) && may_have_markers(message.spec()))
    list_markers(written_payload(on, status, message.spec()), message);
  const bool is_command = message.spec().type() == "process";
  // A guarded command is checked even in a plan without a cache, because it may have overwritten an original.
  const bool is_guarded = std::ranges::count(message.spec().worker_features(), worker_feature::guarded_inputs) != 0 &&
                          message.spec().content_type() != input_list_type;
  if ((status.lineage().has_inputs() && (is_command || status.has_cache())) || (is_command && is_guarded)) {
    const bool gets_item = std::ranges::count(status.cache().withheld_variables(), cache_variable::item) == 0;
    input_list inputs = inputs_of_task(on.tables, message.spec(), gets_item ? message.item() : "");
    if (is_command && status.has_cache() && !add_carried_paths(on.tables, id.value, inputs))
      note_unlisted_inputs(on, id, status);
    message.mutable_spec()->set_checked_inputs(write_input_list(inputs));
  }
  return message;
}

/// The worker that an offer leases to, and the size of what it has got by this offer.
struct receiver {
  const v1::Worker& worker;
  resource_offer& resources;
  std::uint64_t bytes = 0;
  std::uint64_t checked_bytes = 0;  // of the lists of inputs, which `bytes` leaves out
  bool has_passed_item = false;     // an item needed another worker, and may have hidden some that this one can run
  bool is_cut_short = false;        // the specs of its items, or the lists of inputs, have used up their budget

  [[nodiscard]] bool takes_more() const { return !is_cut_short && bytes < offer_bytes_max; }
};

void lease(context& on, task_id id, v1::TaskStatus& status, receiver& to, v1::TaskAssignment&& described) {
  const v1::Worker& worker = to.worker;
  assignment& made = on.out.assignments.emplace_back();
  made.worker = worker_id{worker.id()};
  v1::TaskAssignment& message = made.message;
  message = std::move(described);
  begin_run_attempt(on, id, status, worker.spec(), message);
  if (status.has_journal()) assign_journal(on, id, status, worker, message);
  to.bytes += size_of(made);
  to.checked_bytes += message.spec().checked_inputs().size();
  if (to.checked_bytes >= offer_bytes_max) to.is_cut_short = true;
  message.set_must_confirm_start(status.reason() == v1::REASON_WORKER_LOST || status.workers_lost() > 0);
  if (claims_key_at_lease(status)) claim_cache_key(on, id, status);
  take_lease(on, id, status, made.worker, v1::TASK_STATE_LEASED, v1::REASON_ASSIGNED);
  message.set_task_id(id.value);
  message.set_attempt(status.attempt());
  message.set_session(worker.session());
  message.set_attempts_left(attempts_left_of(status, message.spec().retry(), on.state.limits));
  if (status.has_grant()) *message.mutable_grant() = status.grant();
  if (status.has_timeouts()) {
    arm_run_timeout(on, id, status, message.spec());
    const run_limit limit = run_limit_of(status, message.spec());
    // At least 1: 0 says that there is none.
    if (limit.due_unix_ms != run_limit{}.due_unix_ms) {
      message.set_run_limit_ms(std::max<std::int64_t>(1, limit.due_unix_ms - on.now));
    }
  }
  emit_task(on, event_name::task_leased, id, status, {.wait_ms = on.now - status.queued_unix_ms()});
  if (!status.worker_version().empty())
    on.out.events.back().mutable_task()->set_worker_version(status.worker_version());
}

std::uint32_t lease_items(context& on, task_id id, v1::TaskStatus& array, receiver& to, std::uint32_t count_max) {
  if (!admit_array(on, id, array) || !to.resources.admit(id, array)) return 0;
  item_source items{on, array};
  std::uint32_t count = 0;
  for (; count < count_max && to.takes_more() && on.state.signatures.has_room(array.signature_id()); ++count) {
    // The templates of each item are expressions: one command evaluates only so many.
    if (count > 0 && on.work_done >= expression_work_max) break;
    if (count > 0 && !to.resources.admit_next_item()) break;
    auto item = items.start_next();
    if (!item) break;
    if (item->status.has_run() &&
        !core::fits(worker_signature_of(on.state, item->status.signature_id()).record, to.worker.spec())) {
      emit_task(on, event_name::task_queued, item->id, item->status);
      store_status(on, item->id, item->status);
      to.has_passed_item = true;
      break;
    }
    to.resources.grant(item->status);
    lease(on, item->id, item->status, to, std::move(item->message));
    if (has_item_values(items.step()) && has_copied_enough(on)) to.is_cut_short = true;
  }
  items.store();
  return count;
}

/// An entry has many offers, so the tasks that the start_gate takes out of their queues count against its budget.
void note_held_by_gate(const context& on, std::uint32_t& held_back_left) {
  held_back_left = is_budget_spent(on) ? 0 : held_back_left - 1;
}

}  // namespace

v1::Outcome apply_offer_slots(context& on, const v1::OfferSlots& command) {
  const worker_id id{command.worker_id()};
  const auto found = on.state.workers.find(id.value);
  if (found == on.state.workers.end()) {
    return refuse(errc::failed_precondition, to_string(id) + " is not registered now", "worker_id");
  }
  const v1::Worker& worker = found->second.record;
  if (worker.state() != v1::WORKER_STATE_ACTIVE) {
    return refuse(errc::failed_precondition, to_string(id) + " is draining", "worker_id");
  }
  if (worker.session() != command.session()) {
    return refuse(errc::failed_precondition,
                  to_string(id) + " is in session " + std::to_string(worker.session()) + ", not " +
                      std::to_string(command.session()),
                  "session");
  }
  v1::Outcome outcome;
  outcome.set_id(id.value);
  const std::uint32_t slots = std::min(command.slots(), on.state.limits.slots_max);
  if (slots == 0 || !takes_tasks(on, found->second)) return outcome;
  resource_offer resources{on, found->second, command};
  const auto order = order_offer(on, resources.room());
  offer_order& ready = *order;
  // Steps that their plan holds back are moved away at once, but only so many in one command.
  std::uint32_t held_back_left = on.state.limits.sweep_steps_max;
  std::uint32_t holds_left = holds_met_max;
  const std::size_t made_before = on.out.assignments.size();
  receiver to{worker, resources};
  start_gate gate{on};
  while (outcome.count() < slots && to.takes_more() && held_back_left > 0 && holds_left > 0 &&
         !is_isolated(found->second) && !resources.is_done()) {
    auto task = ready.next();
    if (!task && resources.begin_prefetch()) task = ready.next();
    if (!task) break;
    const working_on next{on, *task};
    auto status = load_status(on, *task);
    if (status && stop_at_holds(on, *task, *status)) {
      --holds_left;
      continue;
    }
    if (status && status->is_array() && status->state() == v1::TASK_STATE_RUNNING) {
      const std::uint32_t portion = gate.admit_items(*task, *status, ready.portion(slots - outcome.count()));
      if (portion == 0) {
        note_held_by_gate(on, held_back_left);
        continue;
      }
      const std::uint32_t count = lease_items(on, *task, *status, to, portion);
      if (count == 0) --held_back_left;
      if (count == 0 || on.work_done >= expression_work_max) {
        ready.leave_out(status->signature_id());
      } else if (count == portion || !resources.admit_next_item()) {
        ready.go_on_with(*task);
      }
      outcome.set_count(outcome.count() + count);
      continue;
    }
    // Holding one step back may have moved others that were read ahead.
    if (!status || status->state() != v1::TASK_STATE_QUEUED) {
      --held_back_left;
      continue;
    }
    const bool is_admitted = resources.admit(*task, *status) && admit_task(on, *task, *status);
    if (is_admitted &&
        (!gate.admits_task(*task, *status) || (status->has_cache() && !admit_twin(on, *task, *status)))) {
      note_held_by_gate(on, held_back_left);
      continue;
    }
    if (!is_admitted || !admit_suspect(on, found->second, *task, *status)) {
      --held_back_left;
      continue;
    }
    resources.grant(*status);
    const bool is_first = on.out.assignments.size() == made_before;
    lease(on, *task, *status, to,
          describe(on, *task, *status, is_first ? nullptr : &on.out.assignments.back().message));
    outcome.set_count(outcome.count() + 1);
  }
  ready.finish();
  outcome.set_is_unfinished(to.has_passed_item || to.is_cut_short || (held_back_left == 0 && resources.has_narrowed()));
  return outcome;
}

}  // namespace hive::core
