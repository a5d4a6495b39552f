#include "http_api/openapi/openapi.hpp"

#include <algorithm>
#include <utility>
#include <vector>

#include <google/protobuf/descriptor.h>

#include "base/call_id.hpp"
#include "base/text.hpp"
#include "client/calls/call_identity.hpp"
#include "hive/v1/status.pb.h"
#include "http_api/openapi/comments.hpp"
#include "http_api/openapi/field_rules.hpp"
#include "http_api/openapi/openapi_types.hpp"
#include "http_api/requests/conditions.hpp"
#include "http_api/requests/item_requests.hpp"
#include "wire/schema/json_fields.hpp"
#include "wire/schema/operations.hpp"

namespace hive::gateway {
namespace {

using google::protobuf::Descriptor;
using json = nlohmann::ordered_json;

/// The message that an operation's HTTP request is about: its item, or the request itself.
const Descriptor& subject_of(const schema::operation& what) {
  const auto* const item = message_item(what);
  return item == nullptr ? *what.request : *item->message_type();
}

/// What the one item of a response holds, or the response.
const Descriptor& answer_of(const schema::operation& what) {
  const auto* const items = find_outcomes(*what.response);
  if (items == nullptr) return *what.response;
  const auto* const task = items->message_type()->FindFieldByName("task");
  return task == nullptr ? *items->message_type() : *task->message_type();
}

/// Of a field of the path: of a list it names one item.
std::string shown_name(const std::string& name, const google::protobuf::FieldDescriptor& field) {
  return field.is_repeated() ? name.substr(0, name.size() - 1) : name;
}

std::vector<std::string> names_in_braces(const std::string& path) {
  std::vector<std::string> names;
  for (auto at = path.find('{'); at != std::string::npos; at = path.find('{', at + 1))
    names.push_back(path.substr(at + 1, path.find('}', at) - at - 1));
  return names;
}

/// The path takes a worker's name in place of its id, so the field for the name has no effect.
bool is_named_by_path(const google::protobuf::FieldDescriptor& field) {
  return field.containing_type() == v1::GetWorkerRequest::descriptor() && field.name() == "name";
}

/// What every request takes, and what follows from the fields of a message.
void add_common_parameters(const schema::operation& what, bool has_body, json& list) {
  const auto& subject = subject_of(what);
  const json text{{"type", "string"}};
  if (has_body && subject.FindFieldByName("idempotency_key") != nullptr)
    list.push_back(
        describe_parameter("Idempotency-Key", "header", text, "Requests with the same key take effect only once"));
  if (takes_call_identity(*what.request)) {
    const json id{{"type", "string"},
                  {"pattern", "^[A-Za-z0-9_-]*$"},
                  {"minLength", call_id_bytes_min},
                  {"maxLength", call_id_bytes_max}};
    list.push_back(describe_parameter(call_id_header, "header", id,
                                      "A random id that all tries of one call share. Only one of them takes effect, "
                                      "and the others get its response"));
  }
  if (subject.FindFieldByName("expected_revision") != nullptr)
    list.push_back(
        describe_parameter("If-Match", "header", text, "An ETag. Apply the change only if the resource is unchanged"));
  if (has_tag(what))
    list.push_back(
        describe_parameter("If-None-Match", "header", text, "An ETag. Return 304 if the resource is unchanged"));
  list.push_back(describe_parameter("timeout", "query", text, "Server-side timeout, such as 10s; at most 10m"));
}

json parameters_of(const schema::operation& what, const std::string& path, bool has_body, type_describer& types) {
  json list = json::array();
  const auto named = names_in_braces(path);
  const auto& subject = subject_of(what);
  for (const auto& name : named) {
    const auto& field = *subject.FindFieldByName(name);
    // The only lists that a path names an item of are lists of tasks.
    const std::string description = field.is_repeated() ? "The task." : comment_of(field);
    list.push_back(describe_parameter(shown_name(name, field), "path", types.single(field), description));
    if (has_body) types.property(field)["description"] = "Leave this out of the body, because the path gives it.";
  }
  for (int i = 0; i < subject.field_count() && !has_body; ++i) {
    const auto& field = *subject.field(i);
    if (std::find(named.begin(), named.end(), field.name()) != named.end() || schema::is_hidden(field)) continue;
    if (field.name() == what.rules.raw_request()) continue;
    if (schema::is_labels(field))
      list.push_back(describe_parameter(shown_name(field.name(), field), "query", {{"type", "string"}},
                                        comment_of(field) + " Write KEY=VALUE, and repeat the parameter for more."));
    else
      list.push_back(describe_parameter(schema::json_name(field), "query", types.property(field)));
    if (is_named_by_path(field)) {
      list.back()["deprecated"] = true;
      list.back()["description"] = "Has no effect. Put the name in the path instead.";
    }
  }
  add_common_parameters(what, has_body, list);
  return list;
}

/// The body of an operation that takes one item or a list of them. Each form has a schema of its own.
json single_or_batch(const schema::operation& what, type_describer& types) {
  std::string name = subject_of(what).name();
  json single = types.message(subject_of(what));
  if (what.name == "CreateTasks") {
    name = "NewTask";
    single =
        types.add(name, "A task to create.", {{"allOf", json::array({single})}, {"required", json::array({"type"})}});
  }
  json batch = types.add(name + "Batch", "A batch. Each item succeeds or fails separately, and the status is 200.",
                         {{"type", "array"}, {"items", single}, {"maxItems", items_max}});
  return {{"anyOf", json::array({std::move(single), std::move(batch)})}};
}

json single_answer(const schema::operation& what, type_describer& types) {
  json answer = types.message(answer_of(what));
  if (what.name != "CreateTasks") return answer;
  return types.add("CreatedTask", "The task that was created, or that its idempotency or unique key refers to.",
                   {{"allOf", json::array({std::move(answer)})}, {"required", json::array({"task_id", "state"})}});
}

json operation_json(const schema::operation& what, const std::string& method, const std::string& path,
                    type_describer& types) {
  const bool is_raw = !what.rules.raw_request().empty();
  const bool has_body = !is_raw && (method == "POST" || method == "PATCH");
  const json bytes{{raw_content_type, json::object()}};
  json made{{"operationId", what.name},
            {"summary", what.rules.summary()},
            {"tags", {what.front}},
            {"parameters", parameters_of(what, path, has_body, types)}};
  json body = takes_list(what) ? single_or_batch(what, types) : types.message(subject_of(what));
  if (has_body) made["requestBody"] = {{"content", describe_content(std::move(body))}};
  if (is_raw) made["requestBody"] = {{"content", bytes}};
  json& answers = made["responses"];
  answers = describe_answers(is_created(what) ? 201 : 200,
                             what.rules.raw_response().empty() ? describe_content(single_answer(what, types)) : bytes);
  if (takes_list(what)) {
    answers["200"] = {{"description", "For a batch request: the outcome of each item"},
                      {"content", describe_content(types.message(*what.response))}};
  }
  if (has_tag(what)) answers["304"] = {{"description", "Not modified"}};
  return made;
}

void describe_errors(type_describer& types) {
  const auto text = [](const char* description) { return described({{"type", "string"}}, description); };
  const json next = text("A suggestion for what to do next.");
  types.schemas["Status"]["properties"]["next"] = next;
  json properties{
      {"type", text("A URI that identifies the kind of problem.")},
      {"title", text("A short summary of the kind of problem.")},
      {"code", described(types.words(*v1::ErrorCode_descriptor()), "The kind of error, for programs.")},
      {"detail", text("What went wrong, for people.")},
      {"field", text("The path of the field at fault, such as `steps[3].needs[0]`.")},
      {"next", next},
      {"status", described({{"type", "integer"}, {"format", "int32"}}, "The HTTP status.")},
  };
  types.add(
      "Problem", "An error, as problem details (RFC 9457).",
      {{"type", "object"}, {"required", {"title", "status", "code", "detail"}}, {"properties", std::move(properties)}});
}

json describe_security() {
  constexpr const char* task_token =
      "A token from CreateTaskToken, which reads one task's status, published state and stream. Pages of the origins "
      "in "
      "the setting `http.task_token_origins` may send it.";
  return {{"token", {{"type", "http"}, {"scheme", "bearer"}}},
          {"task_token", {{"type", "http"}, {"scheme", "bearer"}, {"description", task_token}}},
          {"task_token_in_query",
           {{"type", "apiKey"},
            {"in", "query"},
            {"name", task_token_parameter},
            {"description", "A task token, for an EventSource. Other tokens are refused in the query."}}}};
}

constexpr const char* api_conventions =
    "The HTTP API of hive, a durable task queue and workflow engine. Any node of a cluster accepts any request.\n\n"
    "- Responses leave out empty strings, except an output's `path`, and ids, times and objects that are not set. In "
    "requests, a missing field takes its default, and so does 0 unless the description gives it a meaning.\n"
    "- Requests may write a 64-bit integer as a decimal string. Responses always use numbers.\n"
    "- The node counts the length of a string in bytes of UTF-8, so `maxLength` is exact only for ASCII.\n"
    "- Status 401 means that the credentials are missing or not valid. Status 403 means that the request is outside "
    "the "
    "caller's role or scope.\n"
    "- Fields with `x-internal` are the node's own bookkeeping. Do not set them or rely on their values.\n"
    "- If requests and responses share a schema, `required` applies to both, and `x-required-in-responses` lists the "
    "fields that every response has. Bounds apply to both too, except those in `x-bounds-in-requests`.";

}  // namespace

std::string shown_route(const schema::operation& what) {
  std::string route = what.rules.http();
  for (const auto& name : names_in_braces(route)) {
    const auto at = route.find("{" + name + "}") + 1;
    route.replace(at, name.size(), shown_name(name, *subject_of(what).FindFieldByName(name)));
  }
  return route;
}

json describe_api(const std::string& version) {
  type_describer types;
  json paths = json::object();
  for (const auto& one : schema::operations()) {
    if (one.rules.http().empty()) continue;
    const auto space = one.rules.http().find(' ');
    const std::string method = one.rules.http().substr(0, space);
    const std::string path = one.rules.http().substr(space + 1);
    const json operation = operation_json(one, method, path, types);
    const std::string shown = shown_route(one).substr(space + 1);
    paths[shown][to_lower(method)] = operation;
  }
  describe_extra_routes(paths, types);
  describe_errors(types);
  finish_schemas(paths, types.schemas);
  confine_bounds_to_requests(types.schemas);
  return {{"openapi", "3.1.0"},
          {"info",
           {{"title", "hive"},
            {"description", api_conventions},
            {"version", version},
            {"license", {{"name", "Apache-2.0"}, {"identifier", "Apache-2.0"}}}}},
          {"servers", {{{"url", "/api/v1"}}}},
          {"paths", std::move(paths)},
          // The node's own user and holders of a certificate need no token.
          {"security", {{{"token", json::array()}}, json::object()}},
          {"components", {{"schemas", std::move(types.schemas)}, {"securitySchemes", describe_security()}}}};
}

}  // namespace hive::gateway
