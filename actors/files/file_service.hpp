#pragma once

#include <functional>
#include <optional>
#include <stop_token>
#include <thread>

#include <caf/stateful_actor.hpp>
#include <caf/typed_event_based_actor.hpp>

#include "actors/context/local_messages.hpp"
#include "actors/context/service_context.hpp"
#include "actors/files/file_operations.hpp"
#include "base/job_pool.hpp"

namespace hive {

/// Serves the operations on files and the step cache, and removes unused pieces. Requests reach it through the
/// cluster_manager. It runs file_operations on threads of its own, so no actor waits for the store or for a hash.
struct file_service_state {
  static inline const char* const name = "files";
  using pointer = file_service_inner::stateful_pointer<file_service_state>;
  using work = std::function<result<caf::message>()>;

  file_service_state();
  /// Waits for the work that has begun.
  ~file_service_state();

  /// Queues the request for one of the threads, which answers its sender.
  template <class Request>
  caf::result<response_to<Request>> serve(Request& request);
  void queue(job_pool& pool, std::size_t bytes, work run);
  [[nodiscard]] result<caf::message> answer(const caf::strong_actor_ptr& asker, const work& run) const;
  void keep_tidy(const std::stop_token& stop);

  pointer self = nullptr;
  service_context_ptr context;
  std::optional<file_operations> operations;
  job_pool store_jobs;
  job_pool table_jobs;
  std::jthread tidier;
};

/// `member` is null on a standalone node.
file_service_inner::behavior_type file_service(file_service_state::pointer self, service_context_ptr context,
                                               ledger_actor writer, replicator_actor member);

}  // namespace hive
