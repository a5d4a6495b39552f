#include <utility>

#include "hive/v1/api.pb.h"
#include "http_api/openapi/openapi_types.hpp"
#include "wire/schema/json_fields.hpp"

namespace hive::gateway {
namespace {

using json = nlohmann::ordered_json;

const json text{{"type", "string"}};
const json flag{{"type", "boolean"}};
const json nothing = describe_object(json::object());

json list_of(json items) { return {{"type", "array"}, {"items", std::move(items)}}; }

json number(std::uint64_t least, std::uint64_t most) {
  return {{"type", "integer"}, {"minimum", least}, {"maximum", most}};
}

json wait_parameter(const std::string& longest = "10m") {
  return describe_parameter("wait", "query", text, "How long to wait (long polling), such as 10s; at most " + longest);
}

json operation(const char* name, const char* summary, const char* group, json parameters, json answers) {
  return {{"operationId", name},
          {"summary", summary},
          {"tags", {group}},
          {"parameters", std::move(parameters)},
          {"responses", std::move(answers)}};
}

/// Of the message's schema and more: the properties of both.
json extended(type_describer& types, const google::protobuf::Descriptor& type, const json& more) {
  types.message(type);
  json properties = types.schemas[type.name()]["properties"];
  properties.update(more);
  return describe_object(std::move(properties));
}

void describe_contents(json& paths) {
  const json id = describe_parameter("task_id", "path", text);
  const json range = describe_parameter("Range", "header", text, "bytes=0-99");
  const auto bytes = [&](const char* name, const char* summary) {
    json answers = describe_answers(200, {{"*/*", json::object()}});
    answers["206"] = {{"description", "The requested range"}, {"content", {{"*/*", json::object()}}}};
    return operation(name, summary, "TaskManager", {id, range}, std::move(answers));
  };
  paths["/tasks/{task_id}/payload"]["get"] = bytes("GetPayload", "Get a task's raw payload.");
  paths["/tasks/{task_id}/result"]["get"] = bytes("GetResult", "Get a task's raw result.");
  paths["/files/{tree}/content"]["get"] =
      operation("GetFileContent", "Download one file of a tree.", "ClusterManager",
                {describe_parameter("tree", "path", text),
                 describe_parameter("path", "query", text, "Omit it if the tree is a single file"),
                 describe_parameter("name", "query", text, "The name under which a browser saves the file")},
                describe_answers(200, {{"application/octet-stream", json::object()}}));
  json& logs = paths["/tasks/{task_id}/logs"]["get"];
  logs["parameters"].push_back(
      describe_parameter("follow", "query", flag, "Stream the log until the task ends (text/plain only)"));
  logs["responses"]["200"]["content"]["text/plain"] = {{"schema", text}};
}

void describe_waits(json& paths, type_describer& types) {
  for (const char* path : {"/tasks/{task_id}", "/plans/{plan_id}"})
    paths[path]["get"]["parameters"].push_back(wait_parameter());
  const json item = extended(types, *v1::GetTaskItem::descriptor(), {{"task_id", text}});
  paths["/whoami"]["get"] = operation(
      "WhoAmI", "Get the caller's name and permitted operations.", "Node", json::array(),
      describe_answers(200, describe_content(describe_object({{"name", text}, {"operations", list_of(text)}}))));
  json& wait = paths["/tasks/wait"]["post"];
  wait = operation("WaitForTasks", "Wait until any of the given tasks ends.", "TaskManager",
                   json::array({wait_parameter()}),
                   describe_answers(200, describe_content(describe_object({{"items", list_of(item)}}))));
  wait["requestBody"] = {{"content", describe_content(types.message(*v1::GetTasksRequest::descriptor()))}};
}

void describe_events(json& paths, type_describer& types) {
  json parameters = json::array(
      {describe_parameter("after", "query", text, "Return events after this cursor"),
       describe_parameter("Last-Event-ID", "header", text, "Same as `after`; browsers send it when they reconnect"),
       describe_parameter("limit", "query", number(0, 10'000)),
       describe_parameter("with_status", "query", flag,
                          "Also send a `status` event every 2 s (text/event-stream only)")});
  const auto& filter = *v1::EventFilter::descriptor();
  for (int i = 0; i < filter.field_count(); ++i)
    parameters.push_back(
        describe_parameter(schema::json_name(*filter.field(i)), "query", types.field(*filter.field(i))));
  const json event = extended(types, *v1::Event::descriptor(), {{"cursor", text}});
  json content =
      describe_content(describe_object({{"events", list_of(event)}, {"cursor", text}, {"last_cursor", text}}));
  content["text/event-stream"] = {{"schema", text}};
  json& read = paths["/events"]["get"];
  read["parameters"] = std::move(parameters);
  read["responses"] = describe_answers(200, std::move(content));
}

void describe_sessions(json& paths, type_describer& types) {
  const json attempts = list_of(types.message(*v1::TaskAttempt::descriptor()));
  const auto session = [](const char* name, const char* summary, json body, json answer) {
    json made = operation(name, summary, "Sessions", json::array({describe_parameter("session_id", "path", text)}),
                          describe_answers(200, describe_content(std::move(answer))));
    if (!body.is_null()) made["requestBody"] = {{"content", describe_content(std::move(body))}};
    return made;
  };
  const json spec = extended(types, *v1::WorkerSpec::descriptor(),
                             {{"incarnation", number(0, ~std::uint64_t{0})}, {"running", attempts}});
  json& open = paths["/sessions"]["post"];
  open = session("OpenSession", "Open a session for a worker that runs tasks over HTTP.", spec, nothing);
  open["parameters"] = json::array();
  open["responses"] = describe_answers(
      201, describe_content(extended(types, *v1::RegisterWorkerResponse::descriptor(), {{"session_id", text}})));
  const std::string one = "/sessions/{session_id}";
  const json tasks = list_of(types.message(*v1::TaskAssignment::descriptor()));
  json& claim = paths[one + "/claim"]["post"];
  claim = session("ClaimTasks", "Claim tasks, waiting until some are available.",
                  describe_object({{"running", attempts}, {"max", number(1, 4'096)}}),
                  describe_object({{"tasks", tasks}, {"cancel", attempts}, {"is_draining", flag}}));
  claim["parameters"].push_back(wait_parameter("20s"));
  json& reports = paths[one + "/reports"]["post"];
  reports = session("ReportOverHttp", "Report task progress and results. They are durable once this returns.",
                    describe_object({{"reports", list_of(types.message(*v1::TaskReport::descriptor()))},
                                     {"prefetch", number(0, 4'096)}}),
                    types.message(*v1::ReportTasksResponse::descriptor()));
  // The schema keeps its name, which generated clients use.
  types.schemas["ReportTasksResponse"]["properties"]["tasks"] = tasks;
  reports["parameters"].push_back(
      describe_parameter("claim", "query", number(0, 4'096), "Also return up to this many new tasks, without waiting"));
  paths[one + "/heartbeat"]["post"] = session(
      "HeartbeatOfSession", "Send a heartbeat to keep the session alive.", describe_object({{"running", attempts}}),
      describe_object({{"cancel", attempts}, {"is_draining", flag}, {"should_move", flag}}));
  paths[one + "/drain"]["post"] =
      session("DrainSession", "Drain the worker: assign it no new tasks.", nullptr, nothing);
  paths[one]["delete"] = session("CloseSession", "Close the session and requeue the worker's tasks.", nullptr, nothing);
}

}  // namespace

void describe_extra_routes(json& paths, type_describer& types) {
  describe_contents(paths);
  describe_waits(paths, types);
  describe_events(paths, types);
  describe_sessions(paths, types);
}

}  // namespace hive::gateway
