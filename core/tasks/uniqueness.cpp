#include "core/tasks/uniqueness.hpp"

#include "core/listing/scope_view.hpp"
#include "core/records/key_holder_rows.hpp"
#include "core/state/task_state.hpp"
#include "core/tables/scans.hpp"
#include "core/tasks/key_terms.hpp"
#include "core/tasks/predecessor.hpp"
#include "core/tasks/replaced_tasks.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

void put_holder(context& on, task_id id, const v1::Unique& unique, std::int64_t created_unix_ms) {
  const std::int64_t until = unique.for_ms() == 0 ? 0 : due_after(created_unix_ms, unique.for_ms());
  on.tables.put(table::unique, unique.key(), key{}.u64(id.value).time(until));
  on.out.key_news.push_back(unique.key());
}

/// Whether the task's key lasts while it waits, so that another task may have to wait for its end.
bool is_serial_candidate(const v1::TaskStatus& status) { return status.unique_while() == v1::Unique::WAITING; }

/// Frees the key, but leaves the task in its row until it ends, so that the next task can wait for it.
void put_previous_holder(context& on, task_id id, const std::string& name) {
  constexpr std::int64_t expired_unix_ms = 1;
  on.tables.put(table::unique, name, key{}.u64(id.value).time(expired_unix_ms));
  on.out.key_news.push_back(name);
}

std::optional<error> check_key_retake(const context& on, task_id id, const v1::Unique& unique) {
  auto holder = find_unique_holder(on, unique.key());
  if (!holder) holder = find_previous_holder(on, unique);
  if (!holder || *holder == id) return std::nullopt;
  if (auto foreign = check_key_holder(on.tables, on.scope, holder->value, unique.key(), "task_id")) return foreign;
  return key_is_held(unique, *holder, load_status(on, *holder).value_or(v1::TaskStatus{}), "task_id");
}

}  // namespace

error key_is_held(const v1::Unique& unique, task_id holder, const v1::TaskStatus& status, const char* field) {
  return {
      errc::already_exists,
      "task " + to_string(holder) + " has the key " + in_quotes(unique.key()) + " and is " + to_string(status.state()),
      field};
}

std::optional<task_id> find_unique_holder(const context& on, const std::string& name) {
  return read_unique_holder(on.tables, name, on.now);
}

bool waits_for_task(const context& on, const v1::Unique& unique, task_id id, const v1::TaskStatus& status) {
  if (unique.lasting() != v1::Unique::WAITING || !is_serial_candidate(status) || is_final(status.state())) return false;
  const v1::Unique own = require_spec_without_payload(on, id).unique();
  return own.key() == unique.key() && (own.is_serial() || unique.is_serial());
}

std::optional<task_id> find_previous_holder(const context& on, const v1::Unique& unique) {
  if (unique.lasting() != v1::Unique::WAITING) return std::nullopt;
  const task_id id{read_u64(on.tables.get(table::unique, unique.key()).value_or(""), 0)};
  const auto status = id.is_set() ? load_status(on, id) : std::nullopt;
  return status && waits_for_task(on, unique, id, *status) ? std::optional{id} : std::nullopt;
}

v1::Reason reason_behind(const context& on, task_id after) {
  return is_serial_candidate(load_status(on, after).value()) ? v1::REASON_PREVIOUS_HOLDER : v1::REASON_RESTARTING;
}

void stand_behind(context& on, task_id after, task_id id, v1::TaskStatus& status) {
  v1::TaskStatus before = load_status(on, after).value();
  before.set_successor_task_id(id.value);
  store_status(on, after, before);
  status.set_after_task_id(after.value);
}

void take_unique_key(context& on, task_id id, v1::TaskStatus& status, const v1::TaskSpec& spec) {
  status.set_unique_while(spec.unique().lasting());
  put_holder(on, id, spec.unique(), on.now);
  replace_previous_task(on, id, spec.unique());
}

std::optional<error> try_key_retake(context& on, task_id id, std::uint64_t bulk_change_id) {
  const auto status = load_status(on, id);
  if (!status || !is_final(status->state()) || status->unique_while() == v1::Unique::WHILE_UNSPECIFIED)
    return std::nullopt;
  const v1::Unique unique = require_spec_without_payload(on, id).unique();
  if (auto taken = check_key_retake(on, id, unique)) return taken;
  const key row = key{}.u64(bulk_change_id).bytes(unique.key());
  if (const auto tried = on.tables.get(table::tried_key, row); tried && read_u64(*tried, 0) != id.value)
    return error{errc::already_exists, "another of these tasks would take the key " + in_quotes(unique.key()),
                 "task_id"};
  on.tables.put(table::tried_key, row, key{}.u64(id.value));
  return std::nullopt;
}

void erase_tried_keys(context& on, std::uint64_t bulk_change_id) {
  constexpr std::size_t rows_max = 500;
  const auto rows = keys_with_prefix(on.tables, table::tried_key, key{}.u64(bulk_change_id), rows_max);
  for (const std::string& row : rows) on.tables.erase(table::tried_key, row);
  if (rows.size() == rows_max) arm_timer(on, on.now, timer_kind::bulk_change, bulk_change_id);
}

std::optional<error> retake_unique_key(context& on, task_id id, v1::TaskStatus& status) {
  if (status.unique_while() == v1::Unique::WHILE_UNSPECIFIED) return std::nullopt;
  const v1::Unique unique = require_spec_without_payload(on, id).unique();
  if (auto taken = check_key_retake(on, id, unique)) return taken;
  put_holder(on, id, unique, on.now);
  resume_term(on, id, status, unique.key());
  status.clear_after_task_id();
  return std::nullopt;
}

void release_unique_key(context& on, task_id id, const v1::TaskStatus& status, v1::Unique::While reached) {
  if (status.unique_while() == v1::Unique::WHILE_UNSPECIFIED || status.unique_while() > reached) return;
  const v1::Unique unique = require_spec_without_payload(on, id).unique();
  const std::string& name = unique.key();
  const auto row = on.tables.get(table::unique, name);
  // Another one has it if it had the key for a time only.
  if (!row || read_u64(*row, 0) != id.value) return;
  if (reached == v1::Unique::WAITING) {
    if (!status.is_array() || unique.is_serial()) put_previous_holder(on, id, name);
    return;
  }
  on.tables.erase(table::unique, name);
  on.out.key_news.push_back(name);
  // It has waited for the end of the one that had the key before: that one has it again until then.
  const task_id before{status.after_task_id()};
  if (!is_predecessor(on, before, id)) return;
  if (is_serial_candidate(load_status(on, before).value())) return put_previous_holder(on, before, name);
  put_holder(on, before, require_spec_without_payload(on, before).unique(), on.now);
}

}  // namespace hive::core
