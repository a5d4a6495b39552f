// The side of remote_worker that puts values in place of a payload's markers. A resolved payload is made when a worker
// asks for tasks, and lasts until it is handed over, so the tasks that a session holds keep their stored size.
#include <exception>
#include <utility>

#include "client/calls/request_caller.hpp"
#include "client/markers/marker_resolver.hpp"
#include "http_api/workers/remote_worker.hpp"

namespace hive::gateway {
namespace {

/// Resolves one assignment on the pool's threads, and fetches the inputs that did not come with it.
class resolution_job : public std::enable_shared_from_this<resolution_job> {
 public:
  /// The code is `unavailable` if another attempt may succeed.
  using callback = std::function<void(result<std::shared_ptr<v1::TaskAssignment>>)>;

  /// The job ends without an answer once `owner` is gone.
  resolution_job(const v1::TaskAssignment& assignment, std::weak_ptr<remote_worker> owner, std::weak_ptr<channel> node,
                 v1::Caller caller, json_pool_ptr pool, callback done)
      : assignment_(std::make_shared<v1::TaskAssignment>(assignment)),
        owner_(std::move(owner)),
        node_(std::move(node)),
        caller_(std::move(caller)),
        pool_(std::move(pool)),
        done_(std::move(done)) {}

  void start() {
    run([this] { return resolver_.start(); });
  }

 private:
  void run(std::function<marker_resolver::progress()> step) {
    pool_->run_detached([self = shared_from_this(), step = std::move(step)] {
      try {
        self->follow(step());
      } catch (const std::exception& failure) {
        self->fail_for_now(failure.what());
      }
    });
  }

  void follow(const marker_resolver::progress& next) {
    if (!next) return done_(next.failure());
    if (!*next) return done_(std::move(assignment_));
    const auto node = node_.lock();
    if (!node || owner_.expired()) return;
    v1::GetStepInputsRequest request = **next;
    set_request_caller(request, caller_);
    node->start(std::move(request), repeat::always,
                [self = shared_from_this()](result<v1::GetStepInputsResponse> page) {
                  if (!page) return self->fail_for_now(page.failure().message);
                  self->run([raw = self.get(), page = std::move(*page)] { return raw->resolver_.take_page(page); });
                });
  }

  void fail_for_now(const std::string& cause) const {
    done_(error{errc::unavailable, "the results of earlier steps cannot be read: " + cause, {}});
  }

  std::shared_ptr<v1::TaskAssignment> assignment_;
  marker_resolver resolver_{*assignment_};
  const std::weak_ptr<remote_worker> owner_;
  const std::weak_ptr<channel> node_;
  const v1::Caller caller_;
  const json_pool_ptr pool_;
  const callback done_;
};

bool must_resolve(const v1::TaskAssignment& stored, bool keeps_markers) {
  // A worker that replaces markers itself cannot tell them from what a template has inserted.
  return stored.has_marker_lookalikes() || (!keeps_markers && !stored.marker_offsets().empty());
}

/// Null unless this takes no time and succeeds.
std::shared_ptr<v1::TaskAssignment> resolve_at_once(const v1::TaskAssignment& stored) {
  if (stored.ByteSizeLong() > json_pool::small_bytes_max) return nullptr;
  auto copy = std::make_shared<v1::TaskAssignment>(stored);
  marker_resolver resolver{*copy, json_pool::small_bytes_max};
  const auto next = resolver.start();
  return next && !*next ? copy : nullptr;
}

}  // namespace

const v1::TaskAssignment* remote_worker::prepare(const key& id, const v1::TaskAssignment& stored, work& taken) {
  if (!must_resolve(stored, markers_.is_kept)) return &stored;
  auto resolved = resolved_ && resolving_ == id ? std::move(resolved_) : resolve_at_once(stored);
  if (!resolved) {
    unresolved_.push_back(id);
    return nullptr;
  }
  taken.resolved_bytes += resolved->ByteSizeLong();
  return taken.resolved.emplace_back(std::move(resolved)).get();
}

bool remote_worker::awaits_delivery(const key& id) const {
  const auto found = held_.find(id);
  return found != held_.end() && !found->second.is_delivered;
}

void remote_worker::resolve_next() {
  if (is_resolving_ || (resolved_ && awaits_delivery(*resolving_))) return;
  resolved_.reset();
  for (resolving_.reset(); !unresolved_.empty() && !resolving_; unresolved_.pop_front()) {
    if (!awaits_delivery(unresolved_.front())) continue;
    resolving_ = unresolved_.front();
    is_resolving_ = true;
    auto done = [weak = weak_from_this(), shared = node_->connection().shared_ptr()](auto outcome) {
      shared->post([weak, outcome = std::move(outcome)] {
        if (const auto self = weak.lock(); self && self->on_over_) self->on_resolved(outcome);
      });
    };
    const v1::TaskAssignment& stored = held_.at(*resolving_).assignment;
    std::make_shared<resolution_job>(stored, weak_from_this(), node_, registration_.caller(), markers_.pool,
                                     std::move(done))
        ->start();
  }
}

void remote_worker::on_resolved(const result<std::shared_ptr<v1::TaskAssignment>>& outcome) {
  const key id = resolving_.value();
  is_resolving_ = false;
  if (!awaits_delivery(id)) return resolve_next();
  if (outcome) {
    resolved_ = *outcome;
    fresh_.push_front(id);
    return serve_claim();
  }
  // If this report is lost, the heartbeats no longer list the task, so the node queues it again.
  held_.erase(id);
  v1::ReportTasksRequest request;
  v1::TaskReport& ended = *request.add_reports();
  ended.set_task_id(id.first);
  ended.set_attempt(id.second);
  if (outcome.failure().code == errc::unavailable) {
    ended.mutable_returned()->set_why(outcome.failure().message);
  } else {
    ended.mutable_failed()->set_message(outcome.failure().message);
  }
  report(std::move(request), 0, [](const auto&, const auto&) {});
  resolve_next();
}

}  // namespace hive::gateway
