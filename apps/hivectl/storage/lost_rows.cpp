#include "apps/hivectl/storage/lost_rows.hpp"

#include <algorithm>
#include <array>
#include <set>
#include <string_view>

#include "base/ids.hpp"
#include "core/checker/check.hpp"
#include "core/machine/machine.hpp"
#include "core/records/record_reader.hpp"
#include "core/tables/keys.hpp"
#include "core/tables/scans.hpp"
#include "hive/v1/array.pb.h"
#include "persistence/recent/overlay.hpp"

namespace hive::hivectl {
namespace {

using damaged_rows = std::vector<persistence::damaged_row>;

/// Their keys begin with the id of a task, a plan or an array.
constexpr std::array tables_of_tasks{
    core::table::task_spec,    core::table::task_status,    core::table::task_result,   core::table::task_log,
    core::table::task_payload, core::table::plan,           core::table::plan_status,   core::table::plan_step,
    core::table::plan_edge,    core::table::plan_step_name, core::table::plan_parked,   core::table::plan_bad_step,
    core::table::plan_waiting, core::table::plan_document,  core::table::sub_plan,      core::table::signal_wait,
    core::table::array,        core::table::array_item,     core::table::array_value,   core::table::journal,
    core::table::signal_key,   core::table::signal_start,   core::table::journal_index, core::table::child,
    core::table::parked,       core::table::kept_units,     core::table::published,     core::table::stream,
    core::table::lost_work,    core::table::replaced,       core::table::merged_key};

/// What the rules find in the place of a lost row while they remove its owner. Some must read it to clear its indexes.
enum class stand_in : std::uint8_t { nothing, empty_value, damaged_value };

core::table table_of_row(const persistence::damaged_row& row) { return static_cast<core::table>(row.tree); }

std::uint64_t stored_number(const core::table_reader& tables, std::string_view name) {
  return core::read_u64(tables.get(core::table::meta, name).value_or(""), 0);
}

/// Steps, items and sub-plans can be purged only with the outermost plan or array. Returns 0 if there is no such task.
std::uint64_t purgeable_owner(const core::table_reader& tables, std::uint64_t id) {
  constexpr int depth_max = 256;
  for (int depth = 0; depth < depth_max; ++depth) {
    const auto status = core::views::read_status(tables, id);
    const auto plan = core::views::read_plan(tables, id);
    const std::uint64_t array_id = status && core::views::is_item(*status) ? status->array_id() : id;
    if (const auto array = core::views::read_record<v1::Array>(tables, core::table::array, core::key{}.u64(array_id))) {
      id = array->task_id();
    } else if (plan && plan->parent_plan_id() != 0) {
      id = plan->parent_plan_id();
    } else if (status && status->plan_id() != 0) {
      id = status->plan_id();
    } else {
      return status || plan ? id : 0;
    }
  }
  return 0;
}

/// Subscribers notice a purge, but not a gap. The rule for purges would have to read the lost row.
std::uint64_t purge_events_through(core::table_transaction& tables, const std::string& lost_key) {
  const auto next = core::first_key(tables, core::table::event, lost_key);
  const std::uint64_t first_kept = next ? core::read_u64(*next, 0) : stored_number(tables, "next_event");
  for (auto row = core::first_key(tables, core::table::event); row && row != next;
       row = core::first_key(tables, core::table::event, *row))
    tables.erase(core::table::event, *row);
  tables.put(core::table::meta, "first_event", core::key{}.u64(first_kept));
  return first_kept;
}

/// The rules find these index rows by names in the lost rows, so only a search by id can remove them.
void erase_named_indexes(core::table_transaction& tables, const damaged_rows& rows) {
  const auto erase = [&](core::table source, core::table index, const auto& id_of) {
    std::set<std::uint64_t> ids;
    for (const auto& row : rows) {
      if (table_of_row(row) == source) ids.insert(core::read_u64(row.key, 0));
    }
    if (ids.empty()) return;
    std::vector<std::string> found;
    core::scan_prefix(tables, index, {}, [&](std::string_view at, std::string_view value) {
      if (ids.contains(id_of(at, value))) found.emplace_back(at);
    });
    for (const std::string& at : found) tables.erase(index, at);
  };
  erase(core::table::task_spec, core::table::idempotency, [](auto, auto value) { return core::read_u64(value, 0); });
  erase(core::table::merged_key, core::table::idempotency, [](auto, auto value) { return core::read_u64(value, 0); });
  erase(core::table::task_spec, core::table::newest_holder, [](auto, auto value) { return core::read_u64(value, 0); });
  erase(core::table::task_spec, core::table::task_label, [](auto at, auto) { return core::read_u64(at, 8); });
  erase(core::table::plan_step, core::table::plan_step_name, [](auto at, auto) { return core::read_u64(at, 0); });
}

/// One try, in memory. Its commands have no time, so the node's clock stands still.
class owner_removal {
 public:
  owner_removal(core::table_transaction& original, const damaged_rows& rows)
      : original_(original), tables_(original), rows_(rows) {}

