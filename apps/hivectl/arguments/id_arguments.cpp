#include "apps/hivectl/arguments/id_arguments.hpp"

namespace hive::hivectl {
namespace {

error other_kind(const std::string& text, const std::string& kind, const std::string& command,
                 const std::string& field) {
  return {errc::invalid_argument, "'" + text + "' is the id of a " + kind + ": see hivectl " + command + " " + text,
          field};
}

}  // namespace

result<task_id> read_task_id(const std::string& text, const std::string& field) {
  if (text.starts_with("plan-") && parse_plan_id(text)) return other_kind(text, "plan", "plan status", field);
  if (parse_worker_id(text) && text.starts_with("worker-")) return other_kind(text, "worker", "worker get", field);
  return parse_task_id(text, field);
}

result<plan_id> read_plan_id(const std::string& text, const std::string& field) {
  if (parse_worker_id(text) && text.starts_with("worker-")) return other_kind(text, "worker", "worker get", field);
  return parse_plan_id(text, field);
}

result<std::vector<task_id>> read_task_ids(const std::vector<std::string>& texts) {
  std::vector<task_id> ids;
  for (const std::string& text : texts) {
    const auto id = read_task_id(text);
    if (!id) return id.failure();
    ids.push_back(*id);
  }
  return ids;
}

result<v1::Worker> find_worker(client& connection, const std::string& text) {
  if (auto id = parse_worker_id(text)) return connection.get_worker(*id);
  if (text.starts_with("task-") && parse_task_id(text)) return other_kind(text, "task", "task get", "worker");
  if (text.starts_with("plan-") && parse_plan_id(text)) return other_kind(text, "plan", "plan status", "worker");
  return connection.get_worker(text);
}

result<worker_id> find_worker_id(client& connection, const std::string& text) {
  if (auto id = parse_worker_id(text)) return id;
  const auto worker = find_worker(connection, text);
  if (!worker && worker.failure().code == errc::permission_denied)
    return error{errc::permission_denied, "this certificate may not look up the worker's name; give its id", "worker"};
  if (!worker) return worker.failure();
  return worker_id{worker->id()};
}

}  // namespace hive::hivectl
