// How the gateway starts and stops. What it does with a request is in dispatch.cpp.
#include "http_api/gateway.hpp"

#include <future>
#include <limits>
#include <thread>
#include <utility>
#include <vector>

#include <spdlog/spdlog.h>

#include "client/network/runtime.hpp"
#include "config/logging.hpp"
#include "http_api/messages/message_routes.hpp"
#include "http_api/requests/extra_routes.hpp"
#include "wire/gate/acceptor/log_limit.hpp"
#include "wire/gate/access/local_peer.hpp"

namespace hive::gateway {
namespace {

/// Never destroyed: the last reference could be dropped on one of its own threads.
std::shared_ptr<runtime> make_runtime(runtime::host node) {
  static auto* const kept = new std::vector<std::shared_ptr<runtime>>;
  return kept->emplace_back(std::make_shared<runtime>(std::move(node)));
}

/// To this node alone, whether it leads or not. prefer = "any" would go to another one once this one was late.
std::shared_ptr<channel> reach_own_node(const config::client_config& client, const std::shared_ptr<runtime>& shared,
                                        caf::strong_actor_ptr node) {
  link::options how;
  how.endpoints = {config::parse_endpoint(client.endpoint, "client.endpoint").value()};
  how.aim = link_aim::this_node;
  how.own_node = std::move(node);
  auto made = std::make_shared<channel>(link::make(shared, std::move(how)), client);
  made->connection().observe(made);
  return made;
}

/// How long a stopping node waits for large requests before it goes on to stop its other parts.
constexpr std::chrono::milliseconds pool_patience{300};

constexpr std::uint64_t log_lines_max = 50;
constexpr std::chrono::milliseconds log_window{10'000};

/// Says who did not get through TLS, as the gate does.
auto log_refusals() {
  return [lines = gate::log_limit(log_lines_max, log_window)](const std::string& address, const std::string& subject,
                                                              const gate::ending& why) mutable {
    const auto now = std::chrono::steady_clock::now();
    if (const auto count = lines.take_left_out(now); count > 0)
      config::logger("gate")->warn("more refusals of the HTTP API were not logged count={}", count);
    if (lines.allows(now))
      config::logger("gate")->warn("refused http peer={} reason={} subject=\"{}\" detail=\"{}\"", address,
                                   gate::to_string(why.reason), subject, why.detail);
  };
}

auto log_dropped_streams() {
  return [lines = gate::log_limit(1, log_window), unlogged = std::size_t{0}](std::size_t count) mutable {
    unlogged += count;
    if (lines.allows(std::chrono::steady_clock::now()))
      config::logger("gate")->warn("disconnected slow HTTP streams count={}: http.stream_bytes_max is nearly used up",
                                   std::exchange(unlogged, 0));
  };
}

}  // namespace

gateway::gateway(gateway_options options)
    : options_(std::move(options)),
      site_(options_.public_url, options_.tls != nullptr, options_.allowed_hosts, options_.allows_addresses,
            options_.task_token_origins),
      rate_(options_.requests_per_second_max) {}

gateway::~gateway() {
  if (node_) await_calls();
  server_.reset();
  if (runtime_) runtime_->timers().stop();  // their callbacks use the node, which ends next
}

void gateway::run_on_server_thread(const std::function<void()>& job) {
  const auto task = std::make_shared<std::packaged_task<void()>>(job);
  auto done = task->get_future();
  runtime_->post([task] { (*task)(); });
  done.wait();
}

bool gateway::close() {
  server_->close();
  run_on_server_thread([this] { is_closed_ = true; });
  return pool_->close(pool_patience);
}

void gateway::await_calls() {
  close();
  pool_->join();
  run_on_server_thread([this] {
    workers_->end_all();
    workers_.reset();
    events_.reset();
    api_.reset();
  });
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds{1};
  while (node_.use_count() > 1 && std::chrono::steady_clock::now() < deadline)
    std::this_thread::sleep_for(std::chrono::milliseconds{1});
}

result<std::unique_ptr<gateway>> gateway::open(gateway_options options) {
  std::unique_ptr<gateway> made(new gateway(std::move(options)));
  if (auto listening = made->listen(); !listening) return listening.failure();
  if (auto added = made->add_routes(); !added) return added.failure();
  made->server_->start();
  return made;
}

result<void> gateway::listen() {
  http::peer_rules peers{gate::owner_of_peer, options_.tls, {}, log_refusals(), log_dropped_streams()};
  peers.may_send_body = [this](const http::request& head, const http::exchange_ptr& exchange) {
    return may_send_body(head, exchange);
  };
  auto server = http::server::bind(
      options_.host, options_.port,
      [this](http::request request, const http::exchange_ptr& exchange) { handle(std::move(request), exchange); },
      options_.limits, std::move(peers));
  if (!server) return error{server.failure().code, server.failure().message, "http.listen"};
  server_ = std::move(*server);
  return {};
}

result<void> gateway::add_routes() {
  runtime_ = make_runtime({options_.node->home_system, server_->poster()});
  const auto node = channel::open(options_.client, runtime_, options_.node);
  if (!node) return node.failure();
  node_ = *node;
  own_ = reach_own_node(options_.client, runtime_, options_.node);
  config::client_config patient = options_.client;
  patient.inflight_max = std::numeric_limits<std::uint32_t>::max();  // each call belongs to a connection
  const auto waiting = channel::open(patient, runtime_, options_.node);
  if (!waiting) return waiting.failure();
  api_ = std::make_shared<api>(*node, *waiting, own_, pool_, options_.requests);
  add_contents(*api_);
  add_file_content(*api_);
  add_waits(*api_);
  add_message_routes(*api_, {*waiting, options_.limits.connections_max});
  add_whoami(*api_);
  add_documents(*api_, options_.version, site_.prefix());
  events_ = std::make_shared<event_streams>(*node, own_, pool_, options_.limits.streams);
  events_->start();
  api_->add(
      "GET /events", [events = events_](api_call call) { events->answer(std::move(call)); }, scopes::kept);
  workers_ = std::make_unique<worker_routes>(*api_);
  callers_ = std::make_unique<authenticator>(options_, runtime_->timers());
  return {};
}

}  // namespace hive::gateway
