#include "http_api/workers/worker_routes.hpp"

#include <algorithm>
#include <charconv>
#include <iterator>
#include <optional>
#include <utility>
#include <vector>

#include <google/protobuf/empty.pb.h>
#include <spdlog/logger.h>
#include <nlohmann/json.hpp>

#include "base/random.hpp"
#include "client/calls/text_rules.hpp"
#include "config/logging.hpp"
#include "http_api/requests/extra_routes.hpp"
#include "http_api/requests/item_requests.hpp"
#include "http_api/requests/problem.hpp"
#include "wire/schema/message_json.hpp"

namespace hive::gateway {
namespace {

using json = nlohmann::ordered_json;
using std::chrono::milliseconds;

constexpr milliseconds sweep_interval{500};
/// Until it is answered only its connection tells whether the worker lives.
constexpr milliseconds claim_wait_max{20'000};
constexpr std::size_t claim_tasks_max = 4'096;
constexpr std::size_t sessions_max = 10'000;
constexpr std::size_t reports_max = 1'000;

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
  std::uint64_t number = 0;
  const auto [end, code] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (code == std::errc{} && end == text.data() + text.size() && number >= least && number <= most)
    return std::optional(number);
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
  return std::optional(held_list(beat.running().begin(), beat.running().end()));
}

template <class Message>
json list_json(const std::vector<Message>& messages) {
  json list = json::array();
  for (const auto& one : messages) list.push_back(schema::to_json(one));
  return list;
}

void answer_work(const http::exchange_ptr& exchange, const work& taken) {
  answer_json(exchange, json{{"tasks", list_json(taken.tasks)},
                             {"cancel", list_json(taken.canceled)},
                             {"is_draining", taken.is_draining}});
}

void claim(const std::shared_ptr<remote_worker>& worker, api_call call) {
  const auto wait = take_duration(call.query, "wait");
  if (!wait) return refuse(call.exchange, wait.failure());
  std::string_view most_text;
  std::string_view running;
  if (auto read = read_members(call, {{"max", &most_text}, {"running", &running}}); !read)
    return refuse(call.exchange, read.failure());
  const auto most = read_integer(most_text, "max", 1, claim_tasks_max);
  if (!most) return refuse(call.exchange, most.failure());
  const auto held = read_running(running);
  if (!held) return refuse(call.exchange, held.failure());
  const auto number =
      worker->claim(*held, most->value_or(claim_tasks_max), std::min(wait->value_or(claim_wait_max), claim_wait_max),
                    [exchange = call.exchange](const work& taken) { answer_work(exchange, taken); });
  call.exchange->on_gone([weak = std::weak_ptr(worker), number] {
    if (const auto asked = weak.lock()) asked->forget_claim(number);
  });
}

void beat(const std::shared_ptr<remote_worker>& worker, api_call call) {
  std::string_view running;
  if (auto read = read_members(call, {{"running", &running}}); !read) return refuse(call.exchange, read.failure());
  const auto held = read_running(running);
  if (!held) return refuse(call.exchange, held.failure());
  const auto taken = worker->beat(*held);
  answer_json(call.exchange, json{{"cancel", list_json(taken.canceled)},
                                  {"is_draining", taken.is_draining},
                                  {"should_move", worker->is_cut_off()}});
}

void report(const std::shared_ptr<remote_worker>& worker, api_call call) {
  std::string_view prefetch_text;
  std::string_view list;
  if (auto read = read_members(call, {{"prefetch", &prefetch_text}, {"reports", &list}}); !read)
    return refuse(call.exchange, read.failure());
  const auto prefetch = read_integer(prefetch_text, "prefetch", 0, claim_tasks_max);
  if (!prefetch) return refuse(call.exchange, prefetch.failure());
  v1::ReportTasksRequest asked;
  if (auto read = read_member_list(list, asked, "reports", reports_max); !read)
    return refuse(call.exchange, read.failure());
  auto& reports = *asked.mutable_reports();
  worker->report(
      std::vector<v1::TaskReport>(std::make_move_iterator(reports.begin()), std::make_move_iterator(reports.end())),
      static_cast<std::uint32_t>(prefetch->value_or(0)),
      [exchange = call.exchange](const result<v1::ReportTasksResponse>& reply) {
        if (!reply) return refuse(exchange, reply.failure());
        answer_json(exchange, *reply);
      });
}

void drain(const std::shared_ptr<remote_worker>& worker, api_call call) {
  worker->drain();
  answer_json(call.exchange, json::object());
}

}  // namespace

void worker_routes::add_to(api& routes) {
  const auto with_session = [this](session_handler answer) {
    return [self = shared_from_this(), answer](api_call call) { self->serve(std::move(call), answer); };
  };
  routes.add(
      "POST /sessions", [self = shared_from_this()](const api_call& call) { self->open(call); }, "RegisterWorker");
  routes.add("POST /sessions/{session_id}/claim", with_session(claim), "ReportTasks");
  routes.add("POST /sessions/{session_id}/reports", with_session(report), "ReportTasks");
  routes.add("POST /sessions/{session_id}/heartbeat", with_session(beat), "ReportTasks");
  routes.add("POST /sessions/{session_id}/drain", with_session(drain), "ReportTasks");
  routes.add(
      "DELETE /sessions/{session_id}", [self = shared_from_this()](const api_call& call) { self->close(call); },
      "RegisterWorker");
}

void worker_routes::open(const api_call& call) {
  std::string_view running_text;
  std::string_view incarnation_text;
  schema::read_options options;
  options.bytes_max = request_limits{}.message_bytes_max;
  options.extras = {{"running", &running_text}, {"incarnation", &incarnation_text}};
  v1::WorkerSpec spec;
  if (auto read = schema::read_json(body_of(call.request), spec, options); !read)
    return refuse(call.exchange, read.failure());
  const auto running = read_running(running_text);
  if (!running) return refuse(call.exchange, running.failure());
  const auto incarnation = read_integer(incarnation_text, "incarnation", 0, ~std::uint64_t{0});
  if (!incarnation) return refuse(call.exchange, incarnation.failure());
  if (auto checked = check_texts(spec); !checked) return refuse(call.exchange, checked.failure());
  if (spec.slots() == 0) spec.set_slots(1);
  // By it the node tells a worker that comes back from one that was started anew and has nothing of what it held.
  spec.set_incarnation(*incarnation ? **incarnation : system_random());
  const auto worker =
      std::make_shared<remote_worker>(node_, std::move(spec), running->value_or(held_list{}), call.who.subject());
  const std::string id = new_session_id();
  std::shared_ptr<remote_worker> replaced;
  {
    const std::lock_guard lock(mutex_);
    // The answer to an earlier try may have been lost: nobody knows that session.
    if (const auto known = sessions_.find(worker->name()); known != sessions_.end()) replaced = forget(known->second);
    if (workers_.size() >= sessions_max)
      return refuse(call.exchange, {errc::resource_exhausted,
                                    "this node has reached its limit of " + std::to_string(sessions_max) + " sessions",
                                    {}});
    workers_.emplace(id, worker);
    sessions_.emplace(worker->name(), id);
  }
  if (replaced) replaced->give_up();
  worker->start(
      [weak = weak_from_this(), id, exchange = call.exchange](const result<v1::RegisterWorkerResponse>& reply) {
        if (reply) {
          json answer{{"session_id", id}};
          answer.update(schema::to_json(*reply));
          return answer_json(exchange, answer, 201);
        }
        refuse(exchange, reply.failure());
        const auto self = weak.lock();
        if (!self) return;
        std::shared_ptr<remote_worker> refused;
        {
          const std::lock_guard lock(self->mutex_);
          refused = self->forget(id);
        }
        if (refused && !refused->is_over()) refused->end();
      });
}

std::shared_ptr<remote_worker> worker_routes::find(const std::string& id) {
  const std::lock_guard lock(mutex_);
  const auto found = workers_.find(id);
  return found == workers_.end() || found->second->is_over() ? nullptr : found->second;
}

std::shared_ptr<remote_worker> worker_routes::forget(const std::string& id) {
  const auto found = workers_.find(id);
  if (found == workers_.end()) return nullptr;
  auto worker = std::move(found->second);
  workers_.erase(found);
  sessions_.erase(worker->name());
  return worker;
}

void worker_routes::serve(api_call call, session_handler answer) {
  const auto worker = find(call.path.front().second);
  if (!worker)
    return refuse(
        call.exchange,
        {errc::not_found, "no such session on this node; open a new one and list the tasks that are still running",
         "session_id"});
  answer(worker, std::move(call));
}

void worker_routes::close(const api_call& call) {
  std::shared_ptr<remote_worker> worker = find(call.path.front().second);
  if (!worker) return refuse(call.exchange, {errc::not_found, "no such session on this node", "session_id"});
  {
    const std::lock_guard lock(mutex_);
    forget(call.path.front().second);
  }
  worker->end();
  answer_json(call.exchange, json::object());
}

void worker_routes::start() {
  node_->timers().after(sweep_interval, [weak = weak_from_this()] {
    const auto self = weak.lock();
    if (!self) return;
    self->sweep();
    self->start();
  });
}

void worker_routes::sweep() {
  std::vector<std::shared_ptr<remote_worker>> silent;
  {
    const std::lock_guard lock(mutex_);
    for (auto at = workers_.begin(); at != workers_.end();) {
      if (!at->second->is_over() && at->second->silence() <= at->second->grace()) {
        ++at;
        continue;
      }
      sessions_.erase(at->second->name());
      silent.push_back(std::move(at->second));
      at = workers_.erase(at);
    }
  }
  for (const auto& one : silent) {
    if (!one->is_over())
      config::logger("worker")->warn("the session of a silent HTTP worker has ended name=\"{}\" grace_ms={}",
                                     one->name(), one->grace().count());
  }
}

}  // namespace hive::gateway
