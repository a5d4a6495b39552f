#include <functional>
#include <utility>

#include <nlohmann/json.hpp>

#include "base/duration.hpp"
#include "base/ids.hpp"
#include "client/calls/request_caller.hpp"
#include "client/calls/waiter.hpp"
#include "http_api/requests/extra_routes.hpp"
#include "http_api/requests/problem.hpp"
#include "http_api/requests/task_progress.hpp"
#include "wire/schema/json_reader.hpp"
#include "wire/schema/message_json.hpp"

namespace hive::gateway {
namespace {

using std::chrono::milliseconds;

constexpr std::int64_t wait_ms_max = 600'000;
constexpr milliseconds wait_default{30'000};
constexpr int tasks_max = 1'000;

/// The answer to the same request without a wait: what the thing is like now.
std::function<void()> answer_as_it_is(const api& through, const google::protobuf::Descriptor& request, api_call call) {
  return [weak = through.weak_from_this(), &what = *schema::find_operation(request),
          kept = std::make_shared<api_call>(std::move(call))] {
    const auto open = weak.lock();
    if (!open) return;  // the gateway has ended
    kept->who.has_task_token ? answer_progress(*open, *kept) : open->call_again(what, std::move(*kept));
  };
}

void wait_task(const api& through, api_call call) {
  const auto wait = take_duration(call.query, "wait");
  if (!wait) return refuse(call.exchange, wait.failure());
  const auto id = parse_task_id(call.path.front().second);
  const auto exchange = call.exchange;
  const v1::Caller caller = scoped_caller(call.who);
  auto answer = answer_as_it_is(through, *v1::GetTasksRequest::descriptor(), std::move(call));
  if (!*wait || !id) return answer();
  exchange->on_gone(wait_for_task_end(through.node(), *id, **wait, std::move(answer), caller));
}

void wait_plan(const api& through, api_call call) {
  const auto wait = take_duration(call.query, "wait");
  if (!wait) return refuse(call.exchange, wait.failure());
  const auto id = parse_plan_id(call.path.front().second);
  const auto exchange = call.exchange;
  const v1::Caller caller = scoped_caller(call.who);
  auto answer = answer_as_it_is(through, *v1::GetPlanStatusRequest::descriptor(), std::move(call));
  if (!*wait || !id) return answer();
  exchange->on_gone(wait_for_plan(
      through.node(), *id, **wait, [answer = std::move(answer)](const auto&) { answer(); }, caller));
}

/// One that cannot be read says which it is.
std::string item_text(const v1::GetTaskItem& item) {
  if (is_ok(item.status())) return schema::to_json_text(item);
  return schema::json_text(
      {{"task_id", to_string(task_id{item.task().id()})}, {"status", schema::to_json(item.status())}});
}

void answer_ended(const http::exchange_ptr& exchange, const v1::GetTasksResponse& ended) {
  std::string text = R"({"items":[)";
  for (const auto& item : ended.items()) text.append(text.back() == '[' ? "" : ",").append(item_text(item));
  exchange->answer(json_text_answer(std::move(text) + "]}"));
}

void wait_any(const api& through, api_call call) {
  const auto wait = take_duration(call.query, "wait");
  if (!wait) return refuse(call.exchange, wait.failure());
  v1::GetTasksRequest asked;
  if (auto read = schema::read_json(call.request.body, asked); !read) return refuse(call.exchange, read.failure());
  if (asked.task_ids_size() < 1 || asked.task_ids_size() > tasks_max)
    return refuse(call.exchange,
                  {errc::invalid_argument, "must name 1 to " + std::to_string(tasks_max) + " tasks", "task_ids"});
  set_request_caller(asked, scoped_caller(call.who));
  const auto answer = [pool = through.pool(), exchange = call.exchange](result<v1::GetTasksResponse> ended) {
    if (!ended) return refuse(exchange, ended.failure());
    const std::size_t bytes = json_pool::size_of(*ended);
    pool->run(bytes, exchange, json_pool::when_full::refuse,
              [exchange, tasks = std::move(*ended)] { answer_ended(exchange, tasks); });
  };
  call.exchange->on_gone(wait_for_any_task(through.node(), std::move(asked), wait->value_or(wait_default), answer));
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
  to.add(
      "GET /tasks/{task_ids}", [&to](api_call call) { wait_task(to, std::move(call)); }, scopes::kept);
  to.add(
      "GET /plans/{plan_id}", [&to](api_call call) { wait_plan(to, std::move(call)); }, scopes::kept);
  to.add(
      "POST /tasks/wait", [&to](api_call call) { wait_any(to, std::move(call)); }, scopes::kept, "GetTasks");
}

}  // namespace hive::gateway
