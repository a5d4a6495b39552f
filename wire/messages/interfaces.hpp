#pragma once

#include <caf/actor_control_block.hpp>
#include <caf/fwd.hpp>
#include <caf/replies_to.hpp>
#include <caf/typed_actor.hpp>

#include "hive/v1/interfaces.hpp"
#include "wire/messages/protobuf_inspect.hpp"

// The interfaces of the front actors, such as task_manager_actor, are generated from proto/hive/v1/services/.
namespace hive {

/// The version that HelloRequest carries. A node refuses any other with failed_precondition.
constexpr std::uint32_t protocol_version = 1;

/// The front actors of a node, handed out by its hello. Released programs expect exactly these six.
struct node_directory {
  caf::strong_actor_ptr task_manager;
  caf::strong_actor_ptr worker_registry;
  caf::strong_actor_ptr dispatcher;
  caf::strong_actor_ptr plan_supervisor;
  caf::strong_actor_ptr event_bus;
  caf::strong_actor_ptr cluster_manager;
};

template <class Inspector>
typename Inspector::result_type inspect(Inspector& inspector, node_directory& directory) {
  return inspector(directory.task_manager, directory.worker_registry, directory.dispatcher, directory.plan_supervisor,
                   directory.event_bus, directory.cluster_manager);
}

/// The actor that receives `request`, which must be that of an operation. `node` is the one that answered the hello.
const caf::strong_actor_ptr& receiver_of(const google::protobuf::Descriptor& request, const caf::strong_actor_ptr& node,
                                         const node_directory& directory);

/// The worker's end of a session.
using worker_session_actor =
    caf::typed_actor<caf::reacts_to<v1::AssignTasks>,        // within the credit that the worker gave
                     caf::reacts_to<v1::CancelAssignments>,  // stop these handlers
                     caf::reacts_to<v1::DrainNotice>,        // take nothing new (or go on)
                     caf::reacts_to<v1::SessionEnded>>;      // register anew

/// A subscriber's end.
using subscriber_actor = caf::typed_actor<caf::reacts_to<v1::EventBatch>,          // acknowledge its cursor
                                          caf::reacts_to<v1::SubscriptionEnded>>;  // subscribe again from the cursor

}  // namespace hive
