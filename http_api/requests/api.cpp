#include "http_api/requests/api.hpp"

#include <algorithm>
#include <utility>

#include <nlohmann/json.hpp>

#include "base/ids.hpp"
#include "base/text.hpp"
#include "client/calls/call_identity.hpp"
#include "client/calls/request_caller.hpp"
#include "hive/v1/token.pb.h"
#include "hive/v1/webhook.pb.h"
#include "http_api/requests/added_headers.hpp"
#include "http_api/requests/call_header.hpp"
#include "http_api/requests/extra_routes.hpp"
#include "http_api/requests/item_requests.hpp"
#include "http_api/requests/plan_file_body.hpp"
#include "http_api/requests/problem.hpp"
#include "http_api/requests/sending.hpp"
#include "wire/schema/access.hpp"
#include "wire/schema/message_json.hpp"

namespace hive::gateway {
namespace {

constexpr std::string_view base_path = "/api/v1";

std::string joined(std::vector<std::string> names) {
  std::sort(names.begin(), names.end());
  names.erase(std::unique(names.begin(), names.end()), names.end());
  return join(names);
}

void refuse_method(const http::exchange_ptr& exchange, std::vector<std::string> methods) {
  if (std::find(methods.begin(), methods.end(), "GET") != methods.end()) methods.emplace_back("HEAD");
  const std::string allowed = joined(std::move(methods));
  auto answer = problem_answer(405, {errc::invalid_argument, "this path only allows " + allowed, {}});
  answer.headers.push_back({"Allow", allowed});
  exchange->answer(std::move(answer));
}

/// Decodes path, query and the timeout.
result<void> read_fields(api_call& call) {
  for (auto& [name, text] : call.path) {
    auto decoded = decode_url(text, false);
    if (!decoded) return decoded.failure();
    text = std::move(*decoded);
  }
  auto query = parse_query(call.request.query);
  if (!query) return query.failure();
  call.query = std::move(*query);
  const auto timeout = take_duration(call.query, "timeout");
  if (!timeout) return timeout.failure();
  call.timeout = timeout->value_or(std::chrono::milliseconds{0});
  return {};
}

/// Whether the request can answer an approval, for which the caller's claims count.
bool takes_claims(const google::protobuf::Descriptor* request) {
  return request == v1::ApproveTaskRequest::descriptor() || request == v1::AnswerStepRequest::descriptor() ||
         request == v1::UpdateTaskStatusesRequest::descriptor() || request == v1::RerunPlanRequest::descriptor();
}

/// The node asks on behalf of whoever asks it, and within that caller's scope.
void set_asker(google::protobuf::Message& request, const admitted_caller& who) {
  const auto* const field = request.GetDescriptor()->FindFieldByName("on_behalf_of");
  if (field != nullptr) request.GetReflection()->AddString(&request, field, who.subject());
  if (who.has_scope() || !who.claims.empty())
    set_request_caller(request, takes_claims(request.GetDescriptor()) ? schema::caller_of(who) : scoped_caller(who));
  if (auto* const create = dynamic_cast<v1::CreateTaskTokenRequest*>(&request)) {
    create->mutable_token_creator()->set_secret_hash(who.secret_hash);
    create->mutable_token_creator()->set_expires_unix_ms(who.expires_unix_ms);
  }
}

/// Webhook URLs often contain secrets, and the node sees only the API's own role.
void hide_secrets(google::protobuf::Message& request, role_set roles) {
  auto* const list = dynamic_cast<v1::ListWebhooksRequest*>(&request);
  if (list != nullptr && !roles.has_any_of(role::operator_ | role::admin | role::node)) list->set_mask_urls(true);
}

/// Whether the node may keep the request until it has news.
bool asks_to_wait(const google::protobuf::Message& request) {
  const auto* const field = request.GetDescriptor()->FindFieldByName("wait_ms");
  return field != nullptr && request.GetReflection()->HasField(request, field);
}

/// Puts a stream or a waiting read under the watch. False: the node has no leader, and the request has been answered.
bool admit_wait(leader_watch& watch, const api_call& call) {
  const auto has = [&call](std::string_view name, std::string_view value = {}) {
    return std::ranges::any_of(call.query,
                               [&](const auto& one) { return one.first == name && one.second.starts_with(value); });
  };
  const http::request& request = call.request;
  const bool is_stream = request.header("Accept").find("text/event-stream") != std::string_view::npos;
  if (!is_stream && !has("wait") && !has("wait_ms") && !request.path.ends_with("/v1/tasks/wait")) return true;
  const auto why = watch.refusal();
  if (!why) watch.add(call.exchange);
  if (!why || has("with_status", "true")) return true;  // the dashboard must be able to show the outage
  // An EventSource, which sends these headers, never reconnects after an error status.
  if (is_stream && (request.count_headers("Last-Event-ID") > 0 || request.header("Cache-Control") == "no-cache"))
    call.exchange->answer({200, "text/event-stream", "retry: 1000\n\n", {{"Cache-Control", "no-store"}}});
  else
    refuse(call.exchange, *why);
  return false;
}

/// What a node says, with the field as JSON has it: times are called otherwise there.
error named_as_in_json(error failure) {
  constexpr std::string_view time_ending = "_unix_ms";
  std::string& field = failure.field;
  if (field.ends_with(time_ending)) field.replace(field.size() - time_ending.size(), time_ending.size(), "_at");
  return failure;
}

/// A failure of this operation. A spec that is only a part of the body, beside other fields, is named.
void refuse_call(const http::exchange_ptr& exchange, const schema::operation& what, error failure) {
  std::string& field = failure.field;
  const bool is_part =
      field.starts_with("spec.") && message_item(what) == nullptr && what.request->FindFieldByName("spec") != nullptr;
  if (is_part) field.insert(0, "spec.");  // which problem_answer takes for the whole body, and leaves out
  refuse(exchange, failure);
}

/// The part of the path that should be a worker's id and is none; nullptr: there is no such part.
std::string* find_worker_name(api_call& call) {
  for (auto& [name, text] : call.path) {
    if (name == "worker_id" && !parse_worker_id(text)) return &text;
  }
  return nullptr;
}

}  // namespace

void refuse(const http::exchange_ptr& exchange, const error& failure) { exchange->answer(problem_answer(failure)); }

error closed_to_scopes(const std::string& what) {
  return {errc::permission_denied, what + " cannot be limited to a scope; use a token or certificate without one", {}};
}

http::answer json_text_answer(std::string text, unsigned status) {
  return {status, "application/json", std::move(text) + "\n", {}};
}

http::answer json_answer(const nlohmann::ordered_json& value, unsigned status) {
  return json_text_answer(schema::json_text(value), status);
}

void answer_json(const http::exchange_ptr& exchange, const nlohmann::ordered_json& value, unsigned status) {
  exchange->answer(json_answer(value, status));
}

api::api(std::shared_ptr<channel> node, std::shared_ptr<channel> waiting, std::shared_ptr<channel> own,
         json_pool_ptr pool, request_limits limits)
    : node_(std::move(node)),
      waiting_(std::move(waiting)),
      own_(std::move(own)),
      pool_(std::move(pool)),
      limits_(limits) {
  watch_->look();
  for (const auto& one : schema::operations()) {
    if (one.rules.http().empty()) continue;
    add(
        one.rules.http(), [this, &one](api_call asked) { call(one, std::move(asked)); }, scopes::kept);
  }
}

void api::add(std::string_view route, handler answer, scopes handling, std::string_view like) {
  for (const auto& one : schema::operations()) {
    if (like.empty() ? one.rules.http() == route : one.name == like)
      return routes_.add(route, {&one, std::move(answer), handling});
  }
  throw std::logic_error("no access rule for " + std::string(route));
}

result<operation_request> api::read_request(const schema::operation& what, const api_call& asked) const {
  auto request = make_request(what, asked, limits_);
  if (!request) return request;
  set_asker(*request->message, asked.who);
  hide_secrets(*request->message, asked.who.roles);
  auto identity = read_call_identity(what, asked);
  if (!identity) return identity.failure();
  if (!identity->id().empty()) {
    identity->set_sent_unix_ms(node_->connection().log_time().now_unix_ms());
    set_call_identity(*request->message, *identity);
  }
  request->is_abandoned = [exchange = asked.exchange] { return exchange->is_gone(); };
  return request;
}

void api::call(const schema::operation& what, api_call asked) const {
  if (find_worker_name(asked) != nullptr) return find_worker(what, std::move(asked));
  if (what.request == v1::CreateTaskTokenRequest::descriptor())
    asked.exchange = with_headers(std::move(asked.exchange), {{"Cache-Control", "no-store"}});
  if (auto wrapped = wrap_plan_file(what, asked); !wrapped) return refuse(asked.exchange, wrapped.failure());
  auto request = read_request(what, asked);
  if (!request) return refuse_call(asked.exchange, what, request.failure());
  const auto& asked_node = what.rules.kind() == v1::Operation::NODE ? own_
                           : asks_to_wait(*request->message)        ? waiting_
                                                                    : node_;
  response_callback done = [&what, pool = pool_, exchange = asked.exchange, is_list = request->is_list,
                            known = std::string(asked.request.header("If-None-Match"))](result<message_ptr> response) {
    if (!response) return refuse_call(exchange, what, named_as_in_json(response.failure()));
    const std::size_t bytes = what.rules.raw_response().empty() ? json_pool::size_of(**response) : 0;
    const bool is_read = what.rules.kind() == v1::Operation::READ;
    pool->run(bytes, exchange, is_read ? json_pool::when_full::refuse : json_pool::when_full::run_here,
              [&what, exchange, is_list, known, message = std::move(*response)] {
                answer_response(exchange, what, *message, is_list, known);
              });
  };
  send_request(asked_node, what, std::move(*request), asked.timeout, std::move(done));
}

void api::call_again(const schema::operation& what, api_call asked) const {
  const std::size_t bytes = asked.request.body.size();
  const auto exchange = asked.exchange;
  pool_->run(
      bytes, exchange, json_pool::when_full::refuse,
      [self = shared_from_this(), &what, asked = std::move(asked)]() mutable { self->call(what, std::move(asked)); });
}

void api::find_worker(const schema::operation& what, api_call asked) const {
  v1::GetWorkerRequest request;
  request.set_name(*find_worker_name(asked));
  set_request_caller(request, scoped_caller(asked.who));
  const auto kept = std::make_shared<api_call>(std::move(asked));
  node_->start(
      std::move(request), repeat::always,
      [weak = weak_from_this(), &what, kept](const result<v1::GetWorkerResponse>& found) {
        const auto self = weak.lock();
        if (!self) return;  // the gateway has ended
        if (!found && found.failure().code == errc::not_found)
          return refuse_every_try(*self->node_, what, *kept, found.failure());
        if (!found) return refuse(kept->exchange, found.failure());
        *find_worker_name(*kept) = to_string(worker_id{found->worker().id()});
        self->call_again(what, std::move(*kept));
      },
      kept->timeout);
}

void api::handle(http::request request, const http::exchange_ptr& exchange, admitted_caller who) const {
  const std::string_view path = request.path;
  if (!path.starts_with(base_path) || (path.size() > base_path.size() && path[base_path.size()] != '/'))
    return exchange->answer(problem_answer({errc::not_found, "not found; the API is at /api/v1", {}}));
  auto found = routes_.find(request.method == "HEAD" ? "GET" : request.method, path.substr(base_path.size()));
  if (found.target == nullptr && !found.methods.empty()) return refuse_method(exchange, found.methods);
  if (found.target == nullptr)
    return exchange->answer(problem_answer({errc::not_found, "no such resource: " + request.path, {}}));
  if (auto allowed = schema::authorize(who, *found.target->like); !allowed) return refuse(exchange, allowed.failure());
  if (who.has_scope() && found.target->handling != scopes::kept)
    return refuse(exchange, closed_to_scopes(request.path));
  api_call call{std::move(request), exchange, std::move(found.fields), {}, {}, std::move(who)};
  if (auto read = read_fields(call); !read) return refuse(exchange, read.failure());
  if (call.who.has_task_token) take_field(call.query, task_token_parameter);
  if (found.target->like->rules.kind() == v1::Operation::READ && !admit_wait(*watch_, call)) return;
  found.target->answer(std::move(call));
}

}  // namespace hive::gateway
