#include "core/listing/task_view.hpp"

#include <algorithm>
#include <utility>

#include "base/spec_edits.hpp"
#include "core/records/record_reader.hpp"
#include "core/records/revision.hpp"
#include "core/views/array_views.hpp"

namespace hive::core::views {

void describe_part(const table_reader& tables, std::uint64_t id, const v1::TaskStatus& status, v1::Task& task) {
  if (status.plan_id() != 0) {
    if (auto step = read_step(tables, status.plan_id(), status.step_index())) {
      task.set_step_name(std::move(*step->mutable_name()));
      *task.mutable_approvers() = step->wait().approvers();
    }
  }
  describe_array(tables, id, status, task);
}

v1::Task make_task_view(const table_reader& tables, std::uint64_t id, v1::TaskSpec spec, v1::TaskStatus status,
                        bool with_result) {
  v1::Task task;
  task.set_id(id);
  if (with_result && status.has_result()) {
    if (auto stored = read_record<v1::TaskResult>(tables, table::task_result, key{}.u64(id))) {
      *task.mutable_result() = *std::move(stored);
    }
  }
  describe_part(tables, id, status, task);
  // Release 1.0.0 did not store the time of the last change.
  if (status.updated_unix_ms() == 0) {
    status.set_updated_unix_ms(std::max({status.created_unix_ms(), status.queued_unix_ms(), status.leased_unix_ms(),
                                         status.started_unix_ms(), status.finished_unix_ms()}));
  }
  status.clear_seed_high();
  status.clear_seed_low();
  clear_attempts_mark(spec);  // only assignments need it
  *task.mutable_spec() = std::move(spec);
  *task.mutable_status() = std::move(status);
  task.set_revision(revision_of(tables, table::task_status, key{}.u64(id)));
  return task;
}

}  // namespace hive::core::views
