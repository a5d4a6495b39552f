#include "actors/context/session_table.hpp"

namespace hive {
namespace {

template <class Message>
Message& name_attempt(Message& message, task_id task, attempt number) {
  message.set_task_id(task.value);
  message.set_attempt(static_cast<std::uint32_t>(number.value));
  return message;
}

void describe_health(const session_table::session& session, v1::Worker& worker) {
  for (const auto& [task, number] : session.stopping) {
    if (task.value == 0) continue;  // a heartbeat can list an attempt without its task
    const bool keeps_slot = !session.health || !session.health->slotless.contains({task, number});
    name_attempt(*worker.add_hung_handlers(), task, number).set_keeps_slot(keeps_slot);
    if (keeps_slot) name_attempt(*worker.add_hung(), task, number);
  }
  if (!session.health) return;
  for (const auto& [task, number, step] : session.health->hung_steps)
    name_attempt(*worker.add_hung_handlers(), task, number).set_step(step);
  worker.set_is_blocked(session.health->is_blocked);
}

}  // namespace

void session_table::add_health(v1::Worker& worker) const {
  const std::lock_guard lock(mutex_);
  if (const auto found = sessions_.find({worker.id()}); found != sessions_.end())
    describe_health(found->second, worker);
}

std::vector<v1::Worker> session_table::list_unhealthy() const {
  const std::lock_guard lock(mutex_);
  std::vector<v1::Worker> workers;
  for (const auto& [id, value] : sessions_) {
    if (value.stopping.empty() && !value.health) continue;
    v1::Worker& worker = workers.emplace_back();
    worker.set_id(id.value);
    describe_health(value, worker);
  }
  return workers;
}

}  // namespace hive
