#include "http_api/requests/item_requests.hpp"

#include <utility>

#include <google/protobuf/descriptor.h>
#include <nlohmann/json.hpp>

#include "base/argument_limits.hpp"
#include "base/file_tree.hpp"
#include "base/trace_context.hpp"
#include "hive/v1/status.pb.h"
#include "http_api/requests/conditions.hpp"
#include "http_api/requests/problem.hpp"
#include "wire/schema/json_fields.hpp"
#include "wire/schema/message_json.hpp"

namespace hive::gateway {
namespace {

using google::protobuf::FieldDescriptor;
using google::protobuf::Message;
using json = nlohmann::ordered_json;

/// What the node takes.
constexpr std::size_t key_bytes_max = 128;

message_ptr new_message(const google::protobuf::Descriptor& type) {
  return message_ptr(google::protobuf::MessageFactory::generated_factory()->GetPrototype(&type)->New());
}

Message& add_part(Message& request, const FieldDescriptor& item) {
  return item.is_repeated() ? *request.GetReflection()->AddMessage(&request, &item)
                            : *request.GetReflection()->MutableMessage(&request, &item);
}

/// The header does what the field of the body does. Of a list each item gets the key with its number (`ending`), so
/// that all of it is created once.
result<void> add_key(const http::request& from, Message& to, const std::string& ending = {}) {
  const std::string_view key = from.header("Idempotency-Key");
  const auto* const field = to.GetDescriptor()->FindFieldByName("idempotency_key");
  if (key.empty() || field == nullptr || !to.GetReflection()->GetString(to, field).empty()) return {};
  if (!ending.empty() && key.size() + ending.size() > key_bytes_max)
    return error{errc::invalid_argument,
                 "is too long for a batch: with the suffix " + ending + " it exceeds " + std::to_string(key_bytes_max) +
                     " bytes",
                 "Idempotency-Key"};
  to.GetReflection()->SetString(&to, field, std::string(key) + ending);
  return {};
}

/// Of who asks, for a task, and for a plan the task that it is under. What is no trace context is passed over, as the
/// standard has it.
void add_trace(const http::request& from, Message& to) {
  const std::string trace = accept_trace_parent(from.header("traceparent"));
  if (trace.empty()) return;
  Message* target = &to;
  const auto* const parent = to.GetDescriptor()->FindFieldByName("parent_spec");
  if (parent != nullptr) target = to.GetReflection()->MutableMessage(&to, parent);
  const auto* const start = to.GetDescriptor()->FindFieldByName("start");
  if (start != nullptr && start->message_type() == v1::TaskSpec::descriptor() &&
      to.GetReflection()->HasField(to, start))
    target = to.GetReflection()->MutableMessage(&to, start);
  const auto* const field = target->GetDescriptor()->FindFieldByName("trace_parent");
  if (field == nullptr || !target->GetReflection()->GetString(*target, field).empty()) return;
  target->GetReflection()->SetString(target, field, trace);
  target->GetReflection()->SetString(target, target->GetDescriptor()->FindFieldByName("trace_state"),
                                     accept_trace_state(from.header("tracestate")));
}

result<void> read_list(const http::request& from, Message& request, const FieldDescriptor& item,
                       const schema::read_options& options) {
  if (auto read = schema::read_json_list(from.body, request, item, items_max, options); !read) return read;
  const auto& reflection = *request.GetReflection();
  for (int i = 0; i < reflection.FieldSize(request, &item); ++i) {
    Message& part = *reflection.MutableRepeatedMessage(&request, &item, i);
    if (auto added = add_key(from, part, "/" + std::to_string(i)); !added) return added;
    add_trace(from, part);
  }
  return {};
}

bool begins_list(std::string_view body) {
  return json_scanner(without_byte_order_mark(body)).next() == json_token::begin_list;
}

/// Steps are packed as they are read, because a message takes ten times the memory. A step without a name is refused
/// here already: it is shorter than its entry in the pack.
schema::streamed_list steps_into(packed_plan& plan, std::size_t steps_max) {
  return {
      v1::PlanDocument::descriptor()->FindFieldByName("steps"), steps_max,
      [&plan](const Message& read) -> result<void> {
        const auto& step = static_cast<const v1::PlanStepSpec&>(read);
        if (step.name().empty())
          return error{errc::invalid_argument, "must not be empty", "steps[" + std::to_string(plan.size()) + "].name"};
        plan.add(step);
        return {};
      }};
}

/// What is asked for in full unless it says otherwise.
void set_defaults(Message& request) {
  if (auto* const get = dynamic_cast<v1::GetTasksRequest*>(&request)) {
    get->set_with_payload(true);
    get->set_with_result(true);
  }
}

const v1::Status& status_of(const Message& item) {
  const auto* const status = item.GetDescriptor()->FindFieldByName("status");
  return static_cast<const v1::Status&>(item.GetReflection()->GetMessage(item, status));
}

/// Of a list that the path names one item of.
error one_of_path(error failure) {
  constexpr std::string_view ending = "s[0]";
  if (failure.field.ends_with(ending)) failure.field.resize(failure.field.size() - ending.size());
  if (failure.field == "task_ids") failure.field.pop_back();
  return failure;
}

/// What the path names is not named again: a list would be about more than the path says.
result<void> check_left_to_path(const path_fields& path, const Message& target) {
  const auto& how = *target.GetReflection();
  for (const auto& [name, text] : path) {
    const auto* const field = target.GetDescriptor()->FindFieldByName(name);
    if (field->is_repeated() && text.find(',') != std::string::npos)
      return one_of_path({errc::invalid_argument, "must be a single item, not a list", name + "[0]"});
    const bool is_set = field->is_repeated() ? how.FieldSize(target, field) > 0 : how.HasField(target, field);
    if (is_set)
      return one_of_path(
          {errc::invalid_argument, "is already given in the URL path", field->is_repeated() ? name + "[0]" : name});
  }
  return {};
}

bool has_refused_item(const Message& response) {
  const auto& list = *response.GetDescriptor()->FindFieldByName("items");
  const auto& reflection = *response.GetReflection();
  for (int i = 0; i < reflection.FieldSize(response, &list); ++i) {
    if (!is_ok(status_of(reflection.GetRepeatedMessage(response, &list, i)))) return true;
  }
  return false;
}

/// A refused item says what to do next, as a problem does.
void add_next_steps(const Message& response, json& answer) {
  const auto& list = *response.GetDescriptor()->FindFieldByName("items");
  for (std::size_t i = 0; i < answer["items"].size(); ++i) {
    const Message& item = response.GetReflection()->GetRepeatedMessage(response, &list, static_cast<int>(i));
    const auto& status = status_of(item);
    if (!is_ok(status)) answer["items"][i]["status"]["next"] = next_step(to_error(status));
  }
}

}  // namespace

const FieldDescriptor* message_item(const schema::operation& what) {
  const auto* const item = what.request->FindFieldByName(what.rules.item());
  return item != nullptr && item->cpp_type() == FieldDescriptor::CPPTYPE_MESSAGE ? item : nullptr;
}

const FieldDescriptor* find_outcomes(const google::protobuf::Descriptor& response) {
  const auto* const items = response.FindFieldByName("items");
  return items != nullptr && items->message_type()->FindFieldByName("status") != nullptr ? items : nullptr;
}

bool takes_list(const schema::operation& what) {
  const auto* const item = message_item(what);
  return item != nullptr && item->is_repeated() && what.rules.http().find('{') == std::string::npos;
}

bool is_created(const schema::operation& what) {
  return what.rules.http().starts_with("POST") && what.rules.http().find('{') == std::string::npos &&
         what.rules.kind() == v1::Operation::CHANGE;
}

std::string_view body_of(const http::request& request) {
  // Whatever it is called: curl calls JSON a form unless told otherwise.
  return request.body.empty() ? std::string_view{"{}"} : std::string_view{request.body};
}

result<operation_request> make_request(const schema::operation& what, const api_call& call,
                                       const request_limits& limits) {
  operation_request made{new_message(*what.request), false, nullptr};
  set_defaults(*made.message);
  schema::read_options options;
  const bool is_listing = what.request == v1::AddTreeRequest::descriptor();
  options.bytes_max = is_listing ? listing_bytes_max : limits.message_bytes_max;
  if (takes_arguments(what.request)) options.bytes_max += plan_arguments_bytes_max;
  // A signal's value and the payload of its start may each have the largest size.
  if (what.response == v1::SignalTaskResponse::descriptor()) options.bytes_max *= 2;
  if (what.request == v1::WantPiecesRequest::descriptor()) options.bytes_max = piece_bytes_max;  // for 36,000 hashes
  const auto* const item = message_item(what);
  if (takes_list(what) && begins_list(call.request.body)) {
    made.is_list = true;
    if (auto read = read_list(call.request, *made.message, *item, options); !read) return read.failure();
    return made;
  }
  if (what.request == v1::CreatePlanRequest::descriptor()) {
    made.steps = std::make_unique<packed_plan>();
    options.streamed = steps_into(*made.steps, limits.plan_steps_max);
  }
  Message& target = item == nullptr ? *made.message : add_part(*made.message, *item);
  const auto* const raw = what.request->FindFieldByName(what.rules.raw_request());
  if (raw != nullptr && call.request.body.size() > piece_bytes_max) {
    return error{errc::invalid_argument,
                 "is too large: a piece holds at most " + std::to_string(piece_bytes_max) + " bytes", raw->name()};
  }
  const std::string_view body = raw == nullptr ? body_of(call.request) : "{}";
  if (auto read = schema::read_json(body, target, options); !read) return read.failure();
  if (auto added = add_condition(call.request, target); !added) return added.failure();
  if (auto added = add_key(call.request, target); !added) return added.failure();
  add_trace(call.request, target);
  if (auto read = set_fields(call.query, target); !read) return read.failure();
  if (auto checked = check_left_to_path(call.path, target); !checked) return checked.failure();
  if (auto read = set_fields(call.path, target); !read) return one_of_path(read.failure());
  if (raw != nullptr) made.message->GetReflection()->SetString(made.message.get(), raw, call.request.body);
  return made;
}

result<const Message*> only_item(const Message& response) {
  const auto* const items = find_outcomes(*response.GetDescriptor());
  if (items == nullptr) return &response;
  const auto& how = *response.GetReflection();
  if (how.FieldSize(response, items) != 1)
    return error{errc::internal, "the node's response has the wrong number of items", {}};
  const Message& one = how.GetRepeatedMessage(response, items, 0);
  if (const auto& said = status_of(one); !is_ok(said)) return to_error(said);
  const auto* const part = one.GetDescriptor()->FindFieldByName("task");
  return part == nullptr ? &one : &one.GetReflection()->GetMessage(one, part);
}

void answer_response(const http::exchange_ptr& exchange, const schema::operation& what, const Message& response,
                     bool is_list, std::string_view if_none_match) {
  if (const auto* const raw = what.response->FindFieldByName(what.rules.raw_response()))
    return exchange->answer({200,
                             raw_content_type,
                             response.GetReflection()->GetString(response, raw),
                             {{"X-Content-Type-Options", "nosniff"}}});
  if (is_list && !has_refused_item(response)) return exchange->answer(json_text_answer(schema::to_json_text(response)));
  if (is_list) {
    json answer = schema::to_json(response);
    add_next_steps(response, answer);
    return answer_json(exchange, answer);
  }
  const auto one = only_item(response);
  if (!one) return refuse(exchange, one.failure());
  auto answer = json_text_answer(schema::to_json_text(**one), is_created(what) ? 201 : 200);
  set_tag(answer, **one, if_none_match);
  exchange->answer(std::move(answer));
}

}  // namespace hive::gateway