  /// Changes the original tables only if it succeeds.
  result<repair_losses> run(stand_in kind) {
    try {
      if (auto removed = remove_all(kind); !removed) return removed.failure();
    } catch (const core::table_error& problem) {
      return error{problem.code(), problem.what(), {}};
    }
    tables_.write_to(original_);
    for (const std::uint64_t id : tasks_) losses_.tasks.push_back(to_string(task_id{id}));
    return losses_;
  }

 private:
  result<void> remove_all(stand_in kind) {
    constexpr int rounds_max = 100'000;
    for (const auto& row : rows_) {
      if (kind != stand_in::nothing)
        tables_.put(table_of_row(row), row.key, kind == stand_in::damaged_value ? row.value : std::string{});
    }
    for (const auto& row : rows_) {
      if (note_owner(row)) continue;
      tables_.erase(table_of_row(row), row.key);
      losses_.rows.push_back(row.name);
    }
    rules_.skip_digest();
    if (auto loaded = rules_.load(tables_); !loaded) return loaded;
    for (int round = 0; !is_all_gone(); ++round) {
      if (round == rounds_max || !apply_round())
        return error{errc::data_loss, "what the damaged rows belong to cannot be removed", {}};
    }
    rules_.flush(tables_);
    erase_named_indexes(tables_, rows_);
    if (kind != stand_in::nothing) {
      // New tasks and events could repeat the bytes of a stand-in.
      if (stored_number(tables_, "next_task") != stored_number(original_, "next_task"))
        return error{errc::data_loss, "the removal would start a task with damaged data", {}};
      drop_new_events();
    }
    return require_consistent(tables_);
  }

  /// Returns false if the row has none.
  bool note_owner(const persistence::damaged_row& row) {
    const core::table where = table_of_row(row);
    if (where == core::table::definition_version) {
      losses_.definitions.push_back(row.key.substr(0, row.key.find('\0')));
      return true;
    }
    if (where == core::table::schedule_work) {
      const auto schedule = core::views::read_record<v1::Schedule>(tables_, core::table::schedule, row.key);
      if (schedule) losses_.schedules.push_back(schedule->spec().name());
      return schedule.has_value();
    }
    if (std::find(tables_of_tasks.begin(), tables_of_tasks.end(), where) == tables_of_tasks.end()) return false;
    const std::uint64_t id = purgeable_owner(tables_, core::read_u64(row.key, 0));
    if (id != 0) tasks_.insert(id);
    return id != 0;
  }

  [[nodiscard]] bool is_all_gone() const {
    const auto has_none = [](const auto& list, const auto& test) {
      return std::none_of(list.begin(), list.end(), test);
    };
    const auto has_versions = [&](const std::string& name) {
      const auto head = core::views::read_record<v1::DefinitionHead>(tables_, core::table::definition, name);
      return head && head->versions_size() != 0;
    };
    return has_none(rows_, [&](const auto& row) { return tables_.get(table_of_row(row), row.key); }) &&
           has_none(tasks_, [&](std::uint64_t id) { return purgeable_owner(tables_, id) != 0; }) &&
           has_none(losses_.schedules,
                    [&](const auto& name) { return tables_.get(core::table::schedule_name, name); }) &&
           has_none(losses_.definitions, has_versions);
  }

