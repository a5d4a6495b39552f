#include "http_api/requests/task_progress.hpp"

#include <string>
#include <utility>

#include <google/protobuf/empty.pb.h>
#include <nlohmann/json.hpp>

#include "base/ids.hpp"
#include "http_api/requests/conditions.hpp"
#include "http_api/requests/item_requests.hpp"
#include "wire/schema/message_json.hpp"

namespace hive::gateway {
namespace {

http::answer progress_answer(const v1::Task& task, std::string_view if_none_match) {
  const nlohmann::ordered_json status = schema::to_json(task.status());
  nlohmann::ordered_json shown{{"id", to_string(task_id{task.id()})}};
  for (const char* name : progress_members) {
    if (status.contains(name)) shown["status"][name] = status.at(name);
  }
  if (task.has_items()) shown["items"] = schema::to_json(task.items());
  http::answer answer = json_answer(shown);
  // Not the task's revision, which also changes with what is left out.
  set_tag_of_body(answer, "progress", if_none_match);
  return answer;
}

}  // namespace

void answer_progress(const api& through, const api_call& call) {
  google::protobuf::Empty no_parameters;
  if (auto read = set_fields(call.query, no_parameters); !read) return refuse(call.exchange, read.failure());
  const auto id = parse_task_id(call.path.front().second);
  if (!id) return refuse(call.exchange, id.failure());
  v1::GetTasksRequest request;
  request.add_task_ids(id->value);
  through.node()->start(
      std::move(request), repeat::always,
      [exchange = call.exchange,
       known = std::string(call.request.header("If-None-Match"))](const result<v1::GetTasksResponse>& response) {
        if (!response) return refuse(exchange, response.failure());
        if (const auto item = only_item(*response); !item) return refuse(exchange, item.failure());
        exchange->answer(progress_answer(response->items(0).task(), known));
      },
      call.timeout);
}

}  // namespace hive::gateway
