#pragma once

#include <caf/stateful_actor.hpp>
#include <caf/typed_event_based_actor.hpp>

#include "actors/context/local_messages.hpp"
#include "actors/context/service_context.hpp"
#include "actors/front/brief_requests.hpp"
#include "actors/front/read_pool.hpp"

namespace hive {

/// Tasks: changes become commands for the ledger, which answers the caller; reads come from a snapshot, on other
/// threads: neither waits for the other.
struct task_manager_state {
  static inline const char* const name = "task_manager";
  using pointer = task_manager_actor::stateful_pointer<task_manager_state>;

  /// A few tasks to create: what somebody waits for on an idle system. See front::subtype.
  static bool is_brief(const caf::type_erased_tuple& content) {
    return content.match_elements<v1::CreateTasksRequest>() &&
           is_brief_request(content.get_as<v1::CreateTasksRequest>(0));
  }

  HIVE_TASK_MANAGER_HANDLERS(caf::result)

  pointer self = nullptr;
  service_context_ptr context;
  ledger_actor writer;
  read_pool reads;
  read_pool searches{"searches", searches_waiting_max};
};

task_manager_actor::behavior_type task_manager(task_manager_actor::stateful_pointer<task_manager_state> self,
                                               service_context_ptr context, ledger_actor writer);

}  // namespace hive
