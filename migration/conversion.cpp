#include "migration/conversion.hpp"

#include <array>
#include <string>

#include "core/state/rules_level.hpp"
#include "migration/held_work.hpp"
#include "migration/log_tail.hpp"
#include "migration/old_plans.hpp"
#include "migration/old_rows.hpp"

namespace hive::migration {
namespace {

using core::table;

/// The row of table::meta that exists during a conversion: the old level (u32), the stage (u8) and its position.
constexpr std::string_view cursor_key = "conversion";
constexpr std::size_t cursor_head_bytes = 5;

struct stage {
  std::string_view description;
  position (*run)(workspace&);
};

/// The cursor stores an index, and a later release may have to continue from it. So only append.
constexpr std::array stages{
    stage{"completing counters", complete_small_tables},
    stage{"removing old holds of files", drop_old_holds},
    stage{"finding the files in use", hold_named_files},
    stage{"finding unused files", arm_unused_trees},
    stage{"indexing the labels of tasks", index_task_labels},
    stage{"indexing the labels of arrays", index_array_labels},
    stage{"reading approvals", note_unapproved_needs},
    stage{"arming failed timers", retry_failed_timers},
    stage{"applying the end of the log", apply_tail},
    stage{"checking definitions", refuse_old_definitions},
    stage{"checking schedules", pause_old_schedules},
    stage{"checking plans", hold_old_plans},
    stage{"finishing", draw_origin},
};

void put_cursor(core::table_transaction& tables, std::uint32_t old_level, std::size_t index, const std::string& from) {
  tables.put(table::meta, cursor_key,
             std::string{core::key{}.u32(old_level).u8(static_cast<std::uint8_t>(index)).view()} + from);
}

/// Raises the level first, so that no earlier release opens data that is partly converted.
void begin_conversion(core::table_transaction& tables) {
  constexpr std::uint64_t first_development_level = 6;
  constexpr std::uint64_t level_of_1_0 = 19;
  const std::uint64_t level = core::stored_level(tables);
  if (level >= first_development_level && level < level_of_1_0)
    throw core::table_error{errc::failed_precondition,
                            "it uses rules level " + std::to_string(level) +
                                ", which only development builds wrote. Open it once with a build that knows level 19"};
  tables.put(table::meta, "rules_level", core::key{}.u64(converted_level));
  put_cursor(tables, static_cast<std::uint32_t>(level), 0, {});
}

}  // namespace

bool is_old(core::table_transaction& tables) {
  if (tables.get(table::meta, cursor_key)) return true;
  const std::uint64_t level = core::stored_level(tables);
  if (level >= converted_level) return false;
  const bool is_new = level == 0 && meta_number(tables, "next_task") == 0 && meta_number(tables, "next_event") == 0;
  if (!has_log(tables)) return !is_new;
  // A member that today's rules serve as they are can go on following a leader of the last release.
  return (!is_new && level < core::rules_level_min) || has_open_sweep(tables) || has_old_tail(tables) ||
         has_old_plans(tables);
}

void convert_next(core::table_transaction& tables, const options& settings) {
  const std::string cursor{tables.get(table::meta, cursor_key).value_or("")};
  if (cursor.empty()) return begin_conversion(tables);
  const std::uint32_t old_level = core::read_u32(cursor, 0);
  const std::size_t index = core::read_number(cursor, 4, 1);
  if (cursor.size() < cursor_head_bytes || index >= stages.size())
    throw core::table_error{errc::failed_precondition, "a later release has begun it, and must finish it"};
  if (settings.on_progress) settings.on_progress(stages.at(index).description);
  workspace work{tables, settings, old_level, cursor.substr(cursor_head_bytes)};
  const position next = stages.at(index).run(work);
  work.flush();
  if (next || index + 1 < stages.size())
    return put_cursor(tables, old_level, next ? index : index + 1, next.value_or(""));
  tables.erase(table::meta, cursor_key);
}

result<void> convert_if_old(persistence::store& store, const options& settings) {
  result<void> done;
  try {
    while (done) {
      const auto transaction = store.write();
      if (!is_old(*transaction)) return {};
      convert_next(*transaction, settings);
      done = transaction->commit();
    }
  } catch (const core::table_error& problem) {
    done = error{problem.code(), problem.what(), {}};
  } catch (const core::broken_invariant& problem) {
    done = error{errc::data_loss, problem.what(), {}};
  }
  error failure = done.failure();
  failure.message = "cannot convert the data of an earlier release: " + failure.message;
  if (failure.code == errc::resource_exhausted) failure.message += ". The conversion continues once there is room";
  return failure;
}

}  // namespace hive::migration
