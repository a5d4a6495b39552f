#include "core/tasks/idempotency.hpp"

#include <utility>

#include "base/wording.hpp"
#include "core/records/key_holder_rows.hpp"
#include "core/tables/scans.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

constexpr std::size_t hash_at = 8;  // behind the id

/// Whether the row is a merged key whose task is gone, and which only waits to be erased.
bool is_purged_merged_key(const context& on, std::string_view row, std::uint64_t task) {
  return on.tables.get(table::last_holder, row_of_task(key_term_part::merged, task).bytes(row)) &&
         !on.tables.get(table::task_status, key{}.u64(task));
}

}  // namespace

std::optional<key_holder> find_key_holder(const context& on, std::string_view row, std::uint64_t content_hash) {
  const auto stored = on.tables.get(table::idempotency, row);
  if (!stored) return std::nullopt;
  const std::uint64_t known = read_u64(*stored, hash_at);
  const std::uint64_t id = read_u64(*stored, 0);
  if (is_purged_merged_key(on, row, id)) return std::nullopt;
  return key_holder{id, known == 0 || content_hash == 0 || known == content_hash};
}

void put_key_holder(context& on, std::string_view row, std::uint64_t id, std::uint64_t content_hash) {
  key value;
  value.u64(id);
  if (content_hash != 0) value.u64(content_hash);
  on.tables.put(table::idempotency, row, value);
}

void keep_merged_key(context& on, const v1::CreateTask& request, task_id holder) {
  const v1::TaskSpec& spec = request.spec();
  if (!spec.keeps_merged_key() || spec.idempotency_key().empty() || !on.has(feature::merged_keys)) return;
  const key row = task_idempotency_key(spec.idempotency_key());
  put_key_holder(on, row, holder.value, request.content_hash());
  on.tables.put(table::last_holder, row_of_task(key_term_part::merged, holder.value).bytes(row.view()), {});
  v1::TaskStatus status = load_status(on, holder).value();
  if (status.has_merged_keys()) return;
  status.set_has_merged_keys(true);
  store_status(on, holder, status);
  on.state.meta.applied_time = on.now;  // the status has this time, and a replay would not advance it
}

void purge_merged_keys(context& on, task_id id, std::size_t count_max) {
  const key prefix = row_of_task(key_term_part::merged, id.value);
  const auto merged = keys_with_prefix(on.tables, table::last_holder, prefix, count_max);
  for (const std::string& at : merged) {
    on.tables.erase(table::last_holder, at);
    const std::string row = at.substr(prefix.view().size());
    // A newer task may have taken the key meanwhile.
    if (read_u64(on.tables.get(table::idempotency, row).value_or(""), 0) == id.value)
      on.tables.erase(table::idempotency, row);
  }
  if (merged.size() == count_max) arm_timer(on, on.now, timer_kind::journal_purge, id.value);
}

error key_is_taken(std::string_view name, const std::string& what, std::uint64_t holder, std::string field) {
  return {errc::already_exists,
          "the key " + in_quotes(name) + " belongs to " + what + " " + hive::to_string(task_id{holder}) +
              reworded(", which was created with different content", ", which was created with other content"),
          std::move(field)};
}

}  // namespace hive::core
