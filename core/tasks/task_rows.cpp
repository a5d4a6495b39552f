#include "core/tasks/task_rows.hpp"

#include "core/records/record_reader.hpp"
#include "core/records/serialize.hpp"
#include "core/state/plan_record.hpp"
#include "core/tasks/annotations.hpp"
#include "core/tasks/label_index.hpp"

namespace hive::core {
namespace {

/// Smaller ones take less than a row of their own would.
constexpr std::size_t apart_bytes_min = 512;

/// The row of a spec, into the scratch buffer. True: a mark stands in the place of its payload.
bool serialize_spec(context& on, const v1::TaskSpec& spec) {
  std::string& row = on.state.scratch;
  serialize(spec, row);
  if (spec.payload().size() < apart_bytes_min) return false;
  const std::string_view payload = views::find_payload(row);
  row.replace(static_cast<std::size_t>(payload.data() - row.data()), payload.size(), views::payload_mark);
  return true;
}

}  // namespace

void insert_spec(context& on, task_id id, const v1::TaskSpec& spec) {
  if (has_first_annotations(spec)) return insert_spec(on, id, without_annotations(spec));
  if (!spec.labels().empty()) index_labels(on, id, spec.labels());
  const key row = key{}.u64(id.value);
  if (serialize_spec(on, spec)) on.tables.insert(table::task_payload, row, spec.payload());
  on.tables.insert(table::task_spec, row, on.state.scratch);
}

void replace_spec(context& on, task_id id, const v1::TaskSpec& spec) {
  if (!spec.labels().empty()) reindex_labels(on, id, spec.labels());  // no rule takes labels away
  const key row = key{}.u64(id.value);
  if (!serialize_spec(on, spec)) {
    on.tables.erase(table::task_payload, row);
  } else if (on.tables.get(table::task_payload, row) != spec.payload()) {
    on.tables.replace(table::task_payload, row, spec.payload());
  }
  on.tables.replace(table::task_spec, row, on.state.scratch);
}

std::optional<v1::TaskStatus> load_visible_status(const context& on, task_id id) {
  auto status = load_status(on, id);
  // Steps of a staged plan are blocked: no look at the plan for all others.
  const bool may_be_staged = status && status->plan_id() != 0 && status->state() == v1::TASK_STATE_BLOCKED;
  if (may_be_staged && is_staged_step(on, *status)) status.reset();
  return status;
}

void put_result(context& on, task_id id, v1::TaskStatus& status, const std::string& payload,
                const std::string& content_type) {
  if (payload.empty()) {
    if (status.has_result()) on.tables.erase(table::task_result, key{}.u64(id.value));
    status.set_has_result(false);
    return;
  }
  v1::TaskResult result;
  result.set_payload(payload);
  result.set_content_type(content_type);
  result.set_attempt(status.attempt());
  result.set_worker_id(status.worker_id());
  (status.has_result() ? put_message : insert_message)(on, table::task_result, key{}.u64(id.value), result);
  status.set_has_result(true);
}

}  // namespace hive::core
