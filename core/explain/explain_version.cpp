#include "core/explain/explain_version.hpp"

#include <string>

#include "core/queries/version_queries.hpp"
#include "core/records/record_reader.hpp"

namespace hive::core {

void explain_version(const table_reader& tables, task_id id, const v1::TaskStatus& status,
                     v1::ExplainTaskResponse& answer) {
  if (status.run().version().empty() || status.state() == v1::TASK_STATE_COMPLETED) return;
  v1::WorkerVersion version;
  version.set_version(status.run().version());
  count_version_workers(tables, version);
  const std::string pinned = "The run is pinned to version '" + version.version() + "'";
  if (version.workers() != 0) return answer.add_details(pinned + ", so only workers of that version continue it.");
  answer.add_details(pinned + ", which no registered worker has. Start one, or move the run with hivectl task move " +
                     to_string(id) + " --to-version VERSION.");
}

}  // namespace hive::core
