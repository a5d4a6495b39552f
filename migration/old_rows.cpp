#include "migration/old_rows.hpp"

#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include "base/random.hpp"
#include "core/admission/share_clock.hpp"
#include "core/files/trees.hpp"
#include "core/records/cluster_id.hpp"
#include "core/records/event_numbering.hpp"
#include "core/records/hold_rows.hpp"
#include "core/records/label_rows.hpp"
#include "core/records/record_reader.hpp"
#include "core/records/timer_rows.hpp"
#include "core/recovery/failed_rules.hpp"
#include "core/scope/array_rows.hpp"
#include "core/tables/scans.hpp"

namespace hive::migration {
namespace {

using core::key;
using core::table;

constexpr std::uint32_t level_of_1_1 = 20;
constexpr std::uint32_t level_of_1_2 = 21;

// Rows of table::meta that exist while the holds or the label index are incomplete.
constexpr std::string_view hold_sweep_key = "file_hold_sweep";
constexpr std::string_view label_sweep_key = "label_sweep";

bool has_meta(const workspace& work, std::string_view name) { return work.tables().get(table::meta, name).has_value(); }

void put_counters(core::table_transaction& tables, const std::map<std::string, std::uint64_t>& counts) {
  for (const auto& [name, count] : counts) tables.put(table::counter, name, key{}.u64(count));
}

void count_signature_tasks(core::table_transaction& tables) {
  std::map<std::string, std::uint64_t> counts;
  core::scan_records<v1::TaskStatus>(tables, table::task_status, [&](const v1::TaskStatus& status) {
    ++counts[std::string{key{}.bytes("s").u32(status.signature_id()).view()}];
  });
  put_counters(tables, counts);
  tables.put(table::meta, "signatures_counted", key{}.u64(1));
}

void count_offered_items(core::table_transaction& tables) {
  std::map<std::string, std::uint64_t> counts;
  core::scan_records<v1::Array>(tables, table::array, [&](const v1::Array& array) {
    const auto signature = core::views::read_signature(tables, array.signature_id());
    if (const std::uint32_t items = core::offered_items(array); items != 0 && signature)
      counts[core::items_counter(signature->type())] += items;
  });
  put_counters(tables, counts);
}

/// Every key or queue counts as passed over by the one that has used most, and so starts level with it.
void start_share_clocks(workspace& work) {
  std::map<std::string, std::uint64_t> uses;  // by the row of the clock
  core::scan_prefix(work.tables(), table::fair_key, {}, [&](std::string_view row, std::string_view value) {
    const std::uint64_t use = core::parse_row<v1::FairKey>(table::fair_key, value).use();
    const bool is_key = row.front() == core::fair_mark;
    if (!is_key && (row.size() > 1 || use == 0)) return;  // the queues' clock has its use already
    std::uint64_t& most = uses[is_key ? core::limit_part(row) : std::string{row}];
    most = std::max(most, use);
  });
  for (const auto& [row, use] : uses) core::store_clock(work.row_context(), row, {use, use + 1, 1});
}

/// A restore by a release up to 1.1.0 could only note the number to which the events should skip.
void skip_pending_events(core::table_transaction& tables) {
  constexpr std::string_view pending_key = "pending_event_skip";
  const std::uint64_t next = meta_number(tables, pending_key);
  if (!tables.erase(table::meta, pending_key)) return;
  const auto stored = [&](std::string_view name) { return std::max<std::uint64_t>(meta_number(tables, name), 1); };
  const core::event_span log = core::skip_event_numbers(tables, {stored("first_event"), stored("next_event")}, next);
  tables.put(table::meta, "first_event", key{}.u64(log.first));
  tables.put(table::meta, "next_event", key{}.u64(log.end));
}

void erase_sweep_timers(core::table_transaction& tables) {
  constexpr auto label_sweep_timer = static_cast<std::uint8_t>(46);
  for (const table where : {table::timer, table::timer_backlog, table::failed_timer}) {
    std::vector<std::string> rows;
    core::scan_prefix(tables, where, {}, [&](std::string_view at, std::string_view value) {
      if (at.size() < core::timer_row_bytes) return;
      const core::timer_kind kind = core::kind_of_timer(at.substr(at.size() - core::timer_row_bytes));
      if (std::to_underlying(kind) == label_sweep_timer || (kind == core::timer_kind::files && value == "s"))
        rows.emplace_back(at);
    });
    for (const std::string& row : rows) tables.erase(where, row);
  }
}

void put_label_rows(workspace& work, const std::set<std::string>& rows) {
  for (const std::string& row : rows) work.tables().put(table::task_label, row, {});
}

}  // namespace

bool has_open_sweep(const core::table_reader& tables) {
  return tables.get(table::meta, hold_sweep_key) || tables.get(table::meta, label_sweep_key);
}

position complete_small_tables(workspace& work) {
  core::table_transaction& tables = work.tables();
  if (!has_meta(work, "signatures_counted")) count_signature_tasks(tables);
  if (work.old_level() < level_of_1_1) {
    count_offered_items(tables);
    start_share_clocks(work);
  }
  skip_pending_events(tables);
  if (core::read_cluster_id(tables) == 0)
    tables.put(table::meta, core::cluster_id_key, key{}.u64(system_random() | 1U));
  // The cache of release 1.1.0 kept a hash for each array that was starting.
  for (const std::string& row : core::keys_with_prefix(tables, table::cache, "i")) tables.erase(table::cache, row);
  if (has_open_sweep(tables)) erase_sweep_timers(tables);
  if (work.old_level() < level_of_1_2) {
    tables.put(table::meta, hold_sweep_key, {});
    tables.put(table::meta, label_sweep_key, {});
  }
  return {};
}

position drop_old_holds(workspace& work) {
  if (!has_meta(work, hold_sweep_key)) return {};
  return work.walk(table::file_owner, [&](std::string_view hold, const std::string&) {
    const std::size_t owner_bytes = hold.size() - core::hash_digits;
    work.tables().erase(table::file_owner, hold);
    work.tables().erase(table::file_tree_use, core::joined(hold.substr(owner_bytes), hold.substr(0, owner_bytes)));
  });
}

position hold_named_files(workspace& work) {
  if (!has_meta(work, hold_sweep_key)) return {};
  // The position is the number of a holding table, and a key in it.
  const auto number = static_cast<std::uint8_t>(core::read_number(work.from(), 0, 1));
  const table where = core::holding_tables.at(number);
  const auto hold = [&](const std::string& at, const std::string& row) {
    if (const core::tree_set trees = core::files_named_by(where, at, row); !trees.empty())
      core::set_holds(work.row_context(), core::owner_of_row(where, at), trees);
  };
  if (const position next = work.walk(where, hold, 1)) return core::joined(key{}.u8(number), *next);
  return number + 1U < core::holding_tables.size() ? position{std::string(1, static_cast<char>(number + 1))}
                                                   : position{};
}

position arm_unused_trees(workspace& work) {
  if (!has_meta(work, hold_sweep_key)) return {};
  core::context& on = work.row_context();
  position next = work.walk(table::file_tree, [&](const std::string& tree, const std::string&) {
    if (!core::has_key_with(on.tables, table::file_tree_use, tree))
      core::arm_file_timer(on, on.now, core::file_timer::tree, tree);
  });
  if (!next) work.tables().erase(table::meta, hold_sweep_key);
  return next;
}

position index_task_labels(workspace& work) {
  if (!has_meta(work, label_sweep_key)) return {};
  return work.walk(table::task_spec, [&](const std::string& at, const std::string& spec) {
    put_label_rows(work, core::task_label_rows(core::labels_in_spec(spec), core::read_u64(at, 0)));
  });
}

position index_array_labels(workspace& work) {
  if (!has_meta(work, label_sweep_key)) return {};
  position next = work.walk(table::array, [&](const std::string& at, const std::string& row) {
    const auto array = core::parse_row<v1::Array>(table::array, row);
    put_label_rows(work, core::item_label_rows(work.tables(), core::read_u64(at, 0), array));
  });
  if (!next) work.tables().erase(table::meta, label_sweep_key);
  return next;
}

position note_unapproved_needs(workspace& work) {
  core::table_transaction& tables = work.tables();
  return work.walk(table::plan, [&](const std::string& at, const std::string& row) {
    const auto plan = core::parse_row<v1::PlanSpec>(table::plan, row);
    const auto is_unapproved = [&](std::uint32_t index) {
      const auto need = core::views::read_status(tables, plan.first_step_task_id() + index);
      return need && need->state() == v1::TASK_STATE_SKIPPED && need->reason() == v1::REASON_NOT_APPROVED;
    };
    for (std::uint32_t index = 0; plan.expression_version() == 0 && index < plan.step_count(); ++index) {
      const std::uint64_t id = plan.first_step_task_id() + index;
      auto status = core::views::read_status(tables, id);
      if (!status || status->state() != v1::TASK_STATE_BLOCKED || !status->has_passed_over_need()) continue;
      const auto step = core::views::read_step(tables, core::read_u64(at, 0), index);
      if (!step || std::ranges::none_of(step->needs(), is_unapproved)) continue;
      status->set_has_unapproved_need(true);
      tables.put(table::task_status, key{}.u64(id), status->SerializeAsString());
    }
  });
}

position retry_failed_timers(workspace& work) {
  core::arm_failed_timers(work.row_context());
  return core::first_key(work.tables(), table::failed_timer) ? position{""} : position{};
}

}  // namespace hive::migration
