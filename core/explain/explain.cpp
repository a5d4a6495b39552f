#include "core/explain/explain.hpp"

#include <algorithm>

#include "base/text.hpp"
#include "base/time_text.hpp"
#include "core/explain/explain_asks.hpp"
#include "core/explain/explain_expressions.hpp"
#include "core/explain/explain_failed_rules.hpp"
#include "core/explain/explain_families.hpp"
#include "core/explain/explain_files.hpp"
#include "core/explain/explain_journal.hpp"
#include "core/explain/explain_resources.hpp"
#include "core/explain/explain_sub_plans.hpp"
#include "core/explain/explain_version.hpp"
#include "core/explain/explain_workflows.hpp"
#include "core/explain/worker_fit.hpp"
#include "core/plan_documents/document_rows.hpp"
#include "core/queries/queries.hpp"
#include "core/records/file_rows.hpp"
#include "core/records/journal_reader.hpp"
#include "core/records/record_reader.hpp"
#include "core/records/signature_table.hpp"
#include "core/records/ticket_rows.hpp"
#include "core/scope/array_rows.hpp"
#include "core/scope/fingerprints.hpp"
#include "core/views/array_views.hpp"
#include "core/views/limit_usage.hpp"

namespace hive::core {

using namespace views;

namespace {

constexpr std::uint64_t tasks_ahead_max = 10'000;
constexpr std::size_t unmet_named_max = 10;

// What one explanation is about.
struct subject {
  const table_reader& tables;
  task_id id;
  const v1::TaskStatus& status;
  std::int64_t now;
  v1::ExplainTaskResponse& answer;
  bool has_scope;

