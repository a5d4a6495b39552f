#include "core/explain/explain_asks.hpp"

#include "core/records/wait_cycle.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {

void explain_wait_cycle(const table_reader& tables, task_id id, v1::ExplainTaskResponse& answer) {
  const std::vector<task_wait> cycle = find_wait_cycle(tables, id, cycle_kind::any);
  if (cycle.empty()) return;
  std::string path = to_string(cycle.front().waiter);
  for (const task_wait& wait : cycle) path += " -> " + to_string(wait.awaited);
  answer.add_details("These runs wait for each other in a cycle: " + path +
                     ". It lasts until one of them stops waiting. Replace one ask with a send.");
}

void explain_delayed_message(const v1::TaskStatus& status, v1::ExplainTaskResponse& answer) {
  if (!status.has_delayed_message()) return;
  const v1::DelayedMessage& message = status.delayed_message();
  const std::string receiver = message.unique_key().empty() ? to_string(task_id{message.receiver_task_id()})
                                                            : "the key " + in_quotes(message.unique_key());
  answer.add_details("It stands for the delayed signal " + in_quotes(message.name()) + " from " +
                     to_string(task_id{message.sender_task_id()}) + " to " + receiver + ", and needs no worker.");
}

}  // namespace hive::core
