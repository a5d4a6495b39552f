#include "core/tasks/journal_purge.hpp"

#include <string>
#include <vector>

#include "core/records/journal_keys.hpp"
#include "core/state/row_budget.hpp"
#include "core/tables/scans.hpp"
#include "core/tasks/key_terms.hpp"
#include "core/tasks/streams.hpp"

namespace hive::core {
namespace {

constexpr std::size_t purge_rows_per_tick = 2'000;
constexpr std::uint64_t purge_bytes_max = 8ULL << 20;

/// Erases some of the task's rows that sort before `end`. True if none is left.
bool erase_journal_rows(context& on, task_id id, const key& end, std::size_t rows_max) {
  const std::uint64_t rows_before = on.state.undo.changed_rows();
  std::uint64_t bytes = 0;
  for (const table where : {table::journal, table::journal_index, table::signal_key}) {
    // The keys of signals outlive a generation, and go only when `end` is the next task.
    if (where == table::signal_key && (read_u64(end, 0) == id.value)) break;
    std::vector<std::string> rows;
    bool has_more = false;
    on.tables.scan(where, key{}.u64(id.value), [&](std::string_view at, std::string_view value) {
      if (at >= end.view()) return false;
      has_more = rows.size() == rows_max || bytes >= purge_bytes_max;
      if (has_more) return false;
      rows.emplace_back(at);
      bytes += value.size();
      return true;
    });
    for (const std::string& row : rows) {
      // An entry takes the holds of its files with it.
      if (on.state.undo.changed_rows() - rows_before >= command_budget_rows) return false;
      on.tables.erase(where, row);
    }
    if (has_more) return false;
    rows_max -= rows.size();
  }
  return true;
}

}  // namespace

void purge_before(context& on, task_id id, const key& end, std::size_t rows_max) {
  if (!erase_journal_rows(on, id, end, rows_max)) arm_timer(on, on.now, timer_kind::journal_purge, id.value);
}

void purge_journal(context& on, task_id id) { purge_before(on, id, key{}.u64(id.value + 1), purge_rows_at_once); }

void purge_messages(context& on, task_id id, const v1::TaskStatus& status) {
  const key task = key{}.u64(id.value);
  erase_terms(on, id, status);
  if (status.has_keyed()) on.tables.erase(table::signal_start, task);
  for (const std::string& row : keys_with_prefix(on.tables, table::published, task))
    on.tables.erase(table::published, row);
  if (status.has_stream()) purge_stream(on, id);
}

void on_purge_timer(context& on, task_id id) {
  const auto status = load_status(on, id);
  purge_before(on, id, status ? journal_prefix(journal_of(id.value, *status)) : key{}.u64(id.value + 1),
               purge_rows_per_tick);
}

}  // namespace hive::core
