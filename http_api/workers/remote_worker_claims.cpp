// The side of remote_worker that faces the HTTP worker: claims, heartbeats and cancels.
#include <algorithm>
#include <set>

#include "http_api/workers/remote_worker.hpp"

namespace hive::gateway {
namespace {

void add_untouched(v1::ReportTasksRequest& request, const std::pair<std::uint64_t, std::uint32_t>& id,
                   const char* why) {
  v1::TaskReport& returned = *request.add_reports();
  returned.set_task_id(id.first);
  returned.set_attempt(id.second);
  returned.mutable_returned()->set_why(why);
  returned.mutable_returned()->set_is_untouched(true);
}

constexpr const char* never_received = "the worker did not receive it in time";

}  // namespace

using std::chrono::milliseconds;
using std::chrono::steady_clock;

v1::TaskAttempt remote_worker::describe(const key& id) {
  v1::TaskAttempt made;
  made.set_task_id(id.first);
  made.set_attempt(id.second);
  return made;
}

void remote_worker::set_draining(bool is_draining) {
  is_drain_news_ = is_drain_news_ || is_draining != is_draining_;
  is_draining_ = is_draining;
}

/// A task that the worker never got must not start, so its end is reported here. A durable function is delivered with
/// its cancel instead, because it may have steps to undo.
void remote_worker::cancel(const key& id, bool is_ended) {
  const auto found = held_.find(id);
  if (found == held_.end()) return;
  found->second.is_canceled = true;
  found->second.is_ended = found->second.is_ended || is_ended;
  if (found->second.is_delivered || found->second.assignment.has_journal()) {
    canceled_.insert(id);
    return;
  }
  held_.erase(found);
  v1::ReportTasksRequest request;
  add_untouched(request, id, never_received);
  report(std::move(request), 0, [](const auto&, const auto&) {});
}

/// The worker never got a task that it does not list, or has stopped it. The node knows which, because only the latter
/// has started.
void remote_worker::compare(const held_list& held) {
  std::set<key> named;
  for (const auto& one : held) named.emplace(one.task_id(), one.attempt());
  v1::ReportTasksRequest unread;
  for (auto at = held_.begin(); at != held_.end();) {
    held_task& task = at->second;
    const bool is_named = named.contains(at->first) || !task.delivery.expired();
    const bool is_missing = std::exchange(task.is_delivered, is_named) && !is_named;
    if (is_missing) fresh_.push_back(at->first);
    if (is_missing && task.is_canceled && task.assignment.has_spec()) add_untouched(unread, at->first, never_received);
    at = is_missing && (task.is_canceled || !task.assignment.has_spec()) ? held_.erase(at) : std::next(at);
  }
  if (unread.reports_size() != 0) report(std::move(unread), 0, [](const auto&, const auto&) {});
}

work remote_worker::take_tasks(std::size_t tasks_max) {
  work taken;
  const auto has_room = [&] { return taken.tasks.size() < tasks_max && taken.resolved_bytes < resolved_bytes_max; };
  for (; !fresh_.empty() && has_room(); fresh_.pop_front()) {
    const auto found = held_.find(fresh_.front());
    if (found == held_.end() || found->second.is_delivered) continue;
    const v1::TaskAssignment* prepared = prepare(found->first, found->second.assignment, taken);
    if (prepared == nullptr) continue;
    found->second.is_delivered = found->second.was_sent = true;
    taken.tasks.push_back(prepared);
    if (!taken.hold) taken.hold = take_hold();
    found->second.delivery = taken.hold;
  }
  std::erase_if(deliveries_, [](const auto& delivery) { return delivery.expired(); });
  if (taken.hold) deliveries_.emplace_back(taken.hold);
  resolve_next();
  return taken;
}

work remote_worker::take_work(std::size_t tasks_max) {
  work taken = take_tasks(tasks_max);
  taken.is_draining = is_draining_;
  const auto now = steady_clock::now();
  std::erase_if(canceled_, [this](const key& id) { return !held_.contains(id) || !held_.at(id).is_canceled; });
  for (const key& id : canceled_) {
    held_task& task = held_.at(id);
    if (!task.is_delivered || now - task.told_at < tell_again_after) continue;
    task.told_at = now;
    taken.canceled.push_back(describe(id));
  }
  return taken;
}

std::uint64_t remote_worker::claim(const std::optional<held_list>& held, std::size_t tasks_max, milliseconds wait,
                                   work_callback done) {
  if (claim_) claim_->done({});
  forget_claim(claims_);
  // Before the comparison, because a response can be finished on another thread at any moment.
  const bool is_delivering = std::ranges::any_of(deliveries_, [](const auto& delivery) { return !delivery.expired(); });
  if (held) compare(*held);
  ++claims_;
  claim_ = waiting_claim{std::move(done), tasks_max, steady_time::max(), 0};
  serve_claim();
  const bool may_lose_news = is_delivering || !canceled_.empty();
  answer_claim_within(may_lose_news ? std::min(wait, tell_again_after) : wait);
  return claims_;
}

void remote_worker::answer_claim_within(milliseconds wait) {
  const auto due = steady_clock::now() + wait;
  if (!claim_ || claim_->due <= due) return;
  node_->timers().cancel(claim_->timer);
  claim_->due = due;
  claim_->timer = node_->timers().at(due, posting([this, number = claims_] { serve_claim(number == claims_); }));
}

void remote_worker::forget_claim(std::uint64_t number) {
  if (!claim_ || number != claims_) return;
  node_->timers().cancel(claim_->timer);
  claim_.reset();
  silence_->note_heard();  // until now the connection was there
}

void remote_worker::serve_claim(bool is_due) {
  if (!claim_) return;
  const work taken = take_work(claiming_reports_ > 0 && !is_due ? 0 : claim_->tasks_max);
  if (!std::exchange(is_drain_news_, false) && !is_due && taken.tasks.empty() && taken.canceled.empty()) return;
  claim_->done(taken);
  forget_claim(claims_);
}

work remote_worker::beat(const std::optional<held_list>& held) {
  silence_->note_heard();
  if (held) compare(*held);
  return take_work(0);
}

void remote_worker::set_health(const std::optional<hung_list>& hung, bool is_blocked) {
  const auto is_same = [](const v1::HungHandler& a, const v1::HungHandler& b) {
    return a.SerializeAsString() == b.SerializeAsString();
  };
  if (is_blocked == is_blocked_ && (!hung || std::ranges::equal(*hung, hung_, is_same))) return;
  if (hung) hung_ = *hung;
  is_blocked_ = is_blocked;
  if (stage_ == stage::registered) send_heartbeat();
  return_unsent();
}

std::vector<v1::TaskAttempt> remote_worker::list_ended() const {
  std::vector<v1::TaskAttempt> ended;
  for (const key& id : canceled_) {
    const auto found = held_.find(id);
    if (found != held_.end() && found->second.is_delivered && found->second.is_ended) ended.push_back(describe(id));
  }
  return ended;
}

/// If the report is lost, the next heartbeats lack the tasks, so the node takes them back.
void remote_worker::return_unsent() {
  if (!is_blocked_ || stage_ != stage::registered) return;
  v1::ReportTasksRequest request;
  std::erase_if(held_, [&request](const auto& one) {
    if (one.second.is_delivered || one.second.was_sent) return false;
    add_untouched(request, one.first, "the worker is blocked");
    return true;
  });
  if (request.reports_size() != 0) report(std::move(request), 0, [](const auto&, const auto&) {});
}

}  // namespace hive::gateway
