#include <initializer_list>
#include <string>
#include <utility>
#include <vector>

#include "hive/v1/api.pb.h"
#include "http_api/openapi/openapi_types.hpp"
#include "http_api/requests/task_progress.hpp"
#include "wire/schema/json_fields.hpp"

namespace hive::gateway {
namespace {

using json = nlohmann::ordered_json;

const json text{{"type", "string"}};
const json flag{{"type", "boolean"}};
const json nothing = describe_object(json::object());

json list_of(json items) { return {{"type", "array"}, {"items", std::move(items)}}; }

json number(std::uint64_t least, std::uint64_t most) {
  return {{"type", "integer"}, {"format", "uint32"}, {"minimum", least}, {"maximum", most}};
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

/// The object schema, with further properties that every response has.
json returning(json object, std::initializer_list<const char*> names) {
  for (const char* name : names) object[always_returned].push_back(name);
  return object;
}

/// A copy of the message's schema with more properties.
json extended(type_describer& types, const google::protobuf::Descriptor& type, const json& more) {
  types.message(type);
  json made = types.schemas[type.name()];
  made["properties"].update(more);
  made.erase("description");
  return made;
}

void describe_contents(json& paths) {
  const json id = describe_parameter("task_id", "path", text, "The task.");
  const json range = describe_parameter("Range", "header", text, "The part to return, such as bytes=0-99");
  const auto bytes = [&](const char* name, const char* summary) {
    json answers = describe_answers(200, {{"*/*", json::object()}});
    answers["206"] = {{"description", "The requested range"}, {"content", {{"*/*", json::object()}}}};
    return operation(name, summary, "TaskManager", {id, range}, std::move(answers));
  };
  paths["/tasks/{task_id}/payload"]["get"] = bytes("GetPayload", "Get a task's raw payload.");
  paths["/tasks/{task_id}/result"]["get"] = bytes("GetResult", "Get a task's raw result.");
  paths["/files/{tree}/content"]["get"] =
      operation("GetFileContent", "Download one file of a tree.", "ClusterManager",
                {describe_parameter("tree", "path", text, "The tree's hash."),
                 describe_parameter("path", "query", text, "The file's path. Omit it if the tree is a single file"),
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
  const json item = types.add("WaitForTasksItem", "A task that has ended, or that could not be read.",
                              extended(types, *v1::GetTaskItem::descriptor(),
                                       {{"task_id", described(text, "With `status`: the task that it is about.")}}));
  const json ended = types.add(
      "TaskWaitResult", "The outcome of waiting for tasks.",
      returning(
          describe_object({{"items", described(list_of(item), "The tasks that have ended. Empty after a timeout.")}}),
          {"items"}));
  const json caller = types.add(
      "Caller", "The authenticated caller.",
      returning(
          describe_object(
              {{"name", described(text, R"(The caller's name, such as "token ci".)")},
               {"operations", described(list_of(text), "The operations that it may use.")},
               {"task_types", described(list_of(text), "For a caller with a scope: its task types. If empty, any.")},
               {"queues", described(list_of(text), "For a caller with a scope: its queues. If empty, any.")}}),
          {"name", "operations"}));
  paths["/whoami"]["get"] = operation("WhoAmI", "Get the caller's name and permitted operations.", "Node",
                                      json::array(), describe_answers(200, describe_content(caller)));
  json& wait = paths["/tasks/wait"]["post"];
  wait = operation("WaitForTasks", "Wait until any of the given tasks ends.", "TaskManager",
                   json::array({wait_parameter()}), describe_answers(200, describe_content(ended)));
  wait["requestBody"] = {{"content", describe_content(types.message(*v1::GetTasksRequest::descriptor()))}};
}

void describe_messages(json& paths) {
  for (const char* path : {"/signals", "/tasks/{task_id}/signals/{name}"}) {
    paths[path]["post"]["parameters"].push_back(describe_parameter(
        "wait", "query", text, "With `is_request`: how long to wait for the reply, such as 30s; at most 10m"));
  }
  for (const std::string path :
       {"/replies", "/published", "/tasks/{task_id}/published", "/stream", "/tasks/{task_id}/stream"}) {
    json& read = paths[path]["get"];
    const bool is_by_id = path.starts_with("/tasks");
    auto& parameters = read["parameters"].get_ref<json::array_t&>();
    std::erase_if(parameters, [&](const json& one) {
      return one["name"] == "wait_ms" || (is_by_id && one["name"] == "unique_key");
    });
    for (json& one : parameters) {
      if (one["name"] == (path == "/replies" ? "idempotency_key" : "unique_key")) one["required"] = true;
      if (one["name"] == "after") one["schema"].erase("maxLength");  // callers only pass on what they were given
    }
    parameters.push_back(wait_parameter());
    if (!path.ends_with("/stream")) continue;
    parameters.push_back(
        describe_parameter("Last-Event-ID", "header", text,
                           "Replaces `after`; browsers send it when they reconnect (text/event-stream only)"));
    read["responses"]["200"]["content"]["text/event-stream"] = {{"schema", text}};
    if (is_by_id) read["responses"]["204"] = {{"description", "The caller has seen the end (text/event-stream only)"}};
  }
}

void describe_task_tokens(json& paths) {
  const json none = json::array();
  for (const char* path : {"/tasks/{task_id}", "/tasks/{task_id}/published", "/tasks/{task_id}/stream"}) {
    paths[path]["get"]["security"] =
        json::array({{{"token", none}}, {{"task_token", none}}, {{"task_token_in_query", none}}, json::object()});
  }
  std::string members;
  for (const char* name : progress_members) members += (members.empty() ? "`" : ", `") + std::string{name} + "`";
  paths["/tasks/{task_id}"]["get"]["description"] =
      "With a task token, the response has only `id`, `items` and these members of `status`: " + members +
      ". The only parameters are then `wait` and `timeout`.";
}

void describe_events(json& paths, type_describer& types) {
  json parameters = json::array(
      {describe_parameter("after", "query", text, "Return events after this cursor"),
       describe_parameter("Last-Event-ID", "header", text, "Same as `after`; browsers send it when they reconnect"),
       describe_parameter("limit", "query", number(0, 10'000), "The page size. Default: 1,000."),
       describe_parameter("with_status", "query", flag,
                          "Also send a `status` event every 2 s (text/event-stream only, and not with a scope)")});
  const auto& filter = *v1::EventFilter::descriptor();
  for (int i = 0; i < filter.field_count(); ++i)
    parameters.push_back(
        describe_parameter(schema::json_name(*filter.field(i)), "query", types.property(*filter.field(i))));
  const json event = types.add(
      "EventWithCursor", "An entry of the event log, with its cursor.",
      returning(extended(types, *v1::Event::descriptor(),
                         {{"cursor", described(text, "Pass this as `after` to read the events after this one.")}}),
                {"cursor"}));
  const json page = describe_object({{"events", described(list_of(event), "The events, oldest first.")},
                                     {"cursor", described(text, "Pass this as `after` to continue.")},
                                     {"last_cursor", described(text, "The cursor of the newest event in the log.")}});
  json content = describe_content(
      types.add("EventPage", "A page of the event log.", returning(page, {"events", "cursor", "last_cursor"})));
  content["text/event-stream"] = {{"schema", text}};
  json& read = paths["/events"]["get"];
  read["parameters"] = std::move(parameters);
  read["responses"] = describe_answers(200, std::move(content));
}

json session(const char* name, const char* summary, json body, json answer) {
  json made = operation(name, summary, "Sessions",
                        json::array({describe_parameter("session_id", "path", text, "The session.")}),
                        describe_answers(200, describe_content(std::move(answer))));
  if (!body.is_null()) made["requestBody"] = {{"content", describe_content(std::move(body))}};
  return made;
}

json describe_opening(type_describer& types, const json& running) {
  const json incarnation = described(
      {{"type", "integer"}, {"format", "uint64"}, {"minimum", 0}},
      "A random number for each process. It tells a reconnect from a restart. By default the node picks one.");
  const json spec =
      types.add("OpenSessionRequest", "A worker that runs tasks over HTTP. Without `slots`, it has one.",
                extended(types, *v1::WorkerSpec::descriptor(), {{"incarnation", incarnation}, {"running", running}}));
  const json opened = types.add(
      "Session", "The session of a worker over HTTP.",
      returning(extended(types, *v1::RegisterWorkerResponse::descriptor(),
                         {{"session_id", described(text, "Identifies the session at the node that opened it.")}}),
                {"session_id"}));
  json open = session("OpenSession", "Open a session for a worker that runs tasks over HTTP.", spec, nothing);
  open["parameters"] = json::array();
  open["responses"] = describe_answers(201, describe_content(opened));
  return open;
}

void describe_sessions(json& paths, type_describer& types) {
  const json attempts = list_of(types.message(*v1::TaskAttempt::descriptor()));
  const json running = described(attempts, "The attempts that the worker holds.");
  const json cancel = described(attempts, "The attempts that the worker must stop.");
  const json is_draining = described(flag, "True if the worker is draining, and gets no new tasks.");
  const json tasks = list_of(types.message(*v1::TaskAssignment::descriptor()));
  paths["/sessions"]["post"] = describe_opening(types, running);
  const std::string one = "/sessions/{session_id}";

  const json most = described(number(1, 4'096), "The largest number of tasks to return.");
  const json held =
      described(attempts,
                "The attempts that the worker holds. The node sends unlisted tasks again. A claim that "
                "waits for at most 1 s may omit the field if the worker has sent it within the last second.");
  const json wanted = types.add("ClaimRequest", "Asks for tasks.", describe_object({{"running", held}, {"max", most}}));
  const json work = describe_object(
      {{"tasks", described(tasks, "The tasks to run.")}, {"cancel", cancel}, {"is_draining", is_draining}});
  json claim =
      session("ClaimTasks", "Claim tasks, waiting until some are available.", wanted,
              types.add("Claim", "A worker's new tasks.", returning(work, {"tasks", "cancel", "is_draining"})));
  claim["parameters"].push_back(wait_parameter("20s"));
  paths[one + "/claim"]["post"] = std::move(claim);

  const json report_list =
      described(list_of(types.message(*v1::TaskReport::descriptor())), "Up to 1,000 reports, in order.");
  const json prefetch =
      described(number(0, 4'096), "How many tasks the worker wants to hold beyond its slots from now on.");
  json batch = describe_object({{"reports", report_list}, {"prefetch", prefetch}});
  batch["required"] = json::array({"reports"});
  const json reported = types.add("SessionReports", "A worker's reports on its tasks.", std::move(batch));
  json reports = session("ReportOverHttp", "Report task progress and results. They are durable once this returns.",
                         reported, types.message(*v1::ReportTasksResponse::descriptor()));
  // The schema keeps its name, which generated clients use.
  types.schemas["ReportTasksResponse"]["properties"]["tasks"] = described(tasks, "With `claim`: new tasks to run.");
  reports["parameters"].push_back(
      describe_parameter("claim", "query", number(0, 4'096), "Also return up to this many new tasks, without waiting"));
  paths[one + "/reports"]["post"] = std::move(reports);

  const json should_move = described(flag, "True if this node is cut off. Open a session at another node.");
  const json hung =
      described(list_of(types.message(*v1::HungHandler::descriptor())),
                "All hung handlers of the worker, at most 4,096. By default, the last list stays. An ended "
                "attempt that is listed without `step` and `keeps_slot` gives its slot back.");
  const json is_blocked = described(flag, "True if the worker can start nothing. It then gets no new tasks.");
  const json ended = described(attempts,
                               "The attempts that the worker holds although the node has ended them. Send `hung` and "
                               "`is_blocked` only after a response of this session had this field.");
  const json beat = types.add("SessionHeartbeat", "Keeps a session alive.",
                              describe_object({{"running", running}, {"hung", hung}, {"is_blocked", is_blocked}}));
  const json news = describe_object(
      {{"cancel", cancel}, {"is_draining", is_draining}, {"should_move", should_move}, {"ended", ended}});
  paths[one + "/heartbeat"]["post"] =
      session("HeartbeatOfSession", "Send a heartbeat to keep the session alive.", beat,
              types.add("SessionHeartbeatResult", "The node's response to a session's heartbeat.",
                        returning(news, {"cancel", "is_draining", "should_move"})));
  paths[one + "/drain"]["post"] =
      session("DrainSession", "Drain the worker: assign it no new tasks.", nullptr, nothing);
  paths[one]["delete"] = session("CloseSession", "Close the session and requeue the worker's tasks.", nullptr, nothing);
  paths[one]["delete"]["parameters"].push_back(describe_parameter(
      "blocker", "query", {{"type", "string"}},
      "The id of a task whose hung handler has blocked the worker's process. Its next attempts run alone"));
}

}  // namespace

void describe_extra_routes(json& paths, type_describer& types) {
  describe_contents(paths);
  describe_waits(paths, types);
  describe_messages(paths);
  describe_task_tokens(paths);
  describe_events(paths, types);
  describe_sessions(paths, types);
}

}  // namespace hive::gateway
