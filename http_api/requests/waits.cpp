#include <algorithm>
#include <atomic>
#include <limits>
#include <mutex>
#include <utility>

#include <nlohmann/json.hpp>

#include "base/duration.hpp"
#include "base/ids.hpp"
#include "client/calls/subscriber.hpp"
#include "client/calls/waiter.hpp"
#include "client/network/runtime.hpp"
#include "http_api/requests/extra_routes.hpp"
#include "http_api/requests/problem.hpp"
#include "wire/schema/json_reader.hpp"
#include "wire/schema/message_json.hpp"

namespace hive::gateway {
namespace {

using std::chrono::milliseconds;

constexpr std::int64_t wait_ms_max = 600'000;
constexpr milliseconds wait_default{30'000};
constexpr int tasks_max = 1'000;
/// Writing more than this as JSON on the HTTP thread would delay all other requests.
constexpr std::size_t short_answer_bytes_max = 1UL << 20U;

/// To read what has ended, once that is known.
constexpr milliseconds read_time{5'000};
/// More waits than this look now and then only: a subscription each would burden the node.
constexpr int subscriptions_max = 256;
constexpr milliseconds look_interval_min{20};
constexpr milliseconds look_interval_max{500};
constexpr milliseconds look_interval_subscribed{5'000};

std::atomic<int> subscriptions{0};

bool has_ended(const google::protobuf::Message& seen) {
  if (const auto* const log = dynamic_cast<const v1::GetTaskLogsResponse*>(&seen)) return log->is_final();
  if (const auto* const plan = dynamic_cast<const v1::GetPlanStatusResponse*>(&seen))
    return is_final(plan->plan().status().state());
  const auto& items = dynamic_cast<const v1::GetTasksResponse&>(seen).items();
  return std::any_of(items.begin(), items.end(),
                     [](const auto& item) { return !is_ok(item.status()) || is_final(item.task().status().state()); });
}

/// A request that waits for the end of something, or for its time to be over, but not longer than its client. Looks at
/// once, when an event tells of an end, and now and then in case one was missed.
class pending_request : public std::enable_shared_from_this<pending_request> {
 public:
  /// Whether it has ended, or cannot be read; false: the time is over.
  using answerer = std::function<void(bool has_ended)>;

  pending_request(std::shared_ptr<channel> node, message_ptr look, v1::EventFilter ends, answerer answer)
      : node_(std::move(node)), look_(std::move(look)), ends_(std::move(ends)), answer_(std::move(answer)) {}

  void start(const http::exchange_ptr& exchange, milliseconds wait) {
    {
      const std::lock_guard lock(mutex_);
      // Keeps it alive.
      timer_ = node_->timers().after(wait, [self = shared_from_this()] { self->finish(false); });
    }
    exchange->on_gone([weak = weak_from_this()] {
      if (const auto self = weak.lock()) self->take_answer();
    });
    keep_looking();
  }

 private:
  void keep_looking() {
    look();
    milliseconds pause = look_interval_subscribed;
    {
      const std::lock_guard lock(mutex_);
      if (!answer_) return;
      if (!events_) pause = std::exchange(interval_, std::min(interval_ * 2, look_interval_max));
    }
    node_->timers().after(pause, [weak = weak_from_this()] {
      if (const auto self = weak.lock()) self->keep_looking();
    });
  }

  void look() {
    {
      const std::lock_guard lock(mutex_);
      if (!answer_) return;
      must_look_again_ = is_looking_;
      if (std::exchange(is_looking_, true)) return;
    }
    call_operation(node_, *schema::find_operation(*look_->GetDescriptor()), *look_, milliseconds{0},
                   [weak = weak_from_this()](const result<message_ptr>& seen) {
                     const auto self = weak.lock();
                     if (!self) return;
                     !seen || has_ended(**seen) ? self->finish(true) : self->go_on();
                   });
  }

  void go_on() {
    bool is_first = false;
    bool must_look_again = false;
    {
      const std::lock_guard lock(mutex_);
      is_looking_ = false;
      is_first = !std::exchange(has_looked_, true);
      must_look_again = std::exchange(must_look_again_, false);
    }
    if (is_first) subscribe();
    if (must_look_again) look();
  }

  /// A look follows when the subscription is confirmed, because the end may have come before that.
  void subscribe() {
    if (subscriptions >= subscriptions_max) return;
    const auto look_again = [weak = weak_from_this()](const auto&) {
      if (const auto self = weak.lock()) self->look();
    };
    subscribe_options options;
    options.filter = ends_;
    auto events = std::make_shared<subscriber>(node_, std::move(options), look_again);
    events->start(look_again);
    const std::lock_guard lock(mutex_);
    if (!answer_) return;
    ++subscriptions;
    events_ = std::move(events);
  }

  void finish(bool has_ended) {
    if (const auto answer = take_answer()) answer(has_ended);
  }

  /// Ends the wait. Empty if it is over already.
  answerer take_answer() {
    answerer answer;
    std::shared_ptr<subscriber> events;
    timer_queue::timer_id timer = 0;
    {
      const std::lock_guard lock(mutex_);
      answer.swap(answer_);
      events.swap(events_);
      timer = timer_;
    }
    if (events) --subscriptions;
    node_->timers().cancel(timer);
    return answer;
  }

  const std::shared_ptr<channel> node_;
  const message_ptr look_;
  const v1::EventFilter ends_;
  std::mutex mutex_;
  answerer answer_;  // empty once it is over
  std::shared_ptr<subscriber> events_;
  timer_queue::timer_id timer_ = 0;
  milliseconds interval_ = look_interval_min;
  bool has_looked_ = false;
  bool is_looking_ = false;
  bool must_look_again_ = false;
};

v1::EventFilter ends_of_tasks() {
  v1::EventFilter ends;
  for (const char* name : {"task.completed", "task.failed", "task.canceled", "task.skipped"}) ends.add_names(name);
  return ends;
}

/// The answer to the same request without a wait: what the thing is like now.
pending_request::answerer answer_as_it_is(const api& through, const google::protobuf::Descriptor& request,
                                          api_call call) {
  return [weak = through.weak_from_this(), &what = *schema::find_operation(request),
          kept = std::make_shared<api_call>(std::move(call))](bool) {
    if (const auto open = weak.lock()) open->call(what, std::move(*kept));  // else the gateway has ended
  };
}

void wait_task(const api& through, api_call call) {
  const auto wait = take_duration(call.query, "wait");
  if (!wait) return refuse(call.exchange, wait.failure());
  const auto id = parse_task_id(call.path.front().second);
  const auto exchange = call.exchange;
  auto answer = answer_as_it_is(through, *v1::GetTasksRequest::descriptor(), std::move(call));
  if (!*wait || !id) return answer(false);
  // Behind the end of its log: that tells whether the task has ended, and the node reads no payload for it.
  auto look = std::make_unique<v1::GetTaskLogsRequest>();
  look->set_task_id(id->value);
  look->set_offset(std::numeric_limits<std::uint64_t>::max());
  auto ends = ends_of_tasks();
  ends.add_task_ids(id->value);
  std::make_shared<pending_request>(through.node(), std::move(look), std::move(ends), std::move(answer))
      ->start(exchange, **wait);
}

void wait_plan(const api& through, api_call call) {
  const auto wait = take_duration(call.query, "wait");
  if (!wait) return refuse(call.exchange, wait.failure());
  const auto id = parse_plan_id(call.path.front().second);
  const auto exchange = call.exchange;
  auto answer = answer_as_it_is(through, *v1::GetPlanStatusRequest::descriptor(), std::move(call));
  if (!*wait || !id) return answer(false);
  auto look = std::make_unique<v1::GetPlanStatusRequest>();
  look->set_plan_id(id->value);
  v1::EventFilter ends;
  ends.add_plan_ids(id->value);
  for (const char* name : {"plan.completed", "plan.failed", "plan.canceled"}) ends.add_names(name);
  std::make_shared<pending_request>(through.node(), std::move(look), std::move(ends), std::move(answer))
      ->start(exchange, **wait);
}

/// One that cannot be read says which it is.
nlohmann::ordered_json item_json(const v1::GetTaskItem& item) {
  if (is_ok(item.status())) return schema::to_json(item);
  return {{"task_id", to_string(task_id{item.task().id()})}, {"status", schema::to_json(item.status())}};
}

void answer_ended(const http::exchange_ptr& exchange, const v1::GetTasksResponse& ended) {
  nlohmann::ordered_json answer{{"items", nlohmann::ordered_json::array()}};
  for (const auto& item : ended.items()) answer["items"].push_back(item_json(item));
  answer_json(exchange, answer);
}

void wait_any(const api& through, api_call call) {
  const auto wait = take_duration(call.query, "wait");
  if (!wait) return refuse(call.exchange, wait.failure());
  v1::GetTasksRequest asked;
  if (auto read = schema::read_json(call.request.body, asked); !read) return refuse(call.exchange, read.failure());
  if (asked.task_ids_size() < 1 || asked.task_ids_size() > tasks_max)
    return refuse(call.exchange,
                  {errc::invalid_argument, "must name 1 to " + std::to_string(tasks_max) + " tasks", "task_ids"});
  const auto answer = [node = through.node(), exchange = call.exchange](result<v1::GetTasksResponse> ended) {
    if (!ended) return refuse(exchange, ended.failure());
    if (ended->ByteSizeLong() <= short_answer_bytes_max) return answer_ended(exchange, *ended);
    node->connection().shared().background().after(
        milliseconds{0}, [exchange, tasks = std::move(*ended)] { answer_ended(exchange, tasks); });
  };
  auto look = std::make_unique<v1::GetTasksRequest>();
  auto ends = ends_of_tasks();
  *look->mutable_task_ids() = *ends.mutable_task_ids() = asked.task_ids();
  const auto read_ended = [node = through.node(), asked = std::move(asked), answer](bool has_ended) {
    has_ended ? wait_for_any_task(node, asked, read_time, answer) : answer(v1::GetTasksResponse{});
  };
  std::make_shared<pending_request>(through.node(), std::move(look), std::move(ends), read_ended)
      ->start(call.exchange, wait->value_or(wait_default));
}

}  // namespace

result<std::optional<milliseconds>> take_duration(query_fields& fields, const std::string& name) {
  const std::string text = take_field(fields, name);
  if (text.empty()) return std::optional<milliseconds>{};
  const auto ms = parse_duration_ms(text);
  if (!ms) return error{errc::invalid_argument, ms.failure().message, name};
  if (*ms > wait_ms_max) return error{errc::invalid_argument, "must be at most 10m, got '" + text + "'", name};
  return std::optional(milliseconds{*ms});
}

void add_waits(api& to) {
  to.add("GET /tasks/{task_ids}", [&to](api_call call) { wait_task(to, std::move(call)); });
  to.add("GET /plans/{plan_id}", [&to](api_call call) { wait_plan(to, std::move(call)); });
  to.add(
      "POST /tasks/wait", [&to](api_call call) { wait_any(to, std::move(call)); }, "GetTasks");
}

}  // namespace hive::gateway