  /// Every command that may bring an owner closer to its end. The rules refuse those that do not fit it.
  [[nodiscard]] std::vector<v1::Command> next_commands() const {
    constexpr const char* reason = "its data was damaged on the node's disk";
    constexpr std::uint32_t timers_per_round = 1'000;
    std::vector<v1::Command> commands;
    for (const auto& name : losses_.schedules) commands.emplace_back().mutable_delete_schedule()->set_name(name);
    for (const auto& name : losses_.definitions) commands.emplace_back().mutable_delete_definition()->set_name(name);
    for (const std::uint64_t id : tasks_) {
      commands.emplace_back().mutable_drop_plan()->set_plan_id(id);
      v1::ControlPlan& plan = *commands.emplace_back().mutable_control_plan();
      plan.set_plan_id(id);
      plan.set_action(v1::ControlPlan::ACTION_CANCEL_ALL);
      plan.set_message(reason);
      v1::CancelTask& cancel = *commands.emplace_back().mutable_cancel_task();
      cancel.set_task_id(id);
      cancel.set_is_immediate(true);
      cancel.set_message(reason);
    }
    // No worker can confirm a cancel now.
    std::set<std::uint64_t> stopped = tasks_;
    for (const std::string& lease : core::keys_with_prefix(tables_, core::table::lease, {})) {
      if (const std::uint64_t id = core::read_u64(lease, 8); tasks_.contains(purgeable_owner(tables_, id)))
        stopped.insert(id);
    }
    for (const std::uint64_t id : stopped) {
      const auto status = core::views::read_status(tables_, id);
      if (!status || core::views::is_final_state(status->state())) continue;
      v1::UpdateTaskStatus& stop = *commands.emplace_back().mutable_update_task_status();
      stop.set_task_id(id);
      stop.set_state(v1::TASK_STATE_CANCELED);
      stop.set_force(true);
      stop.set_message(reason);
    }
    for (const std::uint64_t id : tasks_) commands.emplace_back().mutable_purge_task()->set_task_id(id);
    commands.emplace_back().mutable_tick()->set_limit(timers_per_round);
    return commands;
  }

  /// Returns false if a rule has failed, or nothing has changed.
  bool apply_round() {
    std::uint64_t written = 0;
    for (const v1::Command& command : next_commands()) {
      if (command.has_tick() && is_all_gone()) return true;
      core::effects unused;
      rules_.apply(command, tables_, unused);
      if (rules_.failed_at()) return false;
      written += rules_.rows_written();
    }
    return written != 0;
  }

  void drop_new_events() {
    const core::key first_new = core::key{}.u64(stored_number(original_, "next_event"));
    while (const auto row = core::first_key(tables_, core::table::event, first_new))
      tables_.erase(core::table::event, *row);
    original_.scan_back(core::table::event, {}, [&](std::string_view at, std::string_view newest) {
      tables_.put(core::table::event, at, newest);
      return false;
    });
    tables_.put(core::table::meta, "next_event", first_new);
  }

  core::table_transaction& original_;
  persistence::overlay tables_;
  const damaged_rows& rows_;
  core::machine rules_;
  std::set<std::uint64_t> tasks_;
  repair_losses losses_;
};

/// The checker cannot tell what such a row held. Without it, an id, an idempotency key or a vote could be used twice.
bool is_indispensable(const persistence::damaged_row& row) {
  if (row.tree == core::table_count) return true;
  const core::table where = table_of_row(row);
  return where == core::table::meta || where == core::table::log || where == core::table::log_meta;
}

}  // namespace

result<damaged_rows> find_lost_rows(const core::table_reader& tables, damaged_rows rows) {
  std::erase_if(
      rows, [&](const auto& row) { return row.tree < core::table_count && tables.get(table_of_row(row), row.key); });
  for (const auto& row : rows) {
    if (is_indispensable(row)) return error{errc::data_loss, "the node cannot run safely without " + row.name, {}};
  }
  return rows;
}

result<repair_losses> remove_owners(core::table_transaction& tables, damaged_rows rows) {
  std::uint64_t events_before_seq = 0;
  for (const auto& row : rows) {
    if (table_of_row(row) == core::table::event) events_before_seq = purge_events_through(tables, row.key);
  }
  std::erase_if(rows, [](const auto& row) { return table_of_row(row) == core::table::event; });
  std::string first_failure;
  for (const stand_in kind : {stand_in::nothing, stand_in::empty_value, stand_in::damaged_value}) {
    auto losses = owner_removal{tables, rows}.run(kind);
    if (losses) {
      losses->events_before_seq = events_before_seq;
      return losses;
    }
    if (first_failure.empty()) first_failure = losses.failure().message;
  }
  return error{errc::data_loss, "the damaged rows cannot be removed safely: " + first_failure, {}};
}

result<void> require_consistent(const core::table_reader& tables) {
  constexpr int shown_max = 5;
  const auto checked = core::check(tables);
  if (checked.violations().empty()) return {};
  std::string text = "the tables are inconsistent:";
  for (int i = 0; i < std::min(checked.violations_size(), shown_max); ++i) text += "\n  " + checked.violations(i);
  return error{errc::data_loss, text, {}};
}

}  // namespace hive::hivectl
