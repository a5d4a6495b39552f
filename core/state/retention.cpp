#include "core/state/retention.hpp"

#include <string>
#include <string_view>

#include "core/records/journal_reader.hpp"
#include "core/records/outcome_retention.hpp"
#include "core/records/retention_rows.hpp"

namespace hive::core {
namespace {

const v1::Queue& queue_settings_of(const context& on, const v1::TaskStatus& status) {
  const std::string& name = on.state.signatures.at(status.signature_id()).record.queue();
  const v1::Queue* const queue =
      on.state.signatures.limits().queue(name.empty() ? default_queue : std::string_view{name});
  return queue != nullptr ? *queue : v1::Queue::default_instance();
}

}  // namespace

std::int64_t retention_of(const context& on, task_id id, const v1::TaskStatus& status) {
  return task_retention_ms(on.tables, id.value, status, queue_settings_of(on, status), on.state.limits.retention_ms);
}

bool is_kept_for_retry(const context& on, task_id id, const v1::TaskStatus& status) {
  const v1::ParentLink& link = status.parent();
  if (link.name().empty() || outcome_retention_ms(on.tables, id.value, status, queue_settings_of(on, status)) == 0)
    return false;
  const auto parent = views::read_status(on.tables, link.task_id());
  if (!parent || parent->state() == v1::TASK_STATE_COMPLETED) return false;
  const auto call = read_entry(on.tables, journal_of(link.task_id(), *parent),
                               make_journal_key(v1::JournalKey::KIND_CALL, link.name(), link.count()));
  return call && call->child_task_id() == id.value && call->child_state() != v1::TASK_STATE_COMPLETED;
}

void arm_retention(context& on, std::int64_t due_unix_ms, task_id id) {
  const key row = retention_group_key(due_unix_ms, id.value);
  if (const auto group = on.tables.get(table::timer, row)) {
    on.tables.put(table::timer, row, key{}.u64(retention_bits(*group) | retention_bit(id.value)));
  } else {
    on.tables.insert(table::timer, row, key{}.u64(retention_bit(id.value)));
  }
}

void disarm_retention(context& on, std::int64_t due_unix_ms, task_id id) {
  const auto row = find_retention_row(on.tables, due_unix_ms, id.value);
  if (!row) return;
  if (row->other_bits == 0) {
    on.tables.erase(table::timer, row->at);
  } else {
    on.tables.put(table::timer, row->at, key{}.u64(row->other_bits));
  }
}

}  // namespace hive::core
