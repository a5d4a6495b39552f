#include "core/explain/explain_files.hpp"

namespace hive::core {

void explain_files(const table_reader&, task_id, const v1::TaskStatus&, v1::ExplainTaskResponse&) {}

}  // namespace hive::core
