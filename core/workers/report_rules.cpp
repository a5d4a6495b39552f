#include <algorithm>
#include <string>
#include <string_view>

#include "core/admission/key_state.hpp"
#include "core/admission/lingering.hpp"
#include "core/admission/useless_calls.hpp"
#include "core/attempts/exit_rules.hpp"
#include "core/attempts/parking.hpp"
#include "core/attempts/repetition.hpp"
#include "core/attempts/timeouts.hpp"
#include "core/files/cache_twins.hpp"
#include "core/files/cache_warnings.hpp"
#include "core/files/file_rules.hpp"
#include "core/files/result_files.hpp"
#include "core/journal/journal.hpp"
#include "core/journal/published_state.hpp"
#include "core/records/interrupted_holder.hpp"
#include "core/records/journal_reader.hpp"
#include "core/records/run_kinds.hpp"
#include "core/state/plan_record.hpp"
#include "core/tasks/stopping.hpp"
#include "core/tasks/task_log.hpp"
#include "core/tasks/task_rows.hpp"
#include "core/validation/file_fields.hpp"
#include "core/validation/text_rules.hpp"
#include "core/workers/worker_rules.hpp"

namespace hive::core {
namespace {

using body_case = v1::TaskReport::BodyCase;

constexpr std::uint32_t progress_ppm_max = 1'000'000;
constexpr std::int64_t hold_by_worker_ms_max = 3'600'000;
constexpr std::uint64_t log_offset_max = std::uint64_t{1} << 62;
constexpr std::int64_t retry_after_ms_max = 30LL * 24 * 3'600'000;
constexpr std::uint32_t unstarted_returns_max = 3;  // in a row, because a timeout can be shorter than any delivery
constexpr std::size_t error_type_bytes_max = 256;
constexpr std::size_t traceback_bytes_max = 8 << 10;

std::optional<error> check_result(const std::string& result, const std::string& content_type, const core_limits& limits,
                                  const std::string& path) {
  if (result.size() > limits.payload_bytes_max) {
    return error{errc::invalid_argument, "is longer than " + std::to_string(limits.payload_bytes_max) + " bytes",
                 path + "result"};
  }
  if (content_type.empty()) return std::nullopt;
  const auto checked = check_name(content_type, limits.name_bytes_max, path + "content_type");
  return checked ? std::nullopt : std::optional(checked.failure());
}

std::optional<error> check_report(const v1::TaskReport& report, const core_limits& limits) {
  switch (report.body_case()) {
    case body_case::BODY_NOT_SET:
      return error{errc::invalid_argument, "the report is empty", "body"};
    case body_case::kProgress:
      if (report.progress().ppm() <= progress_ppm_max) return std::nullopt;
      return error{errc::invalid_argument, "is more than 1000000", "progress.ppm"};
    case body_case::kLog:
      if (report.log().data().empty()) return error{errc::invalid_argument, "must not be empty", "log.data"};
      if (report.log().offset() > log_offset_max) {
        return error{errc::invalid_argument, "is more than " + std::to_string(log_offset_max), "log.offset"};
      }
      if (report.log().data().size() <= limits.log_chunk_bytes_max) return std::nullopt;
      return error{errc::invalid_argument, "is longer than " + std::to_string(limits.log_chunk_bytes_max) + " bytes",
                   "log.data"};
    case body_case::kCompleted:
      return check_result(report.completed().result(), report.completed().content_type(), limits, "completed.");
    case body_case::kFailed:
      return check_result(report.failed().result(), report.failed().content_type(), limits, "failed.");
    default:
      return std::nullopt;
  }
}

/// The worker says again what has been taken in: its first answer was lost on the way.
bool is_repeated(const v1::TaskReport& report, const v1::TaskStatus& status) {
  switch (report.body_case()) {
    case body_case::kStarted:
      return status.state() == v1::TASK_STATE_RUNNING;
    case body_case::kCompleted:
      return status.state() == v1::TASK_STATE_COMPLETED;
    case body_case::kFailed:
    case body_case::kParked:
      return status.state() == v1::TASK_STATE_FAILED || status.state() == v1::TASK_STATE_CANCELED;
    case body_case::kCanceled:
      return status.state() == v1::TASK_STATE_CANCELED;
    default:
      return false;
  }
}

void add_progress(context& on, task_id id, v1::TaskStatus& status, const v1::TaskReport::Progress& progress) {
  status.set_progress_ppm(progress.ppm());
  const auto text = cut_text(progress.message(), on.state.limits.progress_message_bytes_max);
  status.set_progress_message(text.data(), text.size());
  emit_task(on, event_name::task_progressed, id, status, {.message = user_text(status.progress_message())});
}

/// What of these log lines has not been reported before. What lies between the last ones and these was lost on the way.
std::string_view take_new(v1::TaskStatus& status, const v1::TaskReport::LogLines& log) {
  std::string_view data = log.data();
  if (!log.has_offset()) {
    status.set_attempt_log_bytes(status.attempt_log_bytes() + data.size());
    return data;
  }
  const std::uint64_t known = status.attempt_log_bytes();
  if (known > log.offset()) data.remove_prefix(std::min<std::uint64_t>(known - log.offset(), data.size()));
  status.set_attempt_log_bytes(std::max(known, log.offset() + log.data().size()));
  return data;
}

/// The sender of such a signal got no warning if the task's type had no live worker then.
void log_unread_signals(context& on, task_id id, v1::TaskStatus& status) {
  if (status.journal().untaken_signals() == 0 || has_begun_run(status)) return;
  if (const std::string why = describe_unread_signal(on, type_of(on, status)); !why.empty())
    add_log_note(on, id, status, why);
}

/// What it called has told it to come back later: that is for all that ask for the same.
void hold_limits_of(context& on, const v1::TaskStatus& status, const v1::TaskReport::Failed& failed) {
  const v1::Signature asked = on.state.signatures.at(status.signature_id()).record;
  for (const auto& limit : asked.limits())
    hold_key(on, key_row(limit.name(), limit.key()), due_after(on.now, failed.hold_limits_ms()), failed.message());
}

/// The end of a traceback names the innermost call, so that is the part to keep.
std::string_view cut_traceback(std::string_view text) {
  if (text.size() <= traceback_bytes_max) return text;
  text.remove_prefix(text.size() - traceback_bytes_max);
  const auto continues_character = [](char byte) { return (static_cast<unsigned char>(byte) & 0xC0U) == 0x80U; };
  while (!text.empty() && continues_character(text.front())) text.remove_prefix(1);
  return text;
}

void end_failed(context& on, task_id id, v1::TaskStatus& status, const v1::TaskReport::Failed& failed) {
  put_result(on, id, status, failed.result(), failed.content_type());
  put_result_files(on, id, status, failed.files());
  status.set_workers_lost(0);
  if (failed.hold_limits_ms() > 0) hold_limits_of(on, status, failed);
  if (failed.has_error()) *status.mutable_error() = kept_error(failed.error(), status.attempt());
  if (is_timed_out(status)) return end_timed_out(on, id, status, /*is_grace_over=*/false);
  if (end_by_exit_rule(on, id, status, failed.result())) return;
  if (failed.is_time_over() && status.has_timeouts()) {
    const run_limit limit = run_limit_of(status, require_spec_without_payload(on, id));
    if (limit.is_total) return end_out_of_time(on, id, status, /*is_revoked=*/false);
    if (limit.due_unix_ms != run_limit{}.due_unix_ms) return fail_out_of_time(on, id, status, /*is_revoked=*/false);
  }
  // Another attempt might not meet the same error, and would then take the undone steps for done.
  const bool follows_undo = failed.has_error() && status.journal().undo_entries() != 0;
  // An entity's undos belong to messages that it has finished.
  if (follows_undo && status.journal().failed_number() == 0 && !has_entity_state(on.tables, id))
    status.mutable_journal()->set_has_raised_after_undo(true);
  const bool is_retryable = !follows_undo && may_retry(on, id, status, failed.is_retryable());
  // A crashed process leaves neither an exception nor an exit code.
  const bool is_error = (failed.has_error() || !failed.result().empty()) && !failed.is_time_over();
  fail_attempt(on, id, status,
               {v1::REASON_HANDLER_ERROR, user_text(failed.message()), is_retryable, /*is_revoked=*/false, is_error},
               failed.retry_after_ms());
}

/// A signal is rejected only when it has failed the task for good: the next attempt may have code that accepts it.
void reject_fatal_signal(context& on, task_id id, const v1::JournalNote& note) {
  auto status = load_status(on, id);
  if (status && status->state() == v1::TASK_STATE_FAILED && reject_signal(on, id, *status, note))
    store_status(on, id, *status);
}

void end_parked(context& on, task_id id, v1::TaskStatus& status, const v1::TaskReport& report) {
  if (report.parked().has_error()) *status.mutable_error() = kept_error(report.parked().error(), status.attempt());
  if (!park_task(on, id, status, report)) end_failed(on, id, status, failure_of(report.parked()));
}

/// The end of an attempt of a function that was asked to stop. False if the report counts as it would otherwise.
bool end_undoing(context& on, task_id id, v1::TaskStatus& status, const v1::TaskReport& report) {
  if (!is_undoing(status) || is_stopping(status)) return false;
  // Its worker has enforced a timeout, which must not cost the function its chance to undo.
  if (report.failed().is_time_over() && status.journal().stop().reason() == v1::REASON_TOTAL_TIMEOUT &&
      status.journal().stop().first_number() == 0) {
    requeue_task(on, id, status, v1::REASON_RESUMED);
    return true;
  }
  // As for any task, a result still counts after a cancel. It does not after a timeout, as one round of several, or
  // once a structured function has met the cancel.
  const bool is_void =
      report.has_completed() &&
      (status.journal().stop().state() == v1::TASK_STATE_FAILED || is_cancel_final(status) ||
       (status.has_rules() && require_plan_step(on, plan_id{status.plan_id()}, status.step_index()).has_repeat()));
  if (!is_void && !report.has_canceled()) return false;
  finish_task(on, id, status, ending_of_undo(status));
  return true;
}

void end_lease(context& on, task_id id, v1::TaskStatus& status, const v1::TaskReport& report) {
  if (report.has_usage()) {
    status.mutable_usage()->set_peak_memory_bytes(report.usage().peak_memory_bytes());
    status.mutable_usage()->set_cpu_ms(report.usage().cpu_ms());
  }
  if (end_undoing(on, id, status, report)) return;
  if (report.has_failed()) {
    end_failed(on, id, status, report.failed());
    if (report.journal().has_rejected_signal()) reject_fatal_signal(on, id, report.journal());
    return;
  }
  if (report.has_parked()) return end_parked(on, id, status, report);
  const bool is_untouched = report.returned().is_untouched() && status.state() == v1::TASK_STATE_LEASED;
  if (is_untouched && status.timeout_reason() == v1::REASON_RUN_TIMEOUT && status.returns() < unstarted_returns_max)
    return return_task(on, id, status, user_text(report.returned().why()), /*is_pausing=*/true);
  // A result that comes after the timeout does not count: the handler may have cut its work short.
  if (is_timed_out(status)) return end_timed_out(on, id, status, /*is_grace_over=*/false);
  if (report.has_completed() && !is_cancel_final(status)) {
    const auto& completed = report.completed();
    put_result(on, id, status, completed.result(), completed.content_type());
    put_result_files(on, id, status, completed.files());
    if (status.has_cache()) note_reported_source(on, id, status, report);
    note_reported_warnings(on, id, status, completed);
    if (end_by_exit_rule(on, id, status, completed.result()) || end_round(on, id, status)) return;
    finish_task(on, id, status, {v1::TASK_STATE_COMPLETED, v1::REASON_UNSPECIFIED});
    return;
  }
  // Canceled, returned, or a result that a cancel has made void. A worker that stopped a task unasked has given it
  // back.
  if (status.cancel_requested()) {
    const stored_text text = reason_text_of(status);
    finish_task(on, id, status, {v1::TASK_STATE_CANCELED, status.cancel_reason(), text});
    return;
  }
  // Held only in a worker's line: others may have a slot for it now.
  if (is_untouched) {
    if (!status.journal().is_waking()) refund_rate(on, status);  // a waking has not paid
    requeue_task(on, id, status, v1::REASON_LEASE_RETURNED, user_text(report.returned().why()));
    return;
  }
  return_task(on, id, status, user_text(report.returned().why()), /*is_pausing=*/true,
              !report.returned().is_workers_cause());
}

}  // namespace

error stale_report(const v1::TaskReport& report, worker_id worker, const v1::TaskStatus& status) {
  std::string holder = "attempt " + std::to_string(status.attempt());
  if (status.worker_id() != 0) holder += " on " + to_string(worker_id{status.worker_id()});
  return {errc::failed_precondition,
          "the task is " + to_string(status.state()) + " (" + holder + "), not held by attempt " +
              std::to_string(report.attempt()) + " on " + to_string(worker),
          "attempt"};
}

v1::TaskError kept_error(const v1::TaskError& reported, std::uint32_t attempt_number) {
  v1::TaskError kept;
  kept.set_type(std::string{cut_text(reported.type(), error_type_bytes_max)});
  kept.set_traceback(std::string{cut_traceback(reported.traceback())});
  kept.set_attempt(attempt_number);
  return kept;
}

v1::Outcome apply_report(context& on, worker_id worker, const v1::TaskReport& report) {
  const task_id id{report.task_id()};
  if (const auto failure = check_report(report, on.state.limits)) return refuse(*failure);
  const std::int64_t hold_ms = report.failed().hold_limits_ms();
  if (hold_ms < 0 || hold_ms > hold_by_worker_ms_max)
    return refuse(errc::invalid_argument, "must be 0 to " + std::to_string(hold_by_worker_ms_max),
                  "failed.hold_limits_ms");
  const std::int64_t retry_after_ms = report.failed().retry_after_ms();
  if (retry_after_ms < 0 || retry_after_ms > retry_after_ms_max)
    return refuse(out_of_range("failed.retry_after_ms", retry_after_ms, 0, retry_after_ms_max));
  if (report.source_hash().size() > source_hash_bytes_max)
    return refuse(invalid("source_hash", "is longer than " + std::to_string(source_hash_bytes_max) + " bytes"));
  if (!worker.is_set()) return refuse(errc::invalid_argument, "is missing", "reporting_worker_id");
  auto found = load_visible_status(on, id);
  const bool is_holder = found && found->worker_id() == worker.value && found->attempt() == report.attempt();
  const bool is_last = report.has_completed() || report.has_failed() || report.has_canceled() ||
                       report.has_returned() || report.has_parked();
  // A client has ended the attempt already, so the report only says that the worker has stopped it.
  if (is_last && !(is_holder && is_held(found->state())) && end_lingering(on, worker, id, report.attempt()))
    return accept(id, found.value_or(v1::TaskStatus{}));
  if (!found) return refuse(no_such_task(id));
  v1::TaskStatus& status = *found;
  if (is_holder && is_repeated(report, status)) {
    v1::Outcome outcome = accept(id, status);
    outcome.set_is_replay(true);
    return outcome;
  }
  if (!is_holder || !is_held(status.state())) return refuse(stale_report(report, worker, status));
  if (const auto failure = check_reported_files(on, report)) return refuse(*failure);
  if (const auto failure = report.has_journal() ? check_published(on, id, status, report.journal()) : std::nullopt)
    return refuse(*failure);

  const bool is_ending = report.has_canceled() || report.has_returned();
  // Whatever a handler says of its work, it has started it.
  if (status.state() == v1::TASK_STATE_LEASED && !is_ending) start_task(on, id, status);
  if (report.has_journal()) note_report(on, id, status, report);
  switch (report.body_case()) {
    case body_case::kStarted:
      break;
    case body_case::kProgress:
      add_progress(on, id, status, report.progress());
      break;
    case body_case::kLog:
      add_log(on, id, status, report.log().stream(), take_new(status, report.log()));
      break;
    default:
      log_unread_signals(on, id, status);
      end_lease(on, id, status, report);
      return accept(id, status);
  }
  store_status(on, id, status);
  return accept(id, status);
}

}  // namespace hive::core
