#include <spdlog/logger.h>

#include <algorithm>
#include <cmath>
#include <utility>

#include <caf/make_message.hpp>

#include "base/utf8.hpp"
#include "client/durable/replayer.hpp"
#include "client/session/slow_reports.hpp"
#include "client/session/worker_session.hpp"
#include "config/logging.hpp"
#include "wire/messages/report_advice.hpp"

namespace hive {
namespace {

using std::chrono::steady_clock;

/// While its thread goes on with the next task, the end of one waits for those of others, so that they share a message
/// and a disk write: for as long as a task takes, within these.
constexpr std::chrono::microseconds end_delay_min{500};
constexpr std::chrono::microseconds end_delay_max{5'000};
/// Report messages on their way at a time.
constexpr std::size_t report_messages_max = 4;
constexpr milliseconds report_timeout{10'000};
constexpr milliseconds report_pause{50};
constexpr std::size_t report_message_bytes_max = 900UL * 1024;
constexpr std::size_t report_items_max = 1'000;
/// Each journal record can create a child, and the node serves nobody else while it applies a message.
constexpr std::size_t report_records_max = 200;
/// In the moving mean of the times that they take.
constexpr int answers_in_mean = 8;
constexpr std::size_t log_chunk_bytes_max = 64UL * 1024;
constexpr std::size_t report_bytes_max = 4UL * 1024 * 1024;
constexpr milliseconds log_patience{5'000};

bool is_end(const v1::TaskReport& body) {
  return body.has_completed() || body.has_failed() || body.has_canceled() || body.has_returned() ||
         body.has_suspended() || body.has_restarted() || body.has_parked();
}

}  // namespace

v1::TaskReport worker_session::make_report(const running_task& task) {
  v1::TaskReport body;
  body.set_task_id(task.assignment.task_id());
  body.set_attempt(task.assignment.attempt());
  return body;
}

/// What the handler's answer means, with why it was asked to stop in view.
v1::TaskReport worker_session::end_report(const running_task& task, task_outcome outcome) {
  auto body = make_report(task);
  const stop_cause cause = task.cause;
  if (task.usage) *body.mutable_usage() = *task.usage;
  auto& value = outcome.value();
  auto* output = std::get_if<task_output>(&value);
  // `if (task.is_canceled()) return "";` must not complete work that was cut short.
  const bool has_stopped = task.may_know_stop && task.stop.stop_requested();
  if (output != nullptr && !(has_stopped && (output->payload.empty() || output->payload == "null"))) {
    body.mutable_completed()->set_result(std::move(output->payload));
    body.mutable_completed()->set_content_type(as_utf8(std::move(output->content_type)));
    body.mutable_completed()->mutable_files()->Add(output->files.begin(), output->files.end());
    body.mutable_completed()->set_cache_warning(as_utf8(std::move(output->cache_warning)));
    return body;
  }
  auto* returned = std::get_if<task_returned>(&value);
  if (returned != nullptr && cause != stop_cause::time_over) {
    body.mutable_returned()->set_why(as_utf8(std::move(returned->why)));
    body.mutable_returned()->set_is_workers_cause(returned->must_rest);
    return body;
  }
  // The way that a handler breaks off after a cancel does not matter.
  if (cause == stop_cause::asked) {
    body.mutable_canceled();
    return body;
  }
  if (cause == stop_cause::worker_stops) {
    body.mutable_returned()->set_why("the worker was stopped");
    body.mutable_returned()->set_is_workers_cause(true);
    return body;
  }
  auto& failed = *body.mutable_failed();
  failed.set_is_time_over(cause == stop_cause::time_over);
  failed.set_is_retryable(true);
  failed.set_message("the handler reported a cancellation that was not requested");
  if (failed.is_time_over()) failed.set_message("the task was stopped because it timed out");
  if (auto* failure = std::get_if<task_failure>(&value)) {
    failed.set_message(as_utf8(std::move(failure->message)));
    failed.set_is_retryable(failure->is_retryable);
    if (!failure->error_type.empty()) failed.mutable_error()->set_type(as_utf8(std::move(failure->error_type)));
    failed.set_result(std::move(failure->result));
    failed.set_content_type(as_utf8(std::move(failure->content_type)));
    failed.mutable_files()->Add(failure->files.begin(), failure->files.end());
    constexpr std::int64_t hold_ms_max = 3'600'000;
    failed.set_hold_limits_ms(std::clamp<std::int64_t>(failure->hold_limits.count(), 0, hold_ms_max));
    constexpr std::int64_t retry_after_ms_max = 30LL * 24 * 3'600'000;
    failed.set_retry_after_ms(std::clamp<std::int64_t>(failure->retry_after.count(), 0, retry_after_ms_max));
  }
  return body;
}

void worker_session::report_end(const running_task_ptr& task, task_outcome outcome, std::chrono::nanoseconds run_time) {
  auto body = end_report(*task, std::move(outcome));
  if (const durable::replayer* journal = task->journal) journal->amend(body);
  body.set_ran_ms(static_cast<std::uint64_t>(std::chrono::ceil<std::chrono::milliseconds>(run_time).count()));
  {
    lock_type lock(mutex_);
    note_run_time(lock, run_time);
    if (!task->hung_at) waiting_.finish(*task);
    busy_at_ = std::max(busy_at_, task->started_at + run_time);
    if (body.returned().is_workers_cause()) {
      begin_rest(lock, body.returned().why());
    } else if (!is_resting_) {
      rest_ = rest_min;
    }
    if (std::erase(stopping_, task) > 0) {
      // It is not held any more: all that it says is that its slot is free.
      body = make_report(*task);
      body.mutable_canceled();
      stopped_.push_back(task);
      settled_.notify_all();
    }
    if (std::exchange(task->has_resources, false)) {
      used_resources_.release(task->own_grant());
      resources_freed_.notify_all();
    }
    queue_report(lock, std::move(body), task, true);
    // This thread takes the next task at once, or else another one.
    if (waiting_.can_start()) {
      if (task->is_deferred) wake_thread(lock);
      const auto mean = std::chrono::duration_cast<std::chrono::microseconds>(run_time_mean_);
      return flush_after(lock, std::clamp(mean, end_delay_min, end_delay_max));
    }
  }
  settled_.notify_all();
  send_reports();
  check_done();
}

void worker_session::queue_report(lock_type&, v1::TaskReport body, const running_task_ptr& task, bool is_end) {
  task->is_ended = task->is_ended || is_end;
  if (task->is_dropped && !is_end) return;
  const auto started = std::exchange(task->queued_started, nullptr);
  if (started && (body.has_completed() || body.has_failed() || body.has_returned())) {
    // That a task has ended says that it was started: a short task costs the node one report. One that could not be run
    // here has not been started.
    report_bytes_ -= started->body.ByteSizeLong();
    report_bytes_ += body.ByteSizeLong();
    started->body = std::move(body);
    return;
  }
  auto report = std::make_shared<queued_report>(queued_report{std::move(body), task});
  report_bytes_ += report->body.ByteSizeLong();
  if (report->body.has_progress()) task->queued_progress = report;
  if (report->body.has_started()) task->queued_started = report;
  reports_.push_back(std::move(report));
}

void worker_session::flush_after(lock_type&, std::chrono::microseconds delay) {
  const auto due = steady_clock::now() + delay;
  if (flush_due_ && *flush_due_ <= due) return;
  flush_due_ = due;
  link_->shared().timers().at(due, [weak = weak_from_this(), due] {
    auto self = weak.lock();
    if (!self) return;
    {
      std::lock_guard lock(self->mutex_);
      if (self->flush_due_ == due) self->flush_due_.reset();
    }
    self->send_reports();
    self->check_done();
  });
}

void worker_session::report_progress(const running_task_ptr& task, double fraction, std::string message) {
  const double bounded = std::isfinite(fraction) ? std::clamp(fraction, 0.0, 1.0) : 0.0;
  lock_type lock(mutex_);
  if (task->is_dropped || task->is_ended) return;
  const bool is_new = task->queued_progress == nullptr;
  v1::TaskReport body = make_report(*task);
  body.mutable_progress()->set_ppm(static_cast<std::uint32_t>(std::lround(bounded * 1'000'000)));
  body.mutable_progress()->set_message(as_utf8(std::move(message)));
  if (is_new) {
    queue_report(lock, std::move(body), task, false);
  } else {
    report_bytes_ -= task->queued_progress->body.ByteSizeLong();
    report_bytes_ += body.ByteSizeLong();
    task->queued_progress->body = std::move(body);
  }
  flush_after(lock, started_delay);
}

void worker_session::report_log(const running_task_ptr& task, v1::TaskLogChunk::Stream stream, std::string_view bytes) {
  while (!bytes.empty()) {
    const auto piece = bytes.substr(0, log_chunk_bytes_max);
    bytes.remove_prefix(piece.size());
    lock_type lock(mutex_);
    const auto has_room = [&] { return report_bytes_ < report_bytes_max; };
    // With the node gone there may never be room: work is not held up for long by what it says.
    settled_.wait_for(lock, log_patience, [&] {
      return has_room() || task->is_dropped || task->stop.stop_requested() || is_stopping_ || task->log_bytes_lost > 0;
    });
    if (task->is_dropped || task->is_ended || is_stopping_) return;
    if (!has_room()) {
      task->log_bytes_lost += piece.size();
      continue;
    }
    std::string data;
    if (const auto lost = std::exchange(task->log_bytes_lost, 0); lost > 0)
      data = "\n[hive: " + std::to_string(lost) +
             " bytes of output were dropped because the node was not accepting them]\n";
    data += piece;
    auto body = make_report(*task);
    body.mutable_log()->set_stream(stream);
    body.mutable_log()->set_offset(task->log_bytes);
    body.mutable_log()->set_has_offset(true);
    task->log_bytes += data.size();
    body.mutable_log()->set_data(std::move(data));
    queue_report(lock, std::move(body), task, false);
    flush_after(lock, started_delay);
  }
}

/// A start that nothing follows yet waits for its task's end, which tells it too.
bool worker_session::may_wait(lock_type& lock, const queued_report& report) {
  const running_task& task = *report.task;
  const auto left = task.started_at + started_delay - steady_clock::now();
  if (task.queued_started.get() != &report || task.assignment.must_confirm_start() || left <= left.zero()) return false;
  flush_after(lock, std::chrono::ceil<std::chrono::microseconds>(left));
  return true;
}

/// A message leaves at once if none is on its way, and beside others only when it frees many slots at a time.
bool worker_session::may_send(lock_type&) const {
  if (reports_.empty() || !link_session_ || report_messages_ >= report_messages_max) return false;
  return report_messages_ == 0 || reports_.size() * 2 >= options_.slots + prefetch_;
}

/// The reports of the next message. Of a task that has reports on their way none are taken.
std::vector<queued_report_ptr> worker_session::take_reports(lock_type& lock, std::size_t items_max) {
  std::vector<queued_report_ptr> taken;
  std::deque<queued_report_ptr> kept;
  std::size_t bytes = 0;
  std::size_t records = 0;
  while (!reports_.empty() && taken.size() < items_max && records < report_records_max) {
    auto& report = reports_.front();
    const bool is_early = may_wait(lock, *report);
    if (is_early || report->task->is_reporting) {
      must_send_again_ = must_send_again_ || !is_early;
      kept.push_back(std::move(report));
      reports_.pop_front();
      continue;
    }
    const std::size_t size = report->body.ByteSizeLong();
    if (!taken.empty() && bytes + size + 8 > report_message_bytes_max) break;
    if (!taken.empty() && (report->slow_tries > 0 || taken.front()->slow_tries > 0)) break;
    bytes += size + 8;
    if (report->body.has_record()) ++records;
    report_bytes_ -= size;
    if (report->task->queued_progress == report) report->task->queued_progress = nullptr;
    if (report->task->queued_started == report) report->task->queued_started = nullptr;
    taken.push_back(std::move(report));
    reports_.pop_front();
  }
  must_send_again_ = must_send_again_ || !reports_.empty();
  reports_.insert(reports_.begin(), kept.begin(), kept.end());
  const steady_time now = steady_clock::now();
  for (const auto& report : taken) {
    report->task->is_reporting = true;
    if (is_end(report->body) && !report->task->end_sent_at) report->task->end_sent_at = now;
  }
  return taken;
}

void worker_session::send_reports() {
  v1::ReportTasksRequest request;
  std::vector<queued_report_ptr> sent;
  link_session_ptr session;
  std::uint64_t under = 0;
  {
    lock_type lock(mutex_);
    const bool can_send = may_send(lock);
    must_send_again_ = !can_send && !reports_.empty();
    if (!can_send) return;
    session = link_session_;
    under = session_;
    request.set_worker_id(worker_id_);
    request.set_session(under);
    const auto limit = session->hello.limits().batch_items_max();
    sent = take_reports(lock, limit > 0 ? std::min<std::size_t>(limit, report_items_max) : report_items_max);
    if (sent.empty()) return;
    for (const auto& report : sent) *request.add_reports() = report->body;
    prefetch_ = prefetch_wish(lock);
    request.set_prefetch(prefetch_);
    ++report_messages_;
  }
  const std::size_t bytes = request.ByteSizeLong();
  const steady_time deadline = steady_clock::now() + report_timeout + link_->begin_message(bytes);
  const auto number = requester_->request(
      session->directory.dispatcher, caf::make_message(std::move(request)), deadline,
      [weak = weak_from_this(), under, sent, sent_at = steady_clock::now(), link_generation = session->generation,
       weak_link = std::weak_ptr{link_}, bytes](result<caf::message> reply) mutable {
        if (const auto used = weak_link.lock()) used->end_message(bytes);
        auto self = weak.lock();
        if (!self) return;
        auto answer = channel::extract<v1::ReportTasksResponse>(std::move(reply));
        if (!answer) self->leave_follower(link_generation, answer.failure());
        self->on_reports_answered(under, sent_at, std::move(sent), std::move(answer));
      });
  if (link_->current() != session) requester_->fail(number, {errc::unavailable, "the connection was lost", {}});
}

void worker_session::on_reports_answered(std::uint64_t session, steady_time sent_at,
                                         std::vector<queued_report_ptr> sent, result<v1::ReportTasksResponse> reply) {
  bool must_pause = false;
  bool must_send = false;
  {
    lock_type lock(mutex_);
    --report_messages_;
    answer_time_mean_ += (steady_clock::now() - sent_at - answer_time_mean_) / answers_in_mean;
    std::deque<queued_report_ptr> again;
    // Too large for a message, say: sent again it would be refused again.
    if (!reply && reply.failure().code == errc::invalid_argument && sent.size() == 1) {
      v1::ReportTasksResponse refused;
      *refused.add_items()->mutable_status() = to_status(reply.failure());
      reply = std::move(refused);
    } else if (!reply && reply.failure().code == errc::unavailable && note_slow_message(lock, sent, sent_at)) {
      v1::ReportTasksResponse refused;
      *refused.add_items() = too_slow_refusal(sent.front()->body);
      reply = std::move(refused);
    }
    const bool is_whole = reply && static_cast<std::size_t>(reply->items_size()) == sent.size();
    for (std::size_t i = 0; i < sent.size(); ++i) {
      sent[i]->task->is_reporting = false;
      if (is_end(sent[i]->body)) std::erase(stopped_, sent[i]->task);
      if (sent[i]->task->is_dropped) continue;
      if (is_whole)
        settle_report(lock, sent[i], *reply->mutable_items(static_cast<int>(i)), again);
      else
        again.push_back(sent[i]);
    }
    must_pause = !again.empty();
    must_send = must_send_again_;
    for (const auto& one : again) report_bytes_ += one->body.ByteSizeLong();
    reports_.insert(reports_.begin(), again.begin(), again.end());
    // The session is over: after the next registration the reports go out under the new one.
    if (!reply && reply.failure().code == errc::failed_precondition && link_session_ && session_ == session)
      session_ended(lock);
  }
  settled_.notify_all();
  if (must_pause) {
    link_->shared().timers().after(report_pause, [weak = weak_from_this()] {
      if (auto self = weak.lock()) self->send_reports();
    });
  } else if (must_send) {
    send_reports();
  }
  check_done();
}

bool worker_session::note_slow_message(lock_type&, const std::vector<queued_report_ptr>& sent, steady_time sent_at) {
  if (heard_at_ > sent_at) return false;  // a later heartbeat has arrived, so this message has, too
  std::size_t bytes = 0;
  for (const auto& report : sent) bytes += report->body.ByteSizeLong();
  const auto elapsed = steady_clock::now() - sent_at;
  if (!is_too_slow_for_link(bytes, elapsed, ++sent.front()->losses)) return false;
  config::logger("worker")->warn(
      "the link to the node is too slow for a report task={} bytes={} seconds={}: it needs at least 10 kB/s",
      to_string(task_id{sent.front()->body.task_id()}), bytes,
      std::chrono::duration_cast<std::chrono::seconds>(elapsed).count());
  for (const auto& report : sent) ++report->slow_tries;
  return sent.size() == 1 && sent.front()->slow_tries >= slow_tries_max;
}

void worker_session::settle_report(lock_type& lock, const queued_report_ptr& report, v1::TaskResultItem& item,
                                   std::deque<queued_report_ptr>& again) {
  const running_task_ptr& task = report->task;
  v1::TaskReport& body = report->body;
  if (needs_advice(item)) add_advice(outline_of(body), item);  // as for a message that was refused whole
  const v1::ReportAdvice& advice = item.advice();
  if (!item.warning().empty() && body.record().key().count() == 1) {
    config::logger("worker")->warn("a call may never start task={} call={}: {}", to_string(task_id{body.task_id()}),
                                   body.record().key().name(), item.warning());
  }
  if (advice.action() == v1::ReportAdvice::ACTION_SEND_AGAIN) return again.push_back(report);
  if (report->answered) return report->answered(item);
  if (is_ok(item.status()) || advice.action() == v1::ReportAdvice::ACTION_DROP) {
    if (body.has_started()) task->is_start_known = true;
    if (is_end(body)) held_.erase({body.task_id(), body.attempt()});
    return;
  }
  if (advice.action() == v1::ReportAdvice::ACTION_SEND_WITHOUT && body.has_failed() &&
      omit_from_failure(*body.mutable_failed(), advice.omit()))
    return again.push_back(report);
  if (advice.action() == v1::ReportAdvice::ACTION_FAIL_ATTEMPT && is_end(body) &&
      !std::exchange(report->is_replacement, true)) {
    if (body.has_journal()) body.mutable_journal()->Clear();  // an empty note still keeps the form of the step keys
    body.mutable_failed()->Clear();
    body.mutable_failed()->set_message(advice.message());
    body.mutable_failed()->set_is_retryable(advice.is_retryable());
    return again.push_back(report);
  }
  drop(lock, task);
}

}  // namespace hive
