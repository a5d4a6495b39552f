#include "actors/files/file_service.hpp"

#include <condition_variable>
#include <stop_token>
#include <thread>
#include <utility>

#include <caf/local_actor.hpp>

#include "actors/files/file_operations.hpp"
#include "actors/front/basp_bridge.hpp"
#include "actors/front/front_actor.hpp"
#include "actors/front/ledger_facade.hpp"
#include "base/job_pool.hpp"
#include "wire/messages/any_message.hpp"

namespace hive {
namespace {

constexpr const char* files_name = "files";
constexpr std::size_t store_threads = 6;
constexpr std::size_t table_threads = 2;
/// Of the requests that wait in one pool. Each counts for at least `request_bytes_min`.
constexpr std::size_t pool_bytes_max = 32UL << 20U;
constexpr std::size_t request_bytes_min = 8UL << 10U;
constexpr std::chrono::milliseconds tidy_pause{500};
constexpr unsigned pauses_between_looks = 30;

}  // namespace

class file_service::engine {
 public:
  engine(caf::actor_system& system, const service_context_ptr& context, ledger_actor writer, replicator_actor member)
      : context_(context), operations_(system, context, std::move(writer), std::move(member)) {
    if (context->pieces) tidier_ = std::jthread{[this](const std::stop_token& stop) { keep_tidy(stop); }};
  }
  ~engine() {
    if (context_->pieces) context_->pieces->abort_calls();
  }
  engine(const engine&) = delete;
  engine& operator=(const engine&) = delete;

  void take(caf::local_actor& front, google::protobuf::Message& request) {
    // Reads of the tables have their own threads, so that a store which does not answer cannot hold them up.
    const bool is_taken =
        take_as<v1::PutPieceRequest, v1::GetPieceRequest, v1::GetTaskPieceRequest, v1::WantPiecesRequest,
                v1::CheckFilesRequest, v1::AdoptFileStoreRequest, v1::ReadBackupRequest>(store_jobs_, front, request) ||
        take_as<v1::AddTreeRequest, v1::GetTreeRequest, v1::GetTaskTreeRequest, v1::ListCacheRequest,
                v1::DropCacheRequest>(table_jobs_, front, request);
    if (!is_taken) throw std::logic_error{request.GetTypeName() + " is not about files"};
  }

 private:
  template <class... Request>
  bool take_as(job_pool& pool, caf::local_actor& front, google::protobuf::Message& request) {
    return (take_one(pool, front, dynamic_cast<Request*>(&request)) || ...);
  }

  template <class Request>
  bool take_one(job_pool& pool, caf::local_actor& front, Request* given) {
    if (given == nullptr) return false;
    const auto request = std::make_shared<Request>(std::move(*given));
    queue(pool, front, request->ByteSizeLong(), [this, request]() -> result<caf::message> {
      auto response = operations_.serve(*request);
      if (!response) return response.failure();
      return pack_message(std::make_unique<std::remove_reference_t<decltype(*response)>>(*std::move(response)));
    });
    return true;
  }

  void queue(job_pool& pool, caf::local_actor& front, std::size_t bytes, std::function<result<caf::message>()> serve) {
    const caf::strong_actor_ptr asker = front.current_sender();
    const auto reply = [this, asker, id = front.current_message_id().response_id()](result<caf::message> answer) {
      if (!asker) return;
      asker->enqueue(nullptr, id,
                     answer ? *std::move(answer) : caf::make_message(refuse(*context_, files_name, answer.failure())),
                     nullptr);
    };
    const auto job = [this, asker, reply, serve = std::move(serve)] {
      attempt_to(files_name, [&] { reply(answer(asker, serve)); });
    };
    if (!pool.add(std::max(bytes, request_bytes_min), job))
      reply(error{errc::resource_exhausted, "too many file transfers are waiting: try again soon", {}});
  }

  result<caf::message> answer(const caf::strong_actor_ptr& asker, const std::function<result<caf::message>()>& serve) {
    if (context_->is_stopping) return node_is_stopping();
    const bool is_remote = asker && asker->node() != asker->home_system->node();
    if (is_remote && !context_->processes->takes_answers(wire_id_of(*asker->home_system, asker->node())))
      return error{errc::resource_exhausted, "this client has too many unread responses: try again soon", {}};
    try {
      return serve();
    } catch (...) {
      return describe_exception(files_name);
    }
  }

  void keep_tidy(const std::stop_token& stop) {
    std::mutex mutex;
    std::condition_variable_any never;
    std::unique_lock lock(mutex);
    for (unsigned turn = 0; !stop.stop_requested() && !context_->is_stopping; ++turn) {
      bool has_more = false;
      attempt_to(files_name, [&] { has_more = operations_.tidy(turn % pauses_between_looks == 0); });
      if (!has_more) never.wait_for(lock, stop, tidy_pause, [] { return false; });
    }
  }

  const service_context_ptr context_;
  file_operations operations_;
  job_pool store_jobs_{store_threads, pool_bytes_max};
  job_pool table_jobs_{table_threads, pool_bytes_max};
  std::jthread tidier_;
};

file_service::file_service(caf::actor_system& system, const service_context_ptr& context, ledger_actor writer,
                           replicator_actor member)
    : engine_(std::make_shared<engine>(system, context, std::move(writer), std::move(member))) {}

file_service::~file_service() = default;

void file_service::take(caf::local_actor& front, google::protobuf::Message& request) { engine_->take(front, request); }

}  // namespace hive
