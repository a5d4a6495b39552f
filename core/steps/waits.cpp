#include "core/steps/waits.hpp"

#include <algorithm>
#include <string>
#include <utility>

#include "base/time_text.hpp"
#include "core/expr/json.hpp"
#include "core/plan_validation/cron_waits.hpp"
#include "core/scope/nested_approvals.hpp"
#include "core/state/plan_record.hpp"
#include "core/steps/signal_waits.hpp"
#include "core/steps/step_values.hpp"
#include "core/tasks/signal_waiters.hpp"
#include "core/tasks/task_rows.hpp"
#include "core/validation/approvers.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

v1::PlanStep step_of(const context& on, const v1::TaskStatus& status) {
  return require_plan_step(on, plan_id{status.plan_id()}, status.step_index());
}

void store_step(context& on, const v1::TaskStatus& status, const v1::PlanStep& step) {
  replace_message(on, table::plan_step, step_key(plan_id{status.plan_id()}, status.step_index()), step);
}

error answered_already(const std::string& how) {
  return {errc::failed_precondition, "the approval was already answered: " + how, {}};
}

result<v1::StepAnswer> read_answer(const context& on, const v1::UpdateTaskStatus& update) {
  const std::string& as = update.answered_as();
  if (auto checked = check_text(as, answered_as_bytes_max, "answered_as"); !checked) return checked.failure();
  expr::budget cost;
  expr::value data;
  if (!update.result().empty()) {
    auto parsed = expr::read_json(update.result(), cost);
    if (!parsed) return error{errc::invalid_argument, "is not JSON: " + parsed.failure().message, "result"};
    data = *std::move(parsed);
  }
  const bool is_approved = update.state() == v1::TASK_STATE_COMPLETED;
  expr::map fields{
      {"approved", is_approved}, {"at", format_time(on.now)}, {"by", std::string{on.by}}, {"data", std::move(data)}};
  std::string text = is_approved ? "approved" : "rejected";
  if (!on.by.empty()) text += " by " + std::string{on.by};
  if (!as.empty()) {
    fields["answered_as"] = as;
    text += " as " + as;
  }
  const stored_text said = hive_text(text).followed_by(": ", user_text(update.message()));
  v1::StepAnswer answer;
  answer.set_is_approved(is_approved);
  answer.set_result(expr::write_json(expr::value{std::move(fields)}, expr::whole_double::with_point));
  set_text(answer, said.cut(on.state.limits.reason_text_bytes_max));
  return answer;
}

bool is_answered_early(const v1::PlanStep& step) { return step.has_early_answer() && !keeps_nested_approvals(step); }

/// Stores the answer that a rerun keeps for a step of a sub-plan as its early answer. False if there is none.
bool store_kept_answer(context& on, task_id id, const v1::TaskStatus& status) {
  auto kept = views::is_item(status) ? std::nullopt : find_kept_answer(on, id, status);
  if (!kept) return false;
  v1::PlanStep step = step_of(on, status);
  *step.mutable_early_answer() = *std::move(kept);
  store_step(on, status, step);
  return true;
}

std::int64_t end_of_wait(const v1::PlanStep& step, std::int64_t now_unix_ms) {
  const v1::StepWait& wait = step.wait();
  if (!wait.until_cron().empty()) return end_of_cron_wait(step, now_unix_ms);
  return wait.until_unix_ms() != 0 ? wait.until_unix_ms() : due_after(now_unix_ms, wait.duration_ms());
}

}  // namespace

ending ending_at_limit(v1::OnLimit what, v1::Reason reason, const stored_text& text) {
  switch (what) {
    case v1::ON_LIMIT_SKIP:
      return {v1::TASK_STATE_SKIPPED, reason, text};
    case v1::ON_LIMIT_COMPLETE:
      return {v1::TASK_STATE_COMPLETED, reason, text};
    default:
      return {v1::TASK_STATE_FAILED, reason, text};
  }
}

std::optional<v1::StepAnswer> find_kept_answer(const context& on, task_id id, const v1::TaskStatus& status) {
  return find_nested_answer(on.tables, id, status);
}

void end_with_answer(context& on, task_id id, v1::TaskStatus& status, const v1::StepAnswer& answer) {
  put_result(on, id, status, answer.result(), "application/json");
  finish_task(on, id, status,
              answer.is_approved() ? ending{v1::TASK_STATE_COMPLETED, v1::REASON_UPDATED_BY_CLIENT, text_of(answer)}
                                   : ending{v1::TASK_STATE_FAILED, v1::REASON_REJECTED, text_of(answer)});
}

