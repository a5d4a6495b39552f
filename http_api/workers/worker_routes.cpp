#include "http_api/workers/worker_routes.hpp"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include <google/protobuf/empty.pb.h>
#include <nlohmann/json.hpp>

#include "base/random.hpp"
#include "base/text.hpp"
#include "base/utf8.hpp"
#include "client/calls/request_caller.hpp"
#include "client/calls/text_rules.hpp"
#include "http_api/requests/extra_routes.hpp"
#include "http_api/requests/item_requests.hpp"
#include "http_api/requests/problem.hpp"
#include "http_api/workers/report_list.hpp"
#include "wire/schema/message_json.hpp"

namespace hive::gateway {
namespace {

using json = nlohmann::ordered_json;
using session_step = worker_routes::session_step;
using std::chrono::milliseconds;

/// Until it is answered only its connection tells whether the worker lives.
constexpr milliseconds claim_wait_max{20'000};
constexpr std::size_t claim_tasks_max = 4'096;
constexpr std::size_t sessions_max = 10'000;
constexpr std::size_t step_bytes_max = 128;  // of the name of a hung step

std::string new_session_id() {
  constexpr std::string_view digits = "0123456789abcdefghjkmnpqrstvwxyz";
  std::string id = "session-";
  for (int word = 0; word < 2; ++word) {
    std::uint64_t left = system_random();
    for (int digit = 0; digit < 12; ++digit, left >>= 5U) id += digits[left & 31U];
  }
  return id;
}

/// Reads a body that has no members other than these.
result<void> read_members(const api_call& call, decltype(schema::read_options::extras) members) {
  schema::read_options options;
  options.extras = std::move(members);
  google::protobuf::Empty rest;
  return schema::read_json(body_of(call.request), rest, options);
}

/// An integer from its JSON text; nothing if the text is empty.
result<std::optional<std::uint64_t>> read_integer(std::string_view text, const char* field, std::uint64_t least,
                                                  std::uint64_t most) {
  if (text.empty()) return std::optional<std::uint64_t>{};
  const auto number = parse_number<std::uint64_t>(text);
  if (number && *number >= least && *number <= most) return number;
  return error{errc::invalid_argument,
               "must be an integer from " + std::to_string(least) + " to " + std::to_string(most), field};
}

/// Reads JSON text, unless it is empty, into the list `field` of `message`.
result<void> read_member_list(std::string_view text, google::protobuf::Message& message, const char* field,
                              std::size_t most) {
  if (text.empty()) return {};
  const auto read = schema::read_json_list(text, message, *message.GetDescriptor()->FindFieldByName(field), most);
  return read ? read : schema::error_within(field, read.failure());
}

/// What the worker says that it holds; nothing if the text is empty.
result<std::optional<held_list>> read_running(std::string_view text) {
  if (text.empty()) return std::optional<held_list>{};
  v1::HeartbeatRequest beat;
  if (auto read = read_member_list(text, beat, "running", claim_tasks_max); !read) return read.failure();
  return std::optional(std::move(*beat.mutable_running()));
}

/// The worker's hung handlers; nothing if the text is empty.
result<std::optional<hung_list>> read_hung(std::string_view text) {
  if (text.empty()) return std::optional<hung_list>{};
  v1::HeartbeatRequest beat;
  if (auto read = read_member_list(text, beat, "hung", claim_tasks_max); !read) return read.failure();
  if (auto checked = check_texts(beat); !checked) return checked.failure();
  for (auto& one : *beat.mutable_hung()) one.set_step(std::string{cut_utf8(one.step(), step_bytes_max)});
  return std::optional(std::move(*beat.mutable_hung()));
}

void append_attempts(const std::vector<v1::TaskAttempt>& attempts, std::string& text) {
  text += '[';
  for (const auto& one : attempts) text.append(text.back() == '[' ? "" : ",").append(schema::to_json_text(one));
  text += ']';
}

void append_tasks(const work& taken, std::string& text) {
  text += R"("tasks":[)";
  for (const auto* one : taken.tasks) text.append(text.back() == '[' ? "" : ",").append(schema::to_json_text(*one));
  text += ']';
}

void append_news(const work& taken, std::string& text) {
  append_attempts(taken.canceled, text.append(R"("cancel":)"));
  text.append(R"(,"is_draining":)").append(taken.is_draining ? "true" : "false");
}

/// Answers with `to_text(reply, taken)`. Both arguments are valid only during this call, so a large answer gets copies.
template <class ToText>
void answer_worker(json_pool& pool, const http::exchange_ptr& exchange, const v1::ReportTasksResponse& reply,
                   const work& taken, ToText to_text) {
  std::size_t bytes = reply.ByteSizeLong();
  for (const auto* one : taken.tasks) bytes += one->ByteSizeLong();
  if (bytes <= json_pool::small_bytes_max) return exchange->answer(json_text_answer(to_text(reply, taken)));
  std::vector<v1::TaskAssignment> tasks;
  tasks.reserve(taken.tasks.size());
  for (const auto* one : taken.tasks) tasks.push_back(*one);
  pool.run(bytes, exchange, json_pool::when_full::run_here,
           [exchange, to_text, reply, kept = taken, tasks = std::move(tasks)]() mutable {
             for (std::size_t i = 0; i < tasks.size(); ++i) kept.tasks[i] = &tasks[i];
             exchange->answer(json_text_answer(to_text(reply, kept)));
           });
}

std::string claim_text(const v1::ReportTasksResponse&, const work& taken) {
  std::string text = "{";
  append_tasks(taken, text);
  text += ',';
  append_news(taken, text);
  text += '}';
  return text;
}

result<v1::RegisterWorkerRequest> read_registration(const api_call& call) {
  std::string_view running;
  std::string_view incarnation_text;
  schema::read_options options;
  options.bytes_max = request_limits{}.message_bytes_max;
  options.extras = {{"running", &running}, {"incarnation", &incarnation_text}};
  v1::RegisterWorkerRequest request;
  v1::WorkerSpec& spec = *request.mutable_spec();
  if (auto read = schema::read_json(body_of(call.request), spec, options); !read) return read.failure();
  if (auto read = read_member_list(running, request, "running", claim_tasks_max); !read) return read.failure();
  // Like every 64-bit integer, it may be written as a string.
  if (incarnation_text.size() > 2 && incarnation_text.starts_with('"'))
    incarnation_text = incarnation_text.substr(1, incarnation_text.size() - 2);
  const auto incarnation = read_integer(incarnation_text, "incarnation", 0, ~std::uint64_t{0});
  if (!incarnation) return incarnation.failure();
  if (auto checked = check_texts(spec); !checked) return checked.failure();
  if (spec.slots() == 0) spec.set_slots(1);
  // By it the node tells a worker that comes back from one that was started anew and has nothing of what it held.
  spec.set_incarnation(*incarnation ? **incarnation : system_random());
  request.add_on_behalf_of(call.who.subject());
  set_request_caller(request, scoped_caller(call.who));
  return request;
}

result<session_step> read_claim(api_call& call) {
  const auto wait = take_duration(call.query, "wait");
  if (!wait) return wait.failure();
  std::string_view most_text;
  std::string_view running;
  if (auto read = read_members(call, {{"max", &most_text}, {"running", &running}}); !read) return read.failure();
  const auto most = read_integer(most_text, "max", 1, claim_tasks_max);
  if (!most) return most.failure();
  auto held = read_running(running);
  if (!held) return held.failure();
  return session_step{
      [exchange = call.exchange, held = std::move(*held), most = most->value_or(claim_tasks_max),
       wait = std::min(wait->value_or(claim_wait_max), claim_wait_max)](const auto& worker, const json_pool_ptr& pool) {
        const auto number = worker->claim(held, most, wait, [pool, exchange](const work& taken) {
          answer_worker(*pool, exchange, {}, taken, claim_text);
        });
        exchange->on_gone([weak = std::weak_ptr<remote_worker>(worker), number] {
          if (const auto asked = weak.lock()) asked->forget_claim(number);
        });
      }};
}

result<session_step> read_heartbeat(api_call& call) {
  std::string_view running;
  std::string_view hung_text;
  std::string_view blocked;
  if (auto read = read_members(call, {{"running", &running}, {"hung", &hung_text}, {"is_blocked", &blocked}}); !read)
    return read.failure();
  auto held = read_running(running);
  if (!held) return held.failure();
  auto hung = read_hung(hung_text);
  if (!hung) return hung.failure();
  if (!blocked.empty() && blocked != "true" && blocked != "false")
    return error{errc::invalid_argument, "must be true or false", "is_blocked"};
  return session_step{[exchange = call.exchange, held = std::move(*held), hung = std::move(*hung),
                       is_blocked = blocked == "true"](const auto& worker, const json_pool_ptr&) {
    std::string text = "{";
    append_news(worker->beat(held), text);
    worker->set_health(hung, is_blocked);
    append_attempts(worker->list_ended(), text.append(R"(,"ended":)"));
    text.append(R"(,"should_move":)").append(worker->is_cut_off() ? "true}" : "false}");
    exchange->answer(json_text_answer(std::move(text)));
  }};
}

void answer_reports(json_pool& pool, const http::exchange_ptr& exchange, const v1::ReportTasksResponse& reply,
                    const work& taken, bool has_claimed) {
  answer_worker(pool, exchange, reply, taken, [has_claimed](const v1::ReportTasksResponse& items, const work& next) {
    std::string text = schema::to_json_text(items);
    if (!has_claimed) return text;
    text.back() = ',';  // the object always has its list of items
    append_tasks(next, text);
    text += '}';
    return text;
  });
}

result<session_step> read_reports(api_call& call) {
  const auto claim = read_integer(take_field(call.query, "claim"), "claim", 0, claim_tasks_max);
  if (!claim) return claim.failure();
  std::string_view list;
  schema::read_options options;
  options.extras = {{"reports", &list}};
  v1::ReportTasksRequest request;
  if (auto read = schema::read_json(body_of(call.request), request, options); !read) return read.failure();
  // The session in the path sets these two.
  if (request.worker_id() != 0) return error{errc::invalid_argument, "unknown field", "worker_id"};
  if (request.session() != 0) return error{errc::invalid_argument, "unknown field", "session"};
  auto reports = report_list::read(list, request);
  if (!reports) return reports.failure();
  if (request.prefetch() > claim_tasks_max)
    return error{errc::invalid_argument, "must be at most " + std::to_string(claim_tasks_max), "prefetch"};
  request.add_on_behalf_of(call.who.subject());
  return session_step{[exchange = call.exchange, request = std::move(request), most = claim->value_or(0),
                       reports = std::move(*reports)](const auto& worker, const json_pool_ptr& pool) mutable {
    auto on_reply = [pool, exchange, most, sent = std::move(reports)](const auto& reply, const work& taken) {
      if (!reply) return refuse(exchange, reply.failure());
      if (sent.is_complete(*reply)) return answer_reports(*pool, exchange, *reply, taken, most > 0);
      answer_reports(*pool, exchange, sent.complete(*reply), taken, most > 0);
    };
    worker->report(std::move(request), most, std::move(on_reply));
  }};
}

result<session_step> read_drain(api_call& call) {
  return session_step{[exchange = call.exchange](const auto& worker, const json_pool_ptr&) {
    worker->drain();
    answer_json(exchange, json::object());
  }};
}

result<session_step> read_closing(api_call& call) {
  const auto named = take_field(call.query, "blocker");
  const auto blocker = named.empty() ? result<task_id>{task_id{}} : parse_task_id(named, "blocker");
  if (!blocker) return blocker.failure();
  return session_step{[exchange = call.exchange, task = *blocker](const auto& worker, const json_pool_ptr&) {
    worker->leave(task.value);
    answer_json(exchange, json::object());
  }};
}

}  // namespace

worker_routes::worker_routes(api& routes) : node_(routes.node()), pool_(routes.pool()) {
  const auto opening = [this](const api_call& call) {
    auto request = read_registration(call);
    if (!request) return refuse(call.exchange, request.failure());
    const std::string_view markers = call.request.header("Hive-Markers");
    if (!markers.empty() && markers != "keep" && markers != "resolve")
      return refuse(call.exchange, {errc::invalid_argument, "must be keep or resolve", "Hive-Markers"});
    node_->connection().shared().post([this, request = std::move(*request), keeps_markers = markers == "keep",
                                       opener = session_owner{call.who},
                                       exchange = call.exchange] { open(request, keeps_markers, opener, exchange); });
  };
  routes.add("POST /sessions", opening, scopes::kept, "RegisterWorker");
  routes.add("POST /sessions/{session_id}/claim", in_session(read_claim), scopes::kept, "ReportTasks");
  routes.add("POST /sessions/{session_id}/reports", in_session(read_reports), scopes::kept, "ReportTasks");
  routes.add("POST /sessions/{session_id}/heartbeat", in_session(read_heartbeat), scopes::kept, "ReportTasks");
  routes.add("POST /sessions/{session_id}/drain", in_session(read_drain), scopes::kept, "ReportTasks");
  routes.add("DELETE /sessions/{session_id}", in_session(read_closing), scopes::kept, "RegisterWorker");
}

void worker_routes::end_all() {
  while (!workers_.empty()) workers_.begin()->second.worker->end({errc::unavailable, "the node is stopping", {}});
}

std::shared_ptr<remote_worker> worker_routes::find_session(const std::string& id, const session_owner& caller) const {
  const auto found = workers_.find(id);
  return found != workers_.end() && caller.may_use(found->second.opener) ? found->second.worker : nullptr;
}

silence_clock::hold worker_routes::hold_session_of(std::string_view path, const gate::identity& who) const {
  constexpr std::string_view sessions = "/api/v1/sessions/";
  if (!path.starts_with(sessions)) return nullptr;
  path.remove_prefix(sessions.size());
  const auto worker = find_session(std::string{path.substr(0, path.find('/'))}, session_owner{who});
  return worker ? worker->take_hold() : nullptr;
}

api::handler worker_routes::in_session(result<session_step> (*read_step)(api_call&)) {
  return [this, read_step](api_call call) {
    node_->connection().shared().post([this, step = read_step(call), id = call.path.front().second,
                                       caller = session_owner{call.who}, exchange = call.exchange] {
      const auto worker = find_session(id, caller);
      if (!worker)
        return refuse(
            exchange,
            {errc::not_found, "no such session on this node; open a new one and list the tasks that are still running",
             "session_id"});
      if (!step) return refuse(exchange, step.failure());
      (*step)(worker, pool_);
    });
  };
}

void worker_routes::end_sessions(const std::string& name,
                                 const std::function<bool(const std::string& id, const session&)>& is_over) {
  std::vector<std::shared_ptr<remote_worker>> ended;
  for (auto at = by_name_.lower_bound({name, {}}); at != by_name_.end() && at->first == name; ++at) {
    const session& one = workers_.at(at->second);
    if (is_over(at->second, one)) ended.push_back(one.worker);
  }
  for (const auto& worker : ended) worker->end();
}

void worker_routes::open(v1::RegisterWorkerRequest request, bool keeps_markers, const session_owner& opener,
                         const http::exchange_ptr& exchange) {
  const std::string name = request.spec().name();
  // Whether this caller may replace the session of another one is for the node to say.
  const auto end_own_sessions = [&](bool is_opening) {
    end_sessions(name, [&](const std::string&, const session& one) {
      return one.opener == opener && one.worker->is_opening() == is_opening;
    });
  };
  // The answer to an earlier try may have been lost: nobody knows that session.
  end_own_sessions(/*is_opening=*/true);
  // During an upgrade, a worker offers these again and again. A refusal must not disturb the session that it has.
  const bool may_be_refused = !request.spec().version().empty() || !request.spec().workflows().empty();
  if (!may_be_refused || workers_.size() >= sessions_max) end_own_sessions(/*is_opening=*/false);
  if (workers_.size() >= sessions_max)
    return refuse(exchange, {errc::resource_exhausted,
                             "this node has reached its limit of " + std::to_string(sessions_max) + " sessions",
                             {}});
  const std::string id = new_session_id();
  const auto forget = [this, id, name] {
    by_name_.erase({name, id});
    workers_.erase(id);
  };
  const auto worker =
      std::make_shared<remote_worker>(node_, std::move(request), forget, marker_policy{keeps_markers, pool_});
  workers_.emplace(id, session{worker, opener});
  by_name_.emplace(name, id);
  worker->start([this, id, name, exchange](const result<v1::RegisterWorkerResponse>& reply) {
    if (!reply) return refuse(exchange, reply.failure());
    end_sessions(
        name, [&id](const std::string& other, const session& one) { return other != id && !one.worker->is_opening(); });
    json answer{{"session_id", id}};
    answer.update(schema::to_json(*reply));
    answer_json(exchange, answer, 201);
  });
}

}  // namespace hive::gateway
