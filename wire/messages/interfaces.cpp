#include "wire/messages/interfaces.hpp"

#include <stdexcept>
#include <string_view>

#include "wire/schema/operations.hpp"

namespace hive {

const caf::strong_actor_ptr& receiver_of(const google::protobuf::Descriptor& request, const caf::strong_actor_ptr& node,
                                         const node_directory& directory) {
  const schema::operation* const operation = schema::find_operation(request);
  const std::string_view front = operation == nullptr ? std::string_view{} : operation->front;
  if (front == "TaskManager") return directory.task_manager;
  if (front == "WorkerRegistry") return directory.worker_registry;
  if (front == "Dispatcher") return directory.dispatcher;
  if (front == "PlanSupervisor") return directory.plan_supervisor;
  if (front == "EventBus") return directory.event_bus;
  if (front == "ClusterManager") return directory.cluster_manager;
  if (front == "Node") return node;
  throw std::logic_error("no front actor receives " + request.full_name());
}

}  // namespace hive