void begin_wait(context& on, task_id id, v1::TaskStatus& status, const v1::PlanStep& step) {
  const v1::StepWait& wait = step.wait();
  if (wait.is_approval()) {
    status.set_reason(v1::REASON_WAITS_FOR_APPROVAL);
    if (wait.timeout_ms() > 0) status.set_due_unix_ms(due_after(on.now, wait.timeout_ms()));
    if (is_answered_early(step) || store_kept_answer(on, id, status)) {
      status.set_due_unix_ms(on.now);
    } else {
      emit_task(on, event_name::task_blocked, id, status, {.due_unix_ms = status.due_unix_ms()});
    }
  } else if (!wait.signal().empty()) {
    status.set_reason(v1::REASON_WAITS_FOR_SIGNAL);
    if (wait.timeout_ms() > 0) status.set_due_unix_ms(due_after(on.now, wait.timeout_ms()));
    enter_signal_wait(on, id, status, wait.signal());
    emit_task(on, event_name::task_blocked, id, status, {.due_unix_ms = status.due_unix_ms()});
  } else {
    transition(on, id, status, v1::TASK_STATE_SCHEDULED, v1::REASON_WAITS_FOR_TIME);
    status.set_due_unix_ms(end_of_wait(step, on.now));
  }
  if (status.due_unix_ms() != 0) arm_timer(on, status.due_unix_ms(), timer_kind::ready, id.value);
  store_status(on, id, status);
}

bool end_wait(context& on, task_id id, v1::TaskStatus& status) {
  const bool is_for_time = status.reason() == v1::REASON_WAITS_FOR_TIME;
  const bool is_for_signal = status.reason() == v1::REASON_WAITS_FOR_SIGNAL;
  if (!is_for_time && !is_for_signal && status.reason() != v1::REASON_WAITS_FOR_APPROVAL) return false;
  if (status.due_unix_ms() == 0 || status.due_unix_ms() > on.now) return true;
  if (is_for_time) {
    finish_task(on, id, status, {v1::TASK_STATE_COMPLETED, v1::REASON_UNSPECIFIED});
  } else if (const v1::PlanStep step = step_of(on, status); is_for_signal) {
    if (end_with_signal(on, id, status, step.wait().signal())) return true;
    finish_task(on, id, status,
                ending_at_limit(step.wait().on_timeout(), v1::REASON_NO_SIGNAL,
                                hive_text("the signal did not arrive in time")));
  } else if (is_answered_early(step)) {
    forget_early_answer(on, status, step);
    end_with_answer(on, id, status, step.early_answer());
  } else {
    finish_task(
        on, id, status,
        ending_at_limit(step.wait().on_timeout(), v1::REASON_NOT_APPROVED, hive_text("the approval timed out")));
  }
  return true;
}

bool is_answer(const context& on, const v1::UpdateTaskStatus& update, const v1::TaskStatus& status) {
  if (update.state() != v1::TASK_STATE_COMPLETED && update.state() != v1::TASK_STATE_FAILED) return false;
  if (status.reason() == v1::REASON_WAITS_FOR_APPROVAL) return true;
  return status.has_rules() && status.state() == v1::TASK_STATE_BLOCKED &&
         step_of(on, status).wait().allows_early_answer();
}

std::optional<error> check_unanswered(const v1::TaskStatus& status) {
  const bool is_answered = status.has_rules() && status.attempt() == 0 && is_final(status.state()) &&
                           (status.reason() == v1::REASON_REJECTED || status.reason() == v1::REASON_UPDATED_BY_CLIENT);
  if (!is_answered) return std::nullopt;
  return answered_already(status.reason_text());
}

v1::Outcome apply_answer(context& on, task_id id, v1::TaskStatus& status, const v1::UpdateTaskStatus& update) {
  v1::PlanStep step = step_of(on, status);
  if (is_answered_early(step)) return refuse(answered_already(step.early_answer().text()));
  if (const auto refused = check_approver(step.wait().approvers(), on.by, *on.caller)) return refuse(*refused);
  const auto answer = read_answer(on, update);
  if (!answer) return refuse(answer.failure());
  if (status.reason() == v1::REASON_WAITS_FOR_APPROVAL) {
    end_with_answer(on, id, status, *answer);
    return accept(id, status);
  }
  *step.mutable_early_answer() = *answer;
  store_step(on, status, step);
  set_reason_text(status, text_of(*answer));
  store_status(on, id, status);
  emit_task(on, event_name::task_answered, id, status, {.message = text_of(*answer)});
  return accept(id, status);
}

void forget_early_answer(context& on, const v1::TaskStatus& status, v1::PlanStep step) {
  step.clear_early_answer();
  store_step(on, status, step);
}

}  // namespace hive::core
