#include "core/tasks/idempotency.hpp"

#include <utility>

#include "core/records/key_holder_rows.hpp"
#include "core/tables/scans.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

constexpr std::size_t hash_at = 8;  // behind the id

/// A task's merged keys are numbered from 1. Returns 0 if it has none.
std::uint64_t last_merged_number(const context& on, task_id id) {
  std::uint64_t number = 0;
  on.tables.scan_back(table::merged_key, key{}.u64(id.value + 1), [&](std::string_view at, std::string_view) {
    if (read_u64(at, 0) == id.value) number = read_u64(at, 8);
    return false;
  });
  return number;
}

void erase_merged_key(context& on, std::string_view row) {
  on.tables.erase(table::idempotency, task_idempotency_key(on.tables.get(table::merged_key, row).value_or("")));
  on.tables.erase(table::merged_key, row);
}

}  // namespace

std::optional<key_holder> find_key_holder(const context& on, std::string_view row, std::uint64_t content_hash) {
  const auto stored = on.tables.get(table::idempotency, row);
  if (!stored) return std::nullopt;
  const std::uint64_t known = read_u64(*stored, hash_at);
  return key_holder{read_u64(*stored, 0), known == 0 || content_hash == 0 || known == content_hash};
}

void put_key_holder(context& on, std::string_view row, std::uint64_t id, std::uint64_t content_hash) {
  key value;
  value.u64(id);
  if (content_hash != 0) value.u64(content_hash);
  on.tables.put(table::idempotency, row, value);
}

void keep_merged_key(context& on, const v1::CreateTask& request, task_id holder) {
  const v1::TaskSpec& spec = request.spec();
  if (!spec.keeps_merged_key() || spec.idempotency_key().empty()) return;
  put_key_holder(on, task_idempotency_key(spec.idempotency_key()), holder.value, request.content_hash());
  const std::uint64_t number = last_merged_number(on, holder) + 1;
  on.tables.put(table::merged_key, key{}.u64(holder.value).u64(number), spec.idempotency_key());
  if (number > merged_keys_max) erase_merged_key(on, key{}.u64(holder.value).u64(number - merged_keys_max));
  v1::TaskStatus status = load_status(on, holder).value();
  if (status.has_merged_keys()) return;
  status.set_has_merged_keys(true);
  store_status(on, holder, status);
  on.state.meta.applied_time = on.now;  // the status has this time, and a replay would not advance it
}

void purge_merged_keys(context& on, task_id id) {
  for (const std::string& row : keys_with_prefix(on.tables, table::merged_key, key{}.u64(id.value)))
    erase_merged_key(on, row);
}

error key_is_taken(std::string_view name, const std::string& what, std::uint64_t holder, std::string field) {
  return {errc::already_exists,
          "the key " + in_quotes(name) + " belongs to " + what + " " + hive::to_string(task_id{holder}) +
              ", which was created with different content",
          std::move(field)};
}

}  // namespace hive::core