  [[nodiscard]] const std::string& summary_of(const obstacle& one) const {
    return has_scope && !one.scoped_summary.empty() ? one.scoped_summary : one.summary;
  }
  void sum_up(std::string text) const { answer.set_summary(std::move(text)); }
  void add(std::string text) const { *answer.add_details() = std::move(text); }
};

// ": boom", or nothing.
std::string colon_text(const std::string& text) { return text.empty() ? "" : ": " + text; }

std::string worker_name(const table_reader& tables, std::uint64_t id) {
  const auto worker = read_worker(tables, id);
  return worker ? "'" + worker->spec().name() + "'" : to_string(worker_id{id});
}

void explain_scheduled(const subject& on) {
  const auto due = on.status.due_unix_ms();
  const std::string until = format_time(due) + " (" + format_wait(due, on.now) + ")";
  if (on.status.reason() == v1::REASON_RETRY_BACKOFF) {
    on.sum_up("Attempt " + std::to_string(on.status.attempt()) + " failed; the task will be retried at " + until + ".");
    if (!on.status.reason_text().empty()) on.add("The last attempt ended with: " + on.status.reason_text());
    const auto spec = read_spec_without_payload(on.tables, on.id.value);
    const auto attempts = spec && !is_persistent_child(on.status) ? spec->retry().max_attempts() : 0;
    on.add(plural(on.status.failures(), "failure") +
           (attempts == 0 ? std::string{} : " of " + std::to_string(attempts) + " allowed") + " so far.");
  } else if (on.status.reason() == v1::REASON_LEASE_RETURNED) {
    on.sum_up("The worker returned the task; it will be queued again at " + until + ".");
    if (!on.status.reason_text().empty()) on.add("The worker said: " + on.status.reason_text());
    on.add("It has been returned " + plural(on.status.returns(), "time") + " in a row; the delay grows each time.");
  } else if (on.status.reason() == v1::REASON_WAITS_TO_RUN_ALONE && on.status.workers_lost() == 0) {
    on.sum_up("Waiting for a worker without other tasks, because the task has blocked a worker's process.");
  } else if (on.status.reason() == v1::REASON_WAITS_TO_RUN_ALONE) {
    on.sum_up("Waiting for a worker without other tasks, because the task may be what crashes workers.");
    on.add("It lost " + plural(on.status.workers_lost(), "worker") +
           " in a row, and fails as poison if it loses one alone.");
  } else if (on.status.reason() == v1::REASON_REPEATING) {
    on.sum_up("The step repeats: " + plural(on.status.round(), "round") + " finished, and the next one starts at " +
              until + ".");
  } else if (on.status.reason() == v1::REASON_WAITS_FOR_TIME) {
    on.sum_up("The step is a wait: it completes at " + until + ".");
  } else {
    on.sum_up("Scheduled to start at " + until + ".");
  }
  if (due <= on.now) on.add("That time has passed, so the task is about to be queued.");
}

void explain_approval(const subject& on, const std::string& plan_name) {
  on.sum_up("Waiting for approval.");
  on.add("Approve it with hivectl plan approve " + to_string(plan_id{on.status.plan_id()}) + " " + to_string(on.id) +
         ", or add --reject to reject it.");
  const auto due = on.status.due_unix_ms();
  if (due != 0) on.add("The approval times out at " + format_time(due) + " (" + format_wait(due, on.now) + ").");
  on.add("The step uses no worker slot, and the rest of the plan " + plan_name + " continues.");
}

/// It can start when another one has ended, or when limits have room for the whole plan. False: it waits for steps.
bool explain_start(const subject& on) {
  if (on.status.reason() == v1::REASON_RESTARTING) {
    const task_id before{on.status.after_task_id()};
    on.sum_up("Waiting for task " + to_string(before) +
              " to stop. It is being canceled because this task took its unique key.");
    return true;
  }
  if (on.status.reason() == v1::REASON_PREVIOUS_HOLDER) {
    const std::string before = to_string(task_id{on.status.after_task_id()});
    on.sum_up("Waiting for task " + before + " to end, because it had the same unique key before this task.");
    on.add("hivectl task explain " + before + " shows what it is waiting for.");
    return true;
  }
  if (on.status.reason() == v1::REASON_BACKFILL) {
    on.sum_up("Waiting for its turn: backfilled runs start one at a time, between the schedule's other runs.");
    on.add("If the run has a unique key, it also waits until no other task holds that key.");
    return true;
  }
  if (on.status.reason() == v1::REASON_RETRIED_BY_CLIENT) {
    on.sum_up("The item was retried, and starts before the other items of its array.");
    return true;
  }
  if (on.status.reason() != v1::REASON_PLAN_LIMITS) return false;
  const auto signature = read_signature(on.tables, on.status.signature_id());
  const auto full = signature ? limit_usage{on.tables, /*counts_waiting=*/false}.full_limits(*signature, true, on.now)
                              : std::vector<obstacle>{};
  on.sum_up("The plan is waiting for capacity in its limits.");
  for (const obstacle& one : full) {
    on.add(one.summary);
    for (const std::string& detail : one.details) on.add(detail);
    explain_holders_above(on.tables, on.status, one.holders, on.answer);
    on.answer.set_due_unix_ms(std::max(on.answer.due_unix_ms(), one.opens_unix_ms));
  }
  if (!full.empty()) on.sum_up("The plan cannot start yet. " + on.summary_of(full.front()));
  return true;
}

void explain_blocked(const subject& on) {
  if (explain_start(on)) return;
  const auto plan = read_plan(on.tables, on.status.plan_id());
  const std::string plan_name = plan ? "'" + plan->name() + "'" : to_string(plan_id{on.status.plan_id()});
  const auto plan_status = read_plan_status(on.tables, on.status.plan_id());
  if (on.status.reason() == v1::REASON_PLAN_PAUSED) {
    on.sum_up("Ready to run, but its plan " + plan_name + " is paused.");
    on.add("Resume the plan to queue this step.");
    return;
  }
  if (on.status.reason() == v1::REASON_PLAN_PARALLEL) {
    on.sum_up("Ready to run, but its plan " + plan_name + " runs at most " +
              plural(plan ? plan->max_parallel() : 0, "step") + " at a time.");
    return;
  }
  const auto step = read_step(on.tables, on.status.plan_id(), on.status.step_index());
  if (on.status.reason() == v1::REASON_WAITS_FOR_APPROVAL) {
    return explain_approval(on, plan_name);
  }
  std::vector<std::string> named;
  std::uint32_t unmet = 0;
  for (int i = 0; step && plan && i < step->needs_size(); ++i) {
    const auto need_id = plan->first_step_task_id() + step->needs(i);
    const auto need = read_status(on.tables, need_id);
    if (need && is_final_state(need->state())) continue;
    ++unmet;
    if (!need || named.size() == unmet_named_max) continue;
    const auto need_step = read_step(on.tables, on.status.plan_id(), step->needs(i));
    named.push_back("'" + (need_step ? need_step->name() : to_string(task_id{need_id})) + "' (" +
                    name_of(need->state()) + ")");
  }
  const bool waits_for_all = step && step->is_finally() && plan_status && !plan_status->is_finishing();
  if (waits_for_all) {
    on.sum_up("Runs when all other steps of its plan " + plan_name + " have ended, however they end.");
  } else if (unmet == 0 && plan && plan_status && awaits_fingerprints(on.tables, *plan, *plan_status)) {
    on.sum_up("Waiting for the step 'hive.inputs' (" + to_string(task_id{plan->first_step_task_id()}) +
              "), which checks the plan's external inputs on a hive-worker.");
  } else if (unmet == 0) {
    const bool has_begun = !plan_status || plan_status->state() != v1::PLAN_STATE_WAITING;
    on.sum_up(has_begun ? "All its dependencies have ended; the plan is about to process this step."
                        : "Its plan " + plan_name + " has not started: hivectl task explain " +
                              to_string(task_id{on.status.plan_id()}) + " shows what it is waiting for.");
  } else {
    const auto hidden = unmet - named.size();
    if (hidden > 0) named.push_back(std::to_string(hidden) + " more");
    on.sum_up("Waiting for " + plural(unmet, "step") + " of its plan " + plan_name + ": " + join_with_and(named) + ".");
  }
  if (plan_status && plan_status->state() != v1::PLAN_STATE_RUNNING) {
    on.add("Its plan is " + name_of(plan_status->state()) + colon_text(plan_status->reason_text()) + ".");
  }
  if (on.status.is_upstream_failed() && on.status.trigger() == v1::STEP_TRIGGER_UNSPECIFIED) {
    on.add("A dependency did not complete, so this step will be skipped once the others have ended.");
  }
}

std::uint64_t count_ahead(const subject& on) {
  const key own = key{}
                      .u32(on.status.signature_id())
                      .inverted_priority(line_priority(on.status))
                      .u64(id_in_line(on.tables, on.id.value, on.status));
  std::uint64_t ahead = 0;
  on.tables.scan_back(table::ready, own, [&](std::string_view entry, std::string_view) {
    if (read_u32(entry, 0) != on.status.signature_id()) return false;
    return ++ahead < tasks_ahead_max;
  });
  return ahead;
}

// No worker that is present fits.
void explain_no_fit(const subject& on, const worker_fit& fit) {
  std::vector<std::string> absent;
  if (fit.lost > 0) absent.push_back(std::to_string(fit.lost) + " lost");
  if (fit.gone > 0) absent.push_back(std::to_string(fit.gone) + " deregistered");
  if (!absent.empty()) {
    on.sum_up("Every matching worker is offline: " + join_with_and(absent) + ".");
  } else if (fit.present == 0) {
    on.sum_up("No worker is registered.");
  } else if (!fit.missing_everywhere.empty()) {
    on.sum_up("No registered worker has " + join_with_and(fit.missing_everywhere) + ".");
  } else {
    on.sum_up("No registered worker meets all its requirements.");
  }
  if (!fit.closest_name.empty()) {
    on.add("The closest of " + plural(fit.present, "registered worker") + " is '" + fit.closest_name + "'; it lacks " +
           join_with_and(fit.closest_lacks) + ".");
  }
}

// Workers fit, but none of them takes work now.
void explain_no_ready_fit(const subject& on, const worker_fit& fit) {
  std::vector<std::string> counts;
  if (fit.draining > 0) counts.push_back(std::to_string(fit.draining) + " draining");
  if (fit.disconnected > 0) counts.push_back(std::to_string(fit.disconnected) + " not connected");
  if (fit.without_slots > 0) counts.push_back(std::to_string(fit.without_slots) + " without slots");
  if (fit.lost > 0) counts.push_back(std::to_string(fit.lost) + " lost");
  const auto total = fit.draining + fit.disconnected + fit.without_slots + fit.lost;
  on.sum_up(plural(total, "worker") + (total == 1 ? " matches" : " match") +
            ", but none is accepting tasks: " + join_with_and(counts) + ".");
}

using liveness_of = std::function<worker_liveness(worker_id)>;

// Why no worker has taken it yet. True: one could.
bool explain_workers(const subject& on, const liveness_of& liveness) {
  const auto signature = read_signature(on.tables, on.status.signature_id());
  const auto fit = signature ? assess_workers(on.tables, *signature, liveness) : worker_fit{};
  if (fit.ready > 0 && fit.slots_free == 0) {
    on.sum_up("Waiting for a free slot: " + plural(fit.ready, "worker") + (fit.ready == 1 ? " matches, " : " match, ") +
              plural(fit.slots, "slot") + (fit.slots == 1 ? ", busy." : ", all busy."));
  } else if (fit.ready > 0) {
    on.sum_up("About to be assigned: " + plural(fit.ready, "worker") + (fit.ready == 1 ? " matches, " : " match, ") +
              std::to_string(fit.slots_free) + " of " + plural(fit.slots, "slot") + " free.");
  } else if (fit.draining + fit.disconnected + fit.without_slots > 0) {
    explain_no_ready_fit(on, fit);
  } else {
    explain_no_fit(on, fit);
  }
  if (!fit.unavailable_names.empty()) on.add("Matching but unavailable: " + join_with_and(fit.unavailable_names) + ".");
  return explain_resources(on.tables, on.id, on.status, liveness, on.now, on.answer)
      .value_or(fit.ready > 0 && fit.slots_free > 0);
}

/// Limits and queues that let nothing more of its signature start. Tells of all of them at once.
void explain_obstacles(const subject& on, const std::vector<obstacle>& obstacles) {
  for (const auto& one : obstacles) {
    if (&one != &obstacles.front()) on.add(one.summary);
    for (const std::string& detail : one.details) on.add(detail);
    explain_holders_above(on.tables, on.status, one.holders, on.answer);
    on.answer.set_due_unix_ms(std::max(on.answer.due_unix_ms(), one.opens_unix_ms));
  }
}

std::vector<obstacle> find_obstacles(const subject& on, std::uint32_t signature_id) {
  const auto signature = read_signature(on.tables, signature_id);
  const auto spec = read_spec_without_payload(on.tables, on.id.value);
  return signature && spec ? limit_usage{on.tables, /*counts_waiting=*/false}.obstacles(*signature, *spec, on.now)
                           : std::vector<obstacle>{};
}

void explain_queued(const subject& on, const liveness_of& liveness) {
  const auto ahead = count_ahead(on);
  on.answer.set_tasks_ahead(ahead);
  const auto obstacles = find_obstacles(on, on.status.signature_id());
  explain_obstacles(on, obstacles);
  const bool is_worker_free = explain_workers(on, liveness);
  if (!obstacles.empty()) {
    if (!is_worker_free) on.add("Also: " + on.answer.summary());
    on.sum_up(on.summary_of(obstacles.front()));
  }
  if (ahead > 0) {
    on.add((ahead == tasks_ahead_max ? "At least " : "") + plural(ahead, "task") +
           (ahead == 1 ? " with the same requirements is" : " with the same requirements are") +
           " ahead of it (higher priority, or older).");
  }
  if (on.status.plan_id() != 0) {
    const auto plan = read_plan_status(on.tables, on.status.plan_id());
    if (plan && plan->state() != v1::PLAN_STATE_RUNNING) {
      on.add("Its plan is " + name_of(plan->state()) + ", so the step is not assigned to a worker for now.");
    }
  }
  if (on.status.reason() != v1::REASON_WAITS_FOR_WORKER) {
    on.add("It was queued again: " + name_of(on.status.reason()) + colon_text(on.status.reason_text()) + ".");
  }
  on.add("Queued since " + format_time(on.status.queued_unix_ms()) + ".");
}

void explain_array(const subject& on, const v1::ItemCounts& items, const liveness_of& liveness) {
  const std::string counts = std::to_string(items.waiting()) + " of " + plural(items.total(), "item") + " waiting, " +
                             std::to_string(items.under_way()) + " in progress.";
  on.sum_up("The array is running: " + counts);
  const v1::Array row = read_array(on.tables, on.status.array_id());
  if (items.under_way() == 0 && on.tables.get(table::array_item, gather_key(on.status.array_id())))
    on.sum_up("The items have ended, and the array is gathering their outputs.");
  if (items.under_way() == 0 && offered_items(row) != 0) {
    explain_workers(on, liveness);
    on.add(counts);
  }
  if (offered_items(row) != 0) {
    const auto obstacles = find_obstacles(on, row.signature_id());
    explain_obstacles(on, obstacles);
    if (!obstacles.empty()) on.sum_up(on.summary_of(obstacles.front()));
  }
  on.add(std::to_string(items.completed()) + " completed, " + std::to_string(items.failed()) + " failed, " +
         std::to_string(items.canceled()) + " canceled, " + std::to_string(items.skipped()) + " skipped.");
  if (row.are_items_queued() && items.under_way() != 0) {
    const auto first = find_item(on.tables, on.status.array_id(), item_kind::under_way);
    on.add("Each item waits separately; hivectl task explain " +
           to_string(task_id{on.status.array_id() + first.value_or(0)}) + " explains the first unfinished one.");
  }
  if (!on.status.reason_text().empty()) on.add("It was asked to stop: " + on.status.reason_text() + ".");
}

/// A hold of one of a plan's labels keeps all of its steps from starting.
void explain_plan_holds(const subject& on) {
  const auto spec = read_spec_without_payload(on.tables, on.id.value);
  if (!spec) return;
  for (const std::string& name : label_holds_of(on.tables, *spec)) {
    const auto hold = read_record<v1::Hold>(on.tables, table::limit, hold_settings_row(name));
    if (!hold || hold->released_unix_ms() != 0) continue;
    on.sum_up("The plan is held, so no further step starts" + colon_text(hold->reason()) + ".");
    on.add("Release it with hivectl hold release " + name + ".");
  }
}

void explain_held(const subject& on, const liveness_of& liveness) {
  const auto attempt_text = "attempt " + std::to_string(on.status.attempt());
  const bool is_leased = on.status.state() == v1::TASK_STATE_LEASED;
  if (on.status.is_plan_parent()) {
    on.sum_up("Runs as the parent of a plan and ends with it.");
    if (const auto plan = read_plan_status(on.tables, on.id.value)) {
      const auto spec = read_plan(on.tables, on.id.value);
      on.add("The plan is " + name_of(plan->state()) + ": " + std::to_string(plan->steps_final()) + " of " +
             plural(spec ? spec->step_count() : 0, "step") + " have ended.");
    }
    explain_plan_holds(on);
    return;
  }
  if (const auto items = read_item_counts(on.tables, on.status)) return explain_array(on, *items, liveness);
  const std::string holder =
      on.status.worker_id() == 0 ? std::string{"a client"} : "worker " + worker_name(on.tables, on.status.worker_id());
  if (on.status.cancel_requested()) {
    const auto due = on.status.due_unix_ms();
    on.sum_up("Cancellation requested. The task is canceled when " + holder + " confirms, or at the latest at " +
              format_time(due) + " (" + format_wait(due, on.now) + ").");
    if (!on.status.reason_text().empty()) on.add("Reason: " + on.status.reason_text());
    return;
  }
  if (on.status.reason() == v1::REASON_TIMED_OUT) {
    const auto due = on.status.due_unix_ms();
    on.sum_up("Timed out. The attempt fails when " + holder + " has stopped it, or at the latest at " +
              format_time(due) + " (" + format_wait(due, on.now) + ").");
    on.add("Reason: " + on.status.reason_text());
    return;
  }
  if (is_leased) {
    on.sum_up("Assigned to " + holder + " (" + attempt_text + ") since " + format_time(on.status.leased_unix_ms()) +
              "; the worker has not reported a start yet.");
  } else if (on.status.worker_id() == 0) {
    on.sum_up("Run manually by " + holder + " (" + attempt_text + ") since " +
              format_time(on.status.started_unix_ms()) + ".");
  } else {
    on.sum_up("Running on " + holder + " (" + attempt_text + ") since " + format_time(on.status.started_unix_ms()) +
              ".");
  }
  if (on.status.progress_ppm() > 0 || !on.status.progress_message().empty()) {
    constexpr std::uint32_t ppm_a_percent = 10'000;
    on.add("Progress: " + std::to_string(on.status.progress_ppm() / ppm_a_percent) + " %" +
           colon_text(on.status.progress_message()) + ".");
  }
  const auto spec = read_spec_without_payload(on.tables, on.id.value);
  if (spec && spec->timeouts().run_ms() > 0) {
    on.add("The attempt times out " + std::to_string(spec->timeouts().run_ms()) + " ms after it was assigned.");
  }
}

void explain_final(const subject& on) {
  const std::string when = format_time(on.status.finished_unix_ms());
  const std::string why = " (" + name_of(on.status.reason()) + ")" + colon_text(on.status.reason_text()) + ".";
  switch (on.status.state()) {
    case v1::TASK_STATE_COMPLETED:
      on.sum_up("Completed at " + when + " on attempt " + std::to_string(on.status.attempt()) + ".");
      return;
    case v1::TASK_STATE_FAILED:
      on.sum_up("Failed at " + when + why);
      on.add(plural(on.status.attempt(), "attempt") + " made, " + plural(on.status.failures(), "failure") + ".");
      break;
    case v1::TASK_STATE_CANCELED:
      on.sum_up("Canceled at " + when + why);
      break;
    default:
      on.sum_up("Skipped at " + when + why);
      break;
  }
  const bool is_in_doubt =
      offer_resolutions(on.tables, on.id, on.status, on.answer) || may_repeat_effect(on.tables, on.id, on.status);
  const std::string caution = "Check whether the failed work had its effect. If it had none,";
  const std::string advice = advise_on_retry(on.tables, on.id, on.status, is_in_doubt);
  if (!advice.empty()) on.add(advice);
  if (is_item(on.status)) {
    on.add("This is an array item: retrying the array runs its failed and canceled items again.");
    if (is_in_doubt) on.add(caution + " retry it.");
  } else if (on.status.plan_id() != 0) {
    on.add((is_in_doubt ? caution : "It is a step:") + " retry its plan to run it again.");
  } else if (advice.empty()) {
    on.add((is_in_doubt ? caution + " retry " : "Retry ") +
           (on.status.is_plan_parent() ? "the plan to continue; completed steps keep their results."
                                       : "it to run it again."));
  }
}

/// Whether the next thing to happen to a plan, step or item is one that the rules postpone while space is short.
bool may_wait_for_space(const subject& on, const v1::PlanStatus& plan) {
  const v1::TaskStatus& status = on.status;
  if (!plan.has_rules()) return status.is_plan_parent() && plan.releases_open() != 0;  // for its result
  if (status.is_plan_parent()) return plan.releases_open() != 0 || plan.sweep() == v1::PlanStatus::SWEEP_START;
  switch (status.reason()) {
    case v1::REASON_DEPENDENCIES:
      return status.unmet_needs() == 0 && plan.state() != v1::PLAN_STATE_WAITING;
    case v1::REASON_REPEATING:
      return status.due_unix_ms() - on.now <= 1'000;
    case v1::REASON_SAME_KEY_RUNNING:
      return read_cache_runner(on.tables, status.cache().key()) == 0;
    case v1::REASON_ITEMS:
      return read_array(on.tables, status.array_id()).is_held_up() ||
             on.tables.get(table::array_item, gather_key(status.array_id()));
    case v1::REASON_SUB_PLAN: {
      const auto sub_plan = read_plan_status(on.tables, status.sub_plan().plan_id());
      return !sub_plan || status.sub_plan().attempt() != status.attempt() || is_final_state(sub_plan->state());
    }
    default:
      return false;
  }
}

/// The tables do not say whether space is short, so this names the condition.
void explain_space_wait(const subject& on) {
  const std::uint64_t plan_number = on.status.is_plan_parent() ? on.id.value : on.status.plan_id();
  const auto plan = read_plan_status(on.tables, plan_number);
  std::string command;
  if (on.status.journal().has_copy()) {
    command = "hivectl task cancel " + to_string(on.id);
  } else if (plan && may_wait_for_space(on, *plan)) {
    const v1::PlanSpec spec = read_plan(on.tables, plan_number).value_or(v1::PlanSpec{});
    command = "hivectl plan cancel --all " + to_string(plan_id{root_of(plan_number, spec)}) +
              ", which also skips the cleanup steps";
  } else {
    return;
  }
  on.add(
      "If hivectl status says that the storage is full, it waits for disk space. Make room as the status advises, or "
      "end it with " +
      command + ".");
}

}  // namespace

result<v1::ExplainTaskResponse> explain_task(const table_reader& tables, task_id id, std::int64_t now_unix_ms,
                                             const std::function<worker_liveness(worker_id)>& liveness) {
  return explain_task_to({}, tables, id, now_unix_ms, liveness);
}

result<v1::ExplainTaskResponse> explain_task_to(const v1::Caller& caller, const table_reader& tables, task_id id,
                                                std::int64_t now_unix_ms,
                                                const std::function<worker_liveness(worker_id)>& liveness) {
  const auto status = read_status(tables, id.value);
  if (!status || !is_visible_task(tables, id.value, *status)) return no_such_task(id);
  v1::ExplainTaskResponse answer;
  answer.set_state(status->state());
  answer.set_reason(status->reason());
  answer.set_due_unix_ms(status->due_unix_ms());
  const subject on{tables, id, *status, now_unix_ms, answer, caller.has_scope()};
  switch (status->state()) {
    case v1::TASK_STATE_SCHEDULED:
      explain_scheduled(on);
      break;
    case v1::TASK_STATE_BLOCKED:
      if (status->reason() != v1::REASON_SUSPENDED && status->reason() != v1::REASON_COPYING_JOURNAL)
        explain_blocked(on);
      break;
    case v1::TASK_STATE_QUEUED:
      explain_queued(on, liveness);
      break;
    case v1::TASK_STATE_LEASED:
    case v1::TASK_STATE_RUNNING:
      explain_held(on, liveness);
      break;
    default:
      explain_final(on);
      break;
  }
  explain_parking(id, *status, now_unix_ms, answer);
  explain_delayed_message(*status, answer);
  if (status->has_journal() || status->has_parent()) explain_journal(tables, id, *status, now_unix_ms, answer);
  explain_failing_work(id, *status, answer);
  if (!is_final_state(status->state())) offer_resolutions(tables, id, *status, answer);
  explain_kept_units(*status, answer);
  explain_version(tables, id, *status, answer);
  explain_sub_plans(tables, id, *status, now_unix_ms, answer);
  explain_family(tables, id, *status, answer);
  if (status->plan_id() != 0 && (status->has_rules() || is_item(*status)))
    explain_expressions(tables, id, *status, now_unix_ms, answer);
  explain_files(tables, id, *status, on.has_scope, answer);
  if (!is_final_state(status->state())) explain_space_wait(on);
  explain_failed_rules(tables, id, answer);
  // The details of an unfinished task are about workers, limits and other tasks.
  if (on.has_scope && !is_final_state(status->state())) answer.clear_details();
  return answer;
}

}  // namespace hive::core
