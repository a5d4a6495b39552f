#include <algorithm>
#include <exception>
#include <future>
#include <system_error>
#include <utility>

#include <spdlog/logger.h>

#include "client/calls/single_call.hpp"
#include "client/durable/replayer.hpp"
#include "client/markers/marker_resolver.hpp"
#include "client/network/forks.hpp"
#include "client/network/threads.hpp"
#include "client/session/worker_session.hpp"
#include "config/logging.hpp"

namespace hive {
namespace {

using std::chrono::steady_clock;

/// So much work may wait in line for a slot of this worker: what lasts until the node, told of an end, has sent more,
/// which takes some times as long as it needs for an answer.
constexpr milliseconds line_time_min{20};
constexpr milliseconds line_time_max{100};
constexpr int answers_in_line = 4;
/// What has waited so long in line goes back to the queue.
constexpr milliseconds line_patience{200};
/// Tasks in the moving mean of run times.
constexpr std::uint32_t runs_in_mean = 16;
/// After the system refused a thread.
constexpr std::chrono::seconds thread_pause{1};
/// While so many threads start deferred tasks, which takes only a moment, the pool does not grow.
constexpr std::size_t deferred_starters_max = 4;
/// The node ends a task that has run too long; a worker that does not hear it stops the task so much later.
constexpr milliseconds deadline_allowance{1'000};
/// How long a task waits for resources that an abandoned attempt still uses.
constexpr milliseconds resources_patience{5'000};

/// Puts values in place of the payload's markers. Returns the task's outcome if its handler cannot run.
std::optional<task_outcome> resolve_markers(running_task& task, channel& calls) {
  marker_resolver resolver{task.assignment};
  auto next = resolver.start();
  while (next && *next) {
    if (task.stop.stop_requested()) return task_canceled{};
    const auto page = hive::ask(calls, **next).get();
    if (!page) return task_returned{"the results of earlier steps cannot be read: " + page.failure().message};
    next = resolver.take_page(*page);
  }
  if (next) return std::nullopt;
  return task_failure{next.failure().message, /*is_retryable=*/false, {}, {}};
}

}  // namespace

std::optional<steady_time> running_task::deadline() const {
  if (assignment.run_limit_ms() <= 0) return std::nullopt;
  // Bounded, so that the sum is.
  constexpr std::int64_t limit_ms_max = 1'000LL * 365 * 24 * 3600 * 1'000;
  return assigned_at + milliseconds{std::min(assignment.run_limit_ms(), limit_ms_max)};
}

v1::ResourceGrant running_task::own_grant() const {
  v1::ResourceGrant grant = assignment.grant();
  grant.clear_lane();
  return grant;
}

bool running_task::ask(stop_cause why) {
  auto none = stop_cause::none;
  return cause.compare_exchange_strong(none, why);
}

void worker_session::on_assign(v1::AssignTasks& message) {
  bool must_report = false;
  {
    lock_type lock(mutex_);
    for (auto& assignment : *message.mutable_assignments()) {
      if (is_registering_ && assignment.session() > session_) {
        // Its registration is not answered yet; the count is bounded by the slots that were offered.
        if (early_.size() < options_.slots + grants_max()) early_.push_back(std::move(assignment));
        continue;
      }
      // The registration under way does not list it, so the node takes it back. See renew_offer().
      if (app_ && is_registering_) continue;
      accept(lock, std::move(assignment));
    }
    must_report = !reports_.empty();
  }
  if (must_report) send_reports();
}

/// A node that was restored from a backup can lease an attempt with the number of one that this worker has dropped.
/// Reports cannot tell the two apart, so such a task must go back and get the next number.
bool worker_session::repeats_dropped_run(const v1::TaskAssignment& assignment) const {
  const auto is_same = [&](const running_task_ptr& task) {
    return task->assignment.task_id() == assignment.task_id() && task->assignment.attempt() == assignment.attempt();
  };
  return std::ranges::any_of(stopping_, is_same) || std::ranges::any_of(stopped_, is_same);
}

void worker_session::accept(lock_type& lock, v1::TaskAssignment&& assignment) {
  if (assignment.session() != session_) return;  // of an older session: the node has queued it again
  const std::pair key{assignment.task_id(), assignment.attempt()};
  if (held_.contains(key)) return;
  auto task = std::make_shared<running_task>();
  task->assignment = std::move(assignment);
  task->assigned_at = steady_clock::now();
  busy_at_ = task->assigned_at;
  held_.emplace(key, task);
  if (repeats_dropped_run(task->assignment))
    return give_back(lock, {task}, "the worker still had an earlier run with this attempt number");
  if (withdrawn_.contains(task->assignment.spec().type())) return give_back(lock, {task}, type_withdrawn);
  // A worker's role may not read the cluster's status, so only an assignment shows the rules level.
  if (task->assignment.journal_level() < journal_level()) {
    constexpr const char* why = "the worker waits until all nodes run release 1.4.0 or later";
    give_back(lock, {task}, why);
    return begin_rest(lock, why);
  }
  const char* refused = nullptr;
  if (is_drain_requested_) refused = "the worker is draining";
  if (is_resting_) refused = "the worker is backing off after failing to run a task";
  if (!any_handler_ && !handlers_.contains(task->assignment.spec().type()))
    refused = "the worker has no handler for this type";
  if (refused != nullptr) {
    auto body = make_report(*task);
    body.mutable_returned()->set_why(refused);
    body.mutable_returned()->set_is_workers_cause(is_resting_);
    body.mutable_returned()->set_is_untouched(is_retiring_);
    queue_report(lock, std::move(body), task, true);
    return;
  }
  waiting_.add(std::move(task));
  wake_thread(lock);
  watch_line(lock);
}

std::uint32_t worker_session::running_count() const {
  std::lock_guard lock(mutex_);
  return static_cast<std::uint32_t>(std::count_if(
      held_.begin(), held_.end(), [](const auto& one) { return one.second->is_started && !one.second->is_ended; }));
}

std::uint32_t worker_session::count_free_slots(lock_type&) const {
  const auto used = std::ranges::count_if(held_, [](const auto& one) { return one.second->lane() == 0; }) +
                    std::ranges::count_if(stopping_, [](const auto& one) { return one->lane() == 0 && !one->hung_at; });
  return static_cast<std::uint32_t>(std::max<std::int64_t>(0, options_.slots - used));
}

/// How many tasks beyond its slots the worker can take: nothing is known of the first tasks.
std::uint32_t worker_session::prefetch_wish(lock_type&) const {
  if (is_drain_requested_ || is_resting_ || runs_measured_ < runs_in_mean) return 0;
  const auto mean = std::max(run_time_mean_, std::chrono::nanoseconds{1'000});
  const auto line_time =
      std::clamp<std::chrono::nanoseconds>(answer_time_mean_ * answers_in_line, line_time_min, line_time_max);
  const auto tasks =
      std::max<std::int64_t>(options_.slots, static_cast<std::int64_t>(waiting_.lane_count())) * (line_time / mean);
  const std::int64_t room = running_max - std::min<std::int64_t>(running_max, options_.slots + grants_max());
  return static_cast<std::uint32_t>(
      std::min<std::int64_t>({tasks, options_.prefetch_max, grants_max() == 0 ? tasks : room}));
}

void worker_session::note_run_time(lock_type&, std::chrono::nanoseconds run_time) {
  runs_measured_ = std::min(runs_measured_ + 1, runs_in_mean);
  run_time_mean_ += (run_time - run_time_mean_) / runs_measured_;
}

void worker_session::watch_line(lock_type&) {
  if (is_line_watched_ || waiting_.is_empty()) return;
  is_line_watched_ = true;
  link_->shared().timers().after(line_patience, [weak = weak_from_this()] {
    if (auto self = weak.lock()) self->check_line();
  });
}

/// Tasks became longer than the ones before: what waits behind them is given back, and no more is asked for until
/// short ones have been seen again.
void worker_session::check_line() {
  {
    lock_type lock(mutex_);
    is_line_watched_ = false;
    if (is_stopping_) return;
    const auto stuck = waiting_.take_stuck(steady_clock::now() - line_patience);
    watch_line(lock);
    if (starting_deferred_ > 0) wake_thread(lock, /*is_overdue=*/true);  // their handlers may be blocking
    if (stuck.empty()) return;
    run_time_mean_ = std::max(run_time_mean_, std::chrono::nanoseconds{line_patience});
    give_back(lock, stuck, "the task was prefetched, but no slot became free in time");
  }
  send_reports();
}

/// Gets one more thread to look at what waits. One at a time: it wakes the next one as soon as it has taken a task and
/// others are left. Short tasks are thus run by the few threads that are awake already.
void worker_session::wake_thread(lock_type&, bool is_overdue) {
  if (is_waking_ || is_stopping_ || !waiting_.can_start()) return;
  if (idle_threads_ > 0) {
    is_waking_ = true;
    work_.notify_one();
  } else if (threads_.size() < options_.slots + grants_max() && !is_short_of_threads_ &&
             (is_overdue || starting_deferred_ < deferred_starters_max)) {
    try {
      const blocked_signals inherited;
      threads_.emplace_back([this] { run_tasks(); });
      is_waking_ = true;
    } catch (const std::system_error& failure) {
      // The threads that there are go on meanwhile.
      config::logger("worker")->error(
          "the worker gets no more threads name=\"{}\" threads={}: {}; trying again in {} s", options_.name,
          threads_.size(), failure.what(), thread_pause.count());
      is_short_of_threads_ = true;
      link_->shared().timers().after(thread_pause, [weak = weak_from_this()] {
        const auto self = weak.lock();
        if (!self) return;
        lock_type relock(self->mutex_);
        self->is_short_of_threads_ = false;
        self->wake_thread(relock);
      });
    }
  }
}

void worker_session::cancel(const v1::TaskAttempt& which, stop_cause why) {
  running_task_ptr task;
  bool is_waiting = false;
  {
    lock_type lock(mutex_);
    auto found = held_.find({which.task_id(), which.attempt()});
    if (found == held_.end()) return;
    task = found->second;
    if (check_cancel(lock, task, why)) {
      lock.unlock();
      return send_reports();
    }
    is_waiting = waiting_.remove(task);
    if (is_waiting) {
      auto body = make_report(*task);
      body.mutable_canceled();
      queue_report(lock, std::move(body), task, true);
    }
  }
  ask_to_stop(task, why);
  if (is_waiting) send_reports();
}

/// Stop callbacks are the handler's code: under no lock, and on no thread that others wait for.
void worker_session::ask_to_stop(const running_task_ptr& task, stop_cause why) {
  if (!task->ask(why)) return;
  link_->shared().background().after(milliseconds{0}, [weak = weak_from_this(), task] {
    const program_signals for_callbacks;
    task->stop.request_stop();
    const auto self = weak.lock();
    if (!self) return;
    // A handler may wait for room to log, and a task for its resources.
    { const lock_type lock(self->mutex_); }
    self->settled_.notify_all();
    self->resources_freed_.notify_all();
  });
}

void worker_session::drop(lock_type&, const running_task_ptr& task) {
  task->is_dropped = true;
  task->is_lost = task->cause == stop_cause::none;
  task->queued_progress = nullptr;
  task->queued_started = nullptr;
  waiting_.remove(task);
  std::erase_if(reports_, [&](const queued_report_ptr& one) {
    if (one->task != task) return false;
    report_bytes_ -= one->body.ByteSizeLong();
    return true;
  });
  if (task->is_started && !task->is_ended) stopping_.push_back(task);
  ask_to_stop(task);
  held_.erase({task->assignment.task_id(), task->assignment.attempt()});  // last: `task` may be the one in there
  settled_.notify_all();
}

void worker_session::give_back(lock_type& lock, const std::vector<running_task_ptr>& tasks, const char* why) {
  for (const auto& task : tasks) {
    auto body = make_report(*task);
    body.mutable_returned()->set_why(why);
    body.mutable_returned()->set_is_untouched(true);
    queue_report(lock, std::move(body), task, true);
  }
}

void worker_session::run_tasks() {
  std::optional<program_signals> for_handlers;  // kept from task to task, because each change is a system call
  lock_type lock(mutex_);
  is_waking_ = false;
  while (true) {
    ++idle_threads_;
    while (!waiting_.can_start() && !is_stopping_) {
      for_handlers.reset();
      work_.wait(lock);
      is_waking_ = false;
    }
    --idle_threads_;
    if (is_stopping_) return;
    auto task = waiting_.start_next();
    task->started_at = steady_clock::now();
    task->is_started = true;
    task->thread = std::this_thread::get_id();
    const bool is_deferred = app_ && app_->deferred.contains(task->assignment.spec().type());
    task->is_deferred = is_deferred;
    if (is_deferred) ++starting_deferred_;
    // After a silence as long as the grace, the node may have given the task to another worker.
    if (grace_.count() > 0 && task->started_at - heard_at_ >= grace_) task->assignment.set_must_confirm_start(true);
    auto body = make_report(*task);
    body.mutable_started();
    queue_report(lock, std::move(body), task, false);
    if (!task->assignment.must_confirm_start()) flush_after(lock, started_delay);
    wake_thread(lock);
    lock.unlock();
    if (!for_handlers) for_handlers.emplace();
    run_one(task);
    if (const auto self = std::exchange(task->detached_from, nullptr)) return;
    task.reset();
    lock.lock();
    if (is_deferred) --starting_deferred_;
  }
}

/// The node decides when a task has run too long; this is for the case that it cannot be heard.
void worker_session::watch_deadline(const running_task_ptr& task) {
  const auto deadline = task->deadline();
  if (!deadline) return;
  const auto timer = link_->shared().timers().at(*deadline + deadline_allowance, [weak = weak_from_this(), task] {
    if (const auto self = weak.lock()) self->ask_to_stop(task, stop_cause::time_over);
  });
  const std::lock_guard lock(mutex_);
  task->deadline_timer = timer;
}

/// Waits until the node knows that the task was started. False if it is to stop instead.
bool worker_session::confirm_start(const running_task_ptr& task) {
  send_reports();
  lock_type lock(mutex_);
  settled_.wait(lock, [&] { return task->is_start_known || task->cause != stop_cause::none || is_stopping_; });
  return task->cause == stop_cause::none && !is_stopping_;
}

/// The node frees the resources of an attempt that it has given up, although its handler may still run here. This
/// worker may not even have heard of that yet, so every running handler counts. False if such an attempt stays in the
/// way.
bool worker_session::await_resources(const running_task_ptr& task) {
  if (task->assignment.grant().shares().empty()) return true;
  const v1::ResourceGrant grant = task->own_grant();
  const auto take_or_stop = [&] {
    if (task->cause != stop_cause::none) return true;
    used_resources_.take(grant);
    task->has_resources = !used_resources_.find_overbooked();
    if (!task->has_resources) used_resources_.release(grant);
    return task->has_resources;
  };
  lock_type lock(mutex_);
  resources_freed_.wait_for(lock, resources_patience, take_or_stop);
  return task->has_resources;
}

void worker_session::run_one(const running_task_ptr& task) {
  watch_deadline(task);
  const bool is_run = !task->assignment.must_confirm_start() || confirm_start(task);
  const auto started = steady_clock::now();
  task_outcome outcome = task_canceled{};
  if (is_run && await_resources(task)) {
    outcome = call_handler(task);
    end_forked_child();
  } else if (is_run && task->cause == stop_cause::none) {
    outcome = task_returned{"an attempt that did not stop still uses its resources", /*must_rest=*/true};
  }
  if (durable::replayer* journal = task->journal) journal->finish();
  if (leave_handler(*task, outcome)) end_attempt(task, std::move(outcome), started);
}

/// Returns whether the attempt is over. That of a deferred task also needs its reply, unless its handler has failed.
bool worker_session::leave_handler(running_task& task, task_outcome& outcome) {
  const std::lock_guard lock(mutex_);
  task.thread = {};
  if (std::exchange(task.thread_life, nullptr)) return false;  // it has ended without this thread
  if (task.is_deferred && std::holds_alternative<task_output>(outcome.value())) {
    if (!task.early_reply) return false;
    outcome = *std::move(task.early_reply);
  }
  task.has_outcome = true;
  return true;
}

void worker_session::end_attempt(const running_task_ptr& task, task_outcome outcome, steady_time started) {
  const std::chrono::nanoseconds run_time = steady_clock::now() - started;
  if (task->deadline_timer != 0) link_->shared().timers().cancel(task->deadline_timer);
  report_end(task, std::move(outcome), run_time);
}

task_outcome worker_session::call_handler(const running_task_ptr& task) {
  const auto found = handlers_.find(task->assignment.spec().type());
  const task_handler& handler = found == handlers_.end() ? any_handler_ : found->second;
  task_context context(*this, task);
  try {
    if (!task->assignment.marker_offsets().empty() && !options_.keeps_markers) {
      if (auto outcome = resolve_markers(*task, *calls_)) return *std::move(outcome);
    }
    const bool has_journal =
        durable::has_history(task->assignment.journal()) || durable::facts_of(task->assignment).has_final_cancel;
    // A task cannot read the journal, so it would repeat the run's effects.
    if (has_journal && !is_app_workflow(*task))
      open_journal(task).park("the run has a journal, but its function is a task; declare it as a workflow of an app");
    return handler(context);
  } catch (const durable::suspended&) {
    return task_canceled{};  // the replayer decides what is reported
  } catch (const task_error& failure) {
    return task_failure{failure.what(), failure.is_retryable(), {}, {}, {}, failure.retry_after()};
  } catch (const std::exception& failure) {
    return task_failure{failure.what(), true, {}, {}};
  } catch (...) {
    return task_failure{"the handler threw a value that is not a std::exception", true, {}, {}};
  }
}

result<void> worker_session::fetch_inputs(const running_task& task, std::uint32_t first,
                                          const std::function<void(const v1::StepInput&)>& visit) {
  v1::GetStepInputsRequest request;
  request.set_task_id(task.assignment.task_id());
  request.set_attempt(task.assignment.attempt());
  request.set_first(first);
  v1::StepInput begun;  // an array, of which there is more
  do {
    if (task.stop.stop_requested()) return error{errc::unavailable, "the task has been asked to stop", {}};
    const auto page = hive::ask(*calls_, request).get();
    if (!page) return page.failure();
    for (const auto& input : page->inputs()) {
      if (!begun.step_name().empty()) {  // more items of an array
        begun.mutable_result()->mutable_payload()->append(input.result().payload());
      }
      const bool is_last = &input == &page->inputs(page->inputs_size() - 1);
      const v1::StepInput& whole = begun.step_name().empty() ? input : begun;
      if (is_last && page->next_item() != 0) {
        if (begun.step_name().empty()) begun = input;
        break;
      }
      visit(whole);
      begun.Clear();
    }
    request.set_first(page->next());
    request.set_first_item(page->next_item());
  } while (request.first() != 0 || request.first_item() != 0);
  return {};
}

}  // namespace hive
