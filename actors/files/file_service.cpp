#include "actors/files/file_service.hpp"

#include <condition_variable>
#include <utility>

#include "actors/front/basp_bridge.hpp"
#include "actors/front/front_actor.hpp"
#include "actors/front/ledger_facade.hpp"

namespace hive {
namespace {

constexpr std::size_t store_threads = 6;
constexpr std::size_t table_threads = 2;
/// Of the requests that wait in one pool. Each counts for at least `request_bytes_min`.
constexpr std::size_t pool_bytes_max = 32UL << 20U;
constexpr std::size_t request_bytes_min = 8UL << 10U;
constexpr std::chrono::milliseconds tidy_pause{500};
constexpr unsigned pauses_between_looks = 30;

/// These need only the tables. They have their own threads, so that a store which does not answer cannot hold them up.
using table_requests = caf::detail::type_list<v1::AddTreeRequest, v1::GetTreeRequest, v1::GetTaskTreeRequest,
                                              v1::ListCacheRequest, v1::DropCacheRequest>;

}  // namespace

file_service_state::file_service_state()
    : store_jobs(store_threads, pool_bytes_max), table_jobs(table_threads, pool_bytes_max) {}

file_service_state::~file_service_state() {
  if (context && context->pieces) context->pieces->abort_calls();
}

template <class Request>
caf::result<response_to<Request>> file_service_state::serve(Request& request) {
  job_pool& pool = caf::detail::tl_contains<table_requests, Request>::value ? table_jobs : store_jobs;
  const std::size_t bytes = request.ByteSizeLong();
  const std::shared_ptr<google::protobuf::Message> kept(new Request(std::move(request)));
  queue(pool, bytes, [this, kept]() -> result<caf::message> {
    auto response = operations->serve(static_cast<Request&>(*kept));
    if (!response) return response.failure();
    return caf::make_message(*std::move(response));
  });
  return caf::delegated<response_to<Request>>{};
}

void file_service_state::queue(job_pool& pool, std::size_t bytes, work run) {
  const caf::strong_actor_ptr asker = self->current_sender();
  const auto reply = [this, asker, id = self->current_message_id().response_id()](result<caf::message> made) {
    if (!asker) return;
    asker->enqueue(nullptr, id, made ? *std::move(made) : caf::make_message(refuse(*context, name, made.failure())),
                   nullptr);
  };
  const auto job = [this, asker, reply, run = std::move(run)] { attempt_to(name, [&] { reply(answer(asker, run)); }); };
  if (!pool.add(std::max(bytes, request_bytes_min), job))
    reply(error{errc::resource_exhausted, "too many file transfers are waiting: try again soon", {}});
}

result<caf::message> file_service_state::answer(const caf::strong_actor_ptr& asker, const work& run) const {
  if (context->is_stopping) return node_is_stopping();
  const bool is_remote = asker && asker->node() != asker->home_system->node();
  if (is_remote && !context->processes->takes_answers(wire_id_of(*asker->home_system, asker->node())))
    return error{errc::resource_exhausted, "this client has too many unread responses: try again soon", {}};
  try {
    return run();
  } catch (...) {
    return describe_exception(name);
  }
}

void file_service_state::keep_tidy(const std::stop_token& stop) {
  std::mutex mutex;
  std::condition_variable_any never;
  std::unique_lock lock(mutex);
  attempt_to(name, [&] { operations->try_store(); });
  for (unsigned turn = 0; !stop.stop_requested() && !context->is_stopping; ++turn) {
    bool has_more = false;
    attempt_to(name, [&] { has_more = operations->tidy(turn % pauses_between_looks == 0); });
    if (!has_more) never.wait_for(lock, stop, tidy_pause, [] { return false; });
  }
}

file_service_inner::behavior_type file_service(file_service_state::pointer self, service_context_ptr context,
                                               ledger_actor writer, replicator_actor member) {
  auto& state = self->state;
  state.self = self;
  state.context = std::move(context);
  state.operations.emplace(self->system(), state.context, std::move(writer), std::move(member));
  if (state.context->pieces)
    state.tidier = std::jthread{[&state](const std::stop_token& stop) { state.keep_tidy(stop); }};
  return serve_operations<file_service_inner>(state);
}

}  // namespace hive
