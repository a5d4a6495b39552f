#include "core/records/failed_timers.hpp"

#include "core/records/record_reader.hpp"
#include "hive/v1/array.pb.h"

namespace hive::core {
namespace {

/// An array that is being purged no longer belongs to its task, which may have a new one.
task_id task_of_array(const table_reader& tables, std::uint64_t array) {
  const auto row = views::read_record<v1::Array>(tables, table::array, key{}.u64(array));
  return row && row->sweep() != v1::Array::SWEEP_PURGE ? task_id{row->task_id()} : task_id{};
}

}  // namespace

task_id owner_of_timer(const table_reader& tables, std::string_view row, std::string_view value) {
  const std::uint64_t id = read_u64(row, 9);
  switch (kind_of_timer(row)) {
    case timer_kind::ready:
    case timer_kind::queue_timeout:
    case timer_kind::run_timeout:
    case timer_kind::total_timeout:
    case timer_kind::cancel_grace:
    case timer_kind::plan_deadline:
    case timer_kind::plan_sweep:
    case timer_kind::journal_due:
    case timer_kind::child_sweep:
    case timer_kind::sub_plan:
    case timer_kind::recovery:
    case timer_kind::ancestor_check:
    case timer_kind::family_turn:
      return {id};
    case timer_kind::release:
      return container_of(tables, {id});
    case timer_kind::child_end:
      return {views::read_status(tables, id).value_or(v1::TaskStatus{}).parent().task_id()};
    case timer_kind::sub_plan_sweep:
    case timer_kind::signal_wait:
      return {read_u64(value, 0)};
    case timer_kind::array_sweep:
    case timer_kind::array_gather:
      return task_of_array(tables, id);
    // No default, so that the compiler asks for the owner of a new kind.
    case timer_kind::retention:
    case timer_kind::plan_upload:
    case timer_kind::event_retention:
    case timer_kind::worker_retention:
    case timer_kind::token_expiry:
    case timer_kind::limit_key:
    case timer_kind::schedule_start:
    case timer_kind::hold_retention:
    case timer_kind::purged_stream:
    case timer_kind::queue_sort:
    case timer_kind::plan_line:
    case timer_kind::bulk_change:
    case timer_kind::journal_purge:
    case timer_kind::files:
    case timer_kind::call_expiry:
    case timer_kind::sender_key_expiry:
    case timer_kind::stream_trim:
    case timer_kind::ask_check:
    case timer_kind::drain_sweep:
      break;
  }
  return {};
}

bool is_shared_timer(std::string_view row) {
  const timer_kind kind = kind_of_timer(row);
  return kind == timer_kind::limit_key || kind == timer_kind::schedule_start || kind == timer_kind::plan_line ||
         kind == timer_kind::queue_sort || kind == timer_kind::files || kind == timer_kind::ask_check;
}

std::uint64_t count_failed_timers(const table_reader& tables) {
  constexpr std::uint64_t count_max = 1'000;
  std::uint64_t count = 0;
  tables.scan(table::failed_timer, {}, [&](std::string_view row, std::string_view) {
    if (kind_of_timer(row) != timer_kind::recovery || is_unfinished(tables, {read_u64(row, 9)})) ++count;
    return count < count_max;
  });
  return count;
}

bool is_unfinished(const table_reader& tables, task_id id) {
  const auto status = views::read_status(tables, id.value);
  return status && !views::is_final_state(status->state());
}

task_id container_of(const table_reader& tables, task_id id) {
  const auto status = views::read_status(tables, id.value);
  if (!status) return {};
  const task_id array = views::is_item(*status) ? task_of_array(tables, status->array_id()) : task_id{};
  return array.is_set() ? array : task_id{status->plan_id()};
}

}  // namespace hive::core
