#include "client/calls/waiter.hpp"

#include <algorithm>
#include <array>
#include <atomic>
#include <limits>
#include <optional>
#include <utility>
#include <vector>

#include "client/calls/call_batchers.hpp"
#include "client/calls/request_caller.hpp"
#include "client/calls/subscriber.hpp"

namespace hive {
namespace {

using std::chrono::steady_clock;

/// More waits than this look at their task now and then only: a subscription each would burden the node.
constexpr int subscriptions_max = 256;
constexpr milliseconds look_interval_min{20};
constexpr milliseconds look_interval_max{500};
constexpr milliseconds look_interval_subscribed{1'000};
/// The first look may outlast a shorter timeout. Otherwise a short wait would miss what has already ended.
constexpr milliseconds first_look_time{1'000};

constexpr std::array final_events{"task.completed", "task.failed", "task.canceled", "task.skipped"};

std::atomic<int> subscriptions{0};

template <class Value>
class waiter : public std::enable_shared_from_this<waiter<Value>> {
 public:
  using callback = std::function<void(result<Value>)>;
  /// Reads the thing and answers it through the callback.
  using reader = std::function<void(channel&, callback)>;
  using judge = std::function<bool(const Value&)>;

  waiter(const std::shared_ptr<channel>& owner, v1::EventFilter filter, reader read, judge is_over, callback done,
         v1::Caller caller = {})
      : owner_(owner),
        caller_(std::move(caller)),
        filter_(std::move(filter)),
        read_(std::move(read)),
        is_over_(std::move(is_over)),
        done_(std::move(done)) {}

  ~waiter() {
    if (is_subscribed_) --subscriptions;
  }

  wait_canceler start(milliseconds timeout) {
    deadline_ = steady_clock::now() + timeout;
    is_short_ = timeout < first_look_time;
    {
      const std::lock_guard lock(mutex_);
      // Keeps the waiter alive.
      timer_ = owner_.lock()->timers().after(std::max(timeout, first_look_time),
                                             [self = this->shared_from_this()] { self->time_out(); });
    }
    look(true);
    return [weak = this->weak_from_this()] {
      if (const auto self = weak.lock()) self->take_callback();
    };
  }

 private:
  void look(bool is_first) {
    auto owner = owner_.lock();
    if (!owner) return finish(error{errc::unavailable, "the client was closed", {}});
    {
      std::lock_guard lock(mutex_);
      if (!done_) return;
      if (is_looking_) {
        must_look_again_ = true;
        return;
      }
      is_looking_ = true;
    }
    read_(*owner,
          [self = this->shared_from_this(), is_first](result<Value> got) { self->on_read(std::move(got), is_first); });
  }

  void on_read(result<Value> got, bool is_first) {
    if (!got || is_over_(*got)) return finish(std::move(got));
    if (const auto owner = is_first && is_short_ ? owner_.lock() : nullptr) {
      if (steady_clock::now() >= deadline_) return time_out();
      owner->timers().at(deadline_, [weak = this->weak_from_this()] {
        if (const auto self = weak.lock()) self->time_out();
      });
    }
    bool must_look_again = false;
    {
      std::lock_guard lock(mutex_);
      is_looking_ = false;
      must_look_again = std::exchange(must_look_again_, false);
    }
    if (is_first && try_subscribe()) return;
    if (must_look_again) return look(false);
    look_after_pause();
  }

  /// A look follows when the subscription is confirmed, because the end may have come before that.
  bool try_subscribe() {
    auto owner = owner_.lock();
    if (!owner) return false;
    if (++subscriptions > subscriptions_max) {
      --subscriptions;
      return false;
    }
    is_subscribed_ = true;
    auto weak = this->weak_from_this();
    subscribe_options options;
    options.filter = filter_;
    auto made = std::make_shared<subscriber>(
        owner, std::move(options),
        [weak](const v1::Event&) {
          if (auto self = weak.lock()) self->look(false);
        },
        caller_);
    {
      std::lock_guard lock(mutex_);
      events_ = made;
    }
    made->start([weak](const result<void>&) {
      if (auto self = weak.lock()) self->look(false);
    });
    return true;
  }

  void look_after_pause() {
    auto owner = owner_.lock();
    if (!owner) return finish(error{errc::unavailable, "the client was closed", {}});
    milliseconds pause = look_interval_subscribed;
    {
      std::lock_guard lock(mutex_);
      if (is_pausing_) return;
      is_pausing_ = true;
      if (!is_subscribed_) pause = std::exchange(interval_, std::min(interval_ * 2, look_interval_max));
    }
    owner->timers().after(pause, [weak = this->weak_from_this()] {
      auto self = weak.lock();
      if (!self) return;
      {
        std::lock_guard lock(self->mutex_);
        self->is_pausing_ = false;
      }
      self->look(false);
    });
  }

  void time_out() { finish(error{errc::deadline_exceeded, "timed out: the task or plan has not finished yet", {}}); }

  void finish(result<Value> outcome) {
    if (const callback done = take_callback()) done(std::move(outcome));
  }

  /// Ends the wait. Returns an empty callback if it had ended before.
  callback take_callback() {
    callback done;
    std::shared_ptr<subscriber> events;
    {
      std::lock_guard lock(mutex_);
      done.swap(done_);
      events.swap(events_);
    }
    if (events) events->stop();
    if (const auto owner = done ? owner_.lock() : nullptr) owner->timers().cancel(timer_);
    return done;
  }

  std::weak_ptr<channel> owner_;
  const v1::Caller caller_;
  v1::EventFilter filter_;
  reader read_;
  judge is_over_;
  std::mutex mutex_;
  callback done_;
  std::shared_ptr<subscriber> events_;
  steady_time deadline_;
  timer_queue::timer_id timer_ = 0;
  milliseconds interval_ = look_interval_min;
  bool is_short_ = false;
  bool is_looking_ = false;
  bool must_look_again_ = false;
  bool is_pausing_ = false;
  std::atomic<bool> is_subscribed_{false};
};

constexpr int ended_max = 100;

v1::EventFilter ends_of(task_id id) {
  v1::EventFilter filter = task_ends();
  filter.add_task_ids(id.value);
  return filter;
}

/// What of it needs no more waiting: tasks that are final, and those that cannot be read.
v1::GetTasksResponse ended_of(const v1::GetTasksRequest& asked, const v1::GetTasksResponse& all) {
  v1::GetTasksResponse ended;
  for (int i = 0; i < all.items_size() && ended.items_size() < ended_max; ++i) {
    const auto& item = all.items(i);
    if (is_ok(item.status()) && !is_final(item.task().status().state())) continue;
    *ended.add_items() = item;
    ended.mutable_items(ended.items_size() - 1)->mutable_task()->set_id(asked.task_ids(i));
  }
  return ended;
}

/// Payloads and results make messages too large for so many at once: they are read task by task.
void read_whole(const std::shared_ptr<channel>& owner, const v1::GetTasksRequest& asked, v1::GetTasksResponse ended,
                std::function<void(result<v1::GetTasksResponse>)> done) {
  const bool wants_more = asked.with_payload() || asked.with_result() || asked.with_item_states();
  if (!wants_more || ended.items_size() == 0) return done(std::move(ended));
  struct gathering {
    std::mutex mutex;
    v1::GetTasksResponse ended;
    int left = 0;
    std::function<void(result<v1::GetTasksResponse>)> done;
  };
  const auto all = std::make_shared<gathering>();
  all->ended = std::move(ended);
  all->left = all->ended.items_size();
  all->done = std::move(done);
  std::vector<batcher<get_policy>::entry> entries;
  for (int i = 0; i < all->ended.items_size(); ++i) {
    entries.push_back({{all->ended.items(i).task().id(), asked.with_payload(), asked.with_result(),
                        asked.with_item_states(), asked.caller()},
                       [all, i](result<v1::GetTaskItem> item) {
                         {
                           const std::lock_guard lock(all->mutex);
                           if (item) *all->ended.mutable_items(i)->mutable_task() = std::move(*item->mutable_task());
                           if (--all->left > 0) return;
                         }
                         all->done(std::move(all->ended));
                       },
                       owner->total_deadline()});
  }
  owner->batched().get->add(std::move(entries));
}

}  // namespace

v1::EventFilter task_ends() {
  v1::EventFilter filter;
  for (const char* name : final_events) filter.add_names(name);
  return filter;
}

wait_canceler wait_for_any_task(const std::shared_ptr<channel>& owner, v1::GetTasksRequest asked, milliseconds timeout,
                                std::function<void(result<v1::GetTasksResponse>)> done) {
  v1::EventFilter filter = task_ends();
  *filter.mutable_task_ids() = asked.task_ids();
  v1::GetTasksRequest states;
  *states.mutable_task_ids() = asked.task_ids();
  set_request_caller(states, asked.caller());
  auto read = [states](channel& through, std::function<void(result<v1::GetTasksResponse>)> answer) {
    through.start(states, repeat::always, std::move(answer));
  };
  auto finish = [owner, asked = std::move(asked), done = std::move(done)](result<v1::GetTasksResponse> all) {
    if (!all && all.failure().code != errc::deadline_exceeded) return done(all.failure());
    read_whole(owner, asked, all ? ended_of(asked, *all) : v1::GetTasksResponse{}, done);
  };
  return std::make_shared<waiter<v1::GetTasksResponse>>(
             owner, std::move(filter), std::move(read),
             [states](const v1::GetTasksResponse& all) { return ended_of(states, all).items_size() > 0; },
             std::move(finish), states.caller())
      ->start(timeout);
}

void wait_for_task(const std::shared_ptr<channel>& owner, task_id id, milliseconds timeout,
                   std::function<void(result<v1::Task>)> done) {
  auto read = [id](channel& through, std::function<void(result<v1::Task>)> answer) {
    through.batched().get->add({id.value, true, true}, [answer = std::move(answer)](result<v1::GetTaskItem> reply) {
      if (reply)
        answer(std::move(*reply->mutable_task()));
      else
        answer(reply.failure());
    });
  };
  std::make_shared<waiter<v1::Task>>(
      owner, ends_of(id), std::move(read), [](const v1::Task& task) { return is_final(task.status().state()); },
      std::move(done))
      ->start(timeout);
}

wait_canceler wait_for_task_end(const std::shared_ptr<channel>& owner, task_id id, milliseconds timeout,
                                std::function<void()> done, const v1::Caller& caller) {
  // A read behind the end of the log tells whether the task has ended, and the node reads no payload for it.
  v1::GetTaskLogsRequest request;
  request.set_task_id(id.value);
  request.set_offset(std::numeric_limits<std::uint64_t>::max());
  set_request_caller(request, caller);
  auto read = [request](channel& through, std::function<void(result<v1::GetTaskLogsResponse>)> answer) {
    through.start(request, repeat::always, std::move(answer));
  };
  return std::make_shared<waiter<v1::GetTaskLogsResponse>>(
             owner, ends_of(id), std::move(read), [](const v1::GetTaskLogsResponse& log) { return log.is_final(); },
             [done = std::move(done)](const auto&) { done(); }, caller)
      ->start(timeout);
}

wait_canceler wait_for_plan(const std::shared_ptr<channel>& owner, plan_id id, milliseconds timeout,
                            std::function<void(result<v1::Plan>)> done, const v1::Caller& caller) {
  v1::EventFilter filter;
  filter.add_plan_ids(id.value);
  for (const char* name : {"plan.completed", "plan.failed", "plan.canceled"}) filter.add_names(name);
  auto read = [id, caller](channel& through, std::function<void(result<v1::Plan>)> answer) {
    v1::GetPlanStatusRequest request;
    request.set_plan_id(id.value);
    set_request_caller(request, caller);
    through.start(std::move(request), repeat::always,
                  [answer = std::move(answer)](result<v1::GetPlanStatusResponse> reply) {
                    if (reply)
                      answer(std::move(*reply->mutable_plan()));
                    else
                      answer(reply.failure());
                  });
  };
  return std::make_shared<waiter<v1::Plan>>(
             owner, std::move(filter), std::move(read),
             [](const v1::Plan& plan) { return is_final(plan.status().state()); }, std::move(done), caller)
      ->start(timeout);
}

}  // namespace hive
