#pragma once

#include <cstdint>
#include <map>

#include <caf/stateful_actor.hpp>
#include <caf/typed_event_based_actor.hpp>
#include <caf/typed_response_promise.hpp>

#include "actors/context/local_messages.hpp"
#include "actors/context/service_context.hpp"

namespace hive {

/// Answers operators: how the cluster is, changes of its members, barriers for reads, backups, tokens.
struct cluster_manager_state {
  static inline const char* const name = "cluster_manager";
  using pointer = cluster_manager_service::stateful_pointer<cluster_manager_state>;

  HIVE_CLUSTER_MANAGER_HANDLERS(caf::result)
  /// Passes a file operation on.
  template <class Request>
  caf::result<response_to<Request>> serve(Request& request) {
    return self->delegate(files, std::move(request));
  }
  void copy_state(caf::typed_response_promise<v1::OpenBackupResponse> answer, bool with_files);

  pointer self = nullptr;
  service_context_ptr context;
  ledger_actor writer;
  replicator_actor member;  // null: the node stands alone
  copy_server_actor copies;
  file_service_inner files;
  /// How far a client has read. Clients also close a backup that has failed.
  struct backup_reading {
    bool has_database = false;
    std::uint64_t pieces_left = 0;  // of files
  };
  std::map<std::uint64_t, backup_reading> backups;  // by id
};

/// `member`: null for a node that stands alone.
cluster_manager_service::behavior_type cluster_manager(
    cluster_manager_service::stateful_pointer<cluster_manager_state> self, service_context_ptr context,
    ledger_actor writer, replicator_actor member, copy_server_actor copies, file_service_inner files);

}  // namespace hive
