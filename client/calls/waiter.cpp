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
#include "wire/messages/read_news.hpp"

namespace hive {
namespace {

using std::chrono::steady_clock;

/// The most reads of this process that wait at a node, including those whose callers have left. Further waits poll.
constexpr int waiting_reads_max = 10'000;
/// More waits than this look at their plan now and then only: a subscription each would burden the node.
constexpr int subscriptions_max = 256;
constexpr milliseconds look_interval_min{20};
constexpr milliseconds look_interval_max{500};
constexpr milliseconds look_interval_subscribed{1'000};
/// The first look may outlast a shorter timeout. Otherwise a short wait would miss what has already ended.
constexpr milliseconds first_look_time{1'000};

constexpr std::array final_events{"task.completed", "task.failed", "task.canceled", "task.skipped"};

std::atomic<int> waiting_reads{0};
std::atomic<int> subscriptions{0};

/// Sends a GetTasks that waits at the node, and tries it only once. False: nothing was sent, because there is no
/// connection, or too many reads wait.
bool try_waiting_read(channel& through, v1::GetTasksRequest request, steady_time end,
                      std::function<void(result<v1::GetTasksResponse>)> done) {
  if (!through.connection().current()) return false;
  if (++waiting_reads > waiting_reads_max) {
    --waiting_reads;
    return false;
  }
  const steady_time now = steady_clock::now();
  const auto wait =
      std::clamp(std::chrono::ceil<milliseconds>(end - now), milliseconds{0}, milliseconds{read_wait_ms_max});
  request.set_await_end_ms(wait.count());
  channel::call one;
  one.content = caf::make_message(std::move(request));
  one.may_repeat = repeat::never;
  one.refused_until = now;
  one.request_timeout = wait + milliseconds{through.settings().request_timeout_ms};
  one.deadline = now + one.request_timeout;
  one.is_outside_window = true;
  one.done = [done = std::move(done)](result<caf::message> reply) {
    --waiting_reads;
    done(channel::extract<v1::GetTasksResponse>(std::move(reply)));
  };
  through.start(std::move(one));
  return true;
}

template <class Value>
class waiter : public std::enable_shared_from_this<waiter<Value>> {
 public:
  using callback = std::function<void(result<Value>)>;
  /// Reads the thing and answers it through the callback.
  using reader = std::function<void(channel&, callback)>;
  using judge = std::function<bool(const Value&)>;
  using converter = std::function<result<Value>(v1::GetTasksResponse)>;

  waiter(const std::shared_ptr<channel>& owner, reader read, judge is_over, callback done)
      : owner_(owner), read_(std::move(read)), is_over_(std::move(is_over)), done_(std::move(done)) {}

  ~waiter() {
    if (is_subscribed_) --subscriptions;
  }

  /// Lets the node wait for the tasks of `request`. `convert` gets its answer.
  wait_canceler start_at_node(milliseconds timeout, v1::GetTasksRequest request, converter convert) {
    awaited_ = std::move(request);
    convert_ = std::move(convert);
    return start(timeout);
  }

  /// Looks at once, then at each event of the filter, and now and then in case an event was missed.
  wait_canceler start_with_events(milliseconds timeout, v1::EventFilter filter, v1::Caller caller) {
    filter_ = std::move(filter);
    caller_ = std::move(caller);
    return start(timeout);
  }

 private:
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
    auto on_answer = [self = this->shared_from_this(), is_first](result<v1::GetTasksResponse> ended) {
      self->on_waiting_read(std::move(ended), is_first);
    };
    if (!convert_ || !try_waiting_read(*owner, awaited_, deadline_, std::move(on_answer))) read_now(is_first);
  }

  void read_now(bool is_first) {
    const auto owner = owner_.lock();
    if (!owner) return finish(error{errc::unavailable, "the client was closed", {}});
    read_(*owner,
          [self = this->shared_from_this(), is_first](result<Value> got) { self->on_read(std::move(got), is_first); });
  }

  /// After a failure, an ordinary read follows the leader, and decides whether the wait fails.
  void on_waiting_read(result<v1::GetTasksResponse> ended, bool is_first) {
    if (!ended) return read_now(is_first);
    if (ended->items_size() > 0) return finish(convert_(std::move(*ended)));
    if (steady_clock::now() >= deadline_) return time_out();
    {
      const std::lock_guard lock(mutex_);
      is_looking_ = false;
    }
    look(is_first);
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
    if (is_first && !convert_ && try_subscribe()) return;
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
  v1::Caller caller_;
  v1::EventFilter filter_;
  reader read_;
  judge is_over_;
  v1::GetTasksRequest awaited_;
  converter convert_;  // empty: the node cannot wait for this kind of thing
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

/// What of it needs no more waiting: tasks that are final, and those that cannot be read.
v1::GetTasksResponse ended_of(const v1::GetTasksRequest& asked, const v1::GetTasksResponse& all) {
  v1::GetTasksResponse ended;
  for (int i = 0; i < all.items_size() && ended.items_size() < ended_tasks_max; ++i) {
    const auto& item = all.items(i);
    if (is_ok(item.status()) && !is_final(item.task().status().state())) continue;
    *ended.add_items() = item;
    ended.mutable_items(ended.items_size() - 1)->mutable_task()->set_id(asked.task_ids(i));
  }
  ended.set_partial_items(ended.items_size());
  return ended;
}

/// Completes the partial items. They are read task by task, because together they may be too large for a message.
void read_whole(const std::shared_ptr<channel>& owner, const v1::GetTasksRequest& asked, v1::GetTasksResponse ended,
                std::function<void(result<v1::GetTasksResponse>)> done) {
  const bool wants_more = asked.with_payload() || asked.with_result() || asked.with_item_states();
  if (!wants_more || ended.partial_items() == 0) return done(std::move(ended));
  struct gathering {
    std::mutex mutex;
    v1::GetTasksResponse ended;
    int left = 0;
    std::function<void(result<v1::GetTasksResponse>)> done;
  };
  const auto all = std::make_shared<gathering>();
  all->ended = std::move(ended);
  all->left = all->ended.partial_items();
  all->done = std::move(done);
  std::vector<batcher<get_policy>::entry> entries;
  for (int i = all->ended.items_size() - all->left; i < all->ended.items_size(); ++i) {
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
  v1::GetTasksRequest states;
  *states.mutable_task_ids() = asked.task_ids();
  set_request_caller(states, asked.caller());
  auto read = [states](channel& through, std::function<void(result<v1::GetTasksResponse>)> answer) {
    through.start(states, repeat::always, [states, answer = std::move(answer)](result<v1::GetTasksResponse> all) {
      if (all) *all = ended_of(states, *all);
      answer(std::move(all));
    });
  };
  auto finish = [owner, asked, done = std::move(done)](result<v1::GetTasksResponse> ended) {
    if (!ended && ended.failure().code != errc::deadline_exceeded) return done(ended.failure());
    read_whole(owner, asked, ended ? std::move(*ended) : v1::GetTasksResponse{}, done);
  };
  return std::make_shared<waiter<v1::GetTasksResponse>>(
             owner, std::move(read), [](const v1::GetTasksResponse& ended) { return ended.items_size() > 0; },
             std::move(finish))
      ->start_at_node(timeout, std::move(asked), [](v1::GetTasksResponse ended) { return ended; });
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
  v1::GetTasksRequest whole;
  get_policy::add(whole, {id.value, true, true});
  std::make_shared<waiter<v1::Task>>(
      owner, std::move(read), [](const v1::Task& task) { return is_final(task.status().state()); }, std::move(done))
      ->start_at_node(timeout, std::move(whole), [](v1::GetTasksResponse ended) -> result<v1::Task> {
        if (!is_ok(ended.items(0).status())) return to_error(ended.items(0).status());
        return std::move(*ended.mutable_items(0)->mutable_task());
      });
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
  v1::GetTasksRequest state;
  state.add_task_ids(id.value);
  set_request_caller(state, caller);
  return std::make_shared<waiter<v1::GetTaskLogsResponse>>(
             owner, std::move(read), [](const v1::GetTaskLogsResponse& log) { return log.is_final(); },
             [done = std::move(done)](const auto&) { done(); })
      ->start_at_node(timeout, std::move(state), [](const auto&) { return v1::GetTaskLogsResponse{}; });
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
             owner, std::move(read), [](const v1::Plan& plan) { return is_final(plan.status().state()); },
             std::move(done))
      ->start_with_events(timeout, std::move(filter), caller);
}

}  // namespace hive
