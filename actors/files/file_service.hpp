#pragma once

#include <memory>

#include <google/protobuf/message.h>
#include <caf/fwd.hpp>

#include "actors/context/local_messages.hpp"
#include "actors/context/service_context.hpp"

namespace hive {

/// Serves the operations on files and the cache, and removes unused pieces. It works on threads of its own, so no actor
/// waits for the store or for a hash.
class file_service {
 public:
  /// `member` is null on a standalone node.
  file_service(caf::actor_system& system, const service_context_ptr& context, ledger_actor writer,
               replicator_actor member);
  /// Waits for the work that has begun.
  ~file_service();
  file_service(const file_service&) = delete;
  file_service& operator=(const file_service&) = delete;

  /// Takes the content of the request that `front` has in hand, and answers its sender later.
  void take(caf::local_actor& front, google::protobuf::Message& request);

 private:
  class engine;
  std::shared_ptr<engine> engine_;
};

}  // namespace hive
