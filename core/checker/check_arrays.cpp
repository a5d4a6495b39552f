#include <string>

#include "core/checker/check_run.hpp"
#include "core/records/array_value_rows.hpp"
#include "core/scope/array_rows.hpp"
#include "core/scope/item_names.hpp"

namespace hive::core::views {
namespace {

/// An array, with what its rows and items say of it.
struct array_walk {
  check_run& run;
  std::uint64_t id;
  const v1::Array& row;
  std::string name;
  std::uint32_t by_state[v1::TaskState_ARRAYSIZE] = {};
  std::uint32_t set_aside = 0;
  std::uint32_t without_place = 0;
  std::uint32_t bad = 0;
  std::uint32_t cached = 0;
  std::uint32_t failures_allowed = 0;

  void expect(bool holds, const char* what) const { run.expect(holds, name, what); }
  void compare(std::uint64_t says, std::uint64_t counted, const char* what) const {
    if (says == counted) return;
    run.violate(name + ": says " + std::to_string(says) + " items " + what + ", but there are " +
                std::to_string(counted));
  }
};

bool has_row(const array_walk& on, item_kind kind, std::uint32_t index) {
  return on.run.has(table::array_item, item_key(on.id, kind, index));
}

void check_item(array_walk& on, std::uint32_t index) {
  const auto status = read_status(on.run.tables, on.id + index);
  const std::string subject = on.name + ", item " + std::to_string(index);
  if (!status) return on.run.violate(subject + ": was started, but does not exist");
  on.run.expect(status->array_id() == on.id && !status->is_array(), subject, "does not point to its array");
  ++on.by_state[status->state()];
  const bool is_over = is_final_state(status->state());
  const bool is_bad = status->state() == v1::TASK_STATE_FAILED || status->state() == v1::TASK_STATE_CANCELED;
  const bool is_aside = !is_over && has_row(on, item_kind::set_aside, index);
  if (is_aside) ++on.set_aside;
  const bool is_retried = status->state() == v1::TASK_STATE_BLOCKED && status->reason() == v1::REASON_RETRIED_BY_CLIENT;
  on.run.expect(!is_retried || is_aside, subject, "was retried, but its array will not start it");
  if (is_bad) ++on.bad;
  if (status->reason() == v1::REASON_CACHED && status->has_lineage()) ++on.cached;
  const bool lacks_place = has_row(on, item_kind::without_place, index);
  if (lacks_place) ++on.without_place;
  const bool has_places = on.row.max_parallel() != 0 || on.row.takes_places();
  const bool gives_up_place = status->reason() == v1::REASON_SUSPENDED && !status->has_kept_units();
  on.run.expect(lacks_place ? !is_over && !is_aside : !has_places || !gives_up_place, subject,
                "its state contradicts the index of items without a place");
  const bool starts_again = on.row.again_left() != 0 && index >= on.row.again_next();
  if (status->state() == v1::TASK_STATE_FAILED && status->allows_failure() && !starts_again) ++on.failures_allowed;
  on.run.expect(is_aside || !is_over == has_row(on, item_kind::under_way, index), subject,
                "its state contradicts the index of items in progress");
  on.run.expect(is_bad == has_row(on, item_kind::bad, index), subject,
                "its state contradicts the index of failed and canceled items");
}

void check_names(const array_walk& on) {
  name_reader names{on.run.tables, on.id};
  on.expect(on.row.has_names() != names.at(0).empty(), "its record and its rows disagree about names");
  std::string last;
  for (std::uint32_t position = 0; on.row.has_names() && position < on.row.count(); ++position) {
    const std::string folder = names.at(names.index_at(position)) + '/';
    if (folder == "/" || folder <= last) return on.expect(false, "its names are not complete, unique and sorted");
    last = folder;
  }
}

void check_task(const array_walk& on) {
  const auto status = read_status(on.run.tables, on.row.task_id());
  on.expect(status && status->is_array() && status->array_id() == on.id, "its task does not point to it");
  if (!status) return;
  const bool is_running = status->state() == v1::TASK_STATE_RUNNING;
  on.expect(is_running || startable_items(on.row) == 0, "has items that can start, but its task is not running");
  on.expect(is_running || on.row.set_aside() == 0, "has items set aside, but its task is not running");
  const bool has_more = waiting_items(on.row) != 0 && !on.row.has_ending();
  const bool has_gather = on.run.has(table::array_item, gather_key(on.id));
  const bool is_gathering = has_gather && on.run.has_timer_of(timer_kind::array_gather, on.id);
  on.expect(!is_running || on.row.under_way() != 0 || on.row.set_aside() != 0 || has_more || is_gathering,
            "its items have ended, but its task is still running");
  on.expect(is_running || !has_gather, "is gathering outputs, but its task is not running");
}

void check_array(check_run& run, std::uint64_t id, const v1::Array& row) {
  array_walk on{run, id, row, "array of " + to_string(task_id{row.task_id()})};
  const std::uint32_t offered = offered_items(row);
  const key ready = key{}.u32(row.signature_id()).inverted_priority(row.priority()).u64(row.task_id());
  if (row.sweep() == v1::Array::SWEEP_PURGE) {
    on.expect(run.has_timer_of(timer_kind::array_sweep, id), "is being purged, but has no timer to continue the purge");
    return;
  }
  on.expect((offered != 0) == run.has(table::ready, ready),
            "the ready index contradicts its number of startable items");
  const bool has_items_to_queue =
      row.are_items_queued() ? startable_items(row) != 0 : has_waking_item(run.tables, id, row);
  on.expect(!has_items_to_queue || run.has_timer_of(timer_kind::array_sweep, id),
            "has items to queue, but no timer to queue them");
  run.counted[std::string{key{}.bytes("r").u32(row.signature_id()).view()}] += offered;
  for (std::uint32_t index = 0; index < row.next() && !run.is_full(); ++index) check_item(on, index);
  on.compare(row.completed(), on.by_state[v1::TASK_STATE_COMPLETED], "completed");
  on.compare(row.cached(), on.cached, "from the cache");
  on.compare(row.skipped(), on.by_state[v1::TASK_STATE_SKIPPED], "skipped");
  on.compare(row.failed() + row.canceled() + row.again_left(), on.bad, "failed or canceled");
  on.compare(row.failures_allowed(), on.failures_allowed, "with an allowed failure");
  on.compare(row.set_aside(), on.set_aside, "set aside");
  on.compare(row.without_place(), on.without_place, "without a place");
  const std::uint32_t over = row.completed() + row.skipped() + on.bad;
  on.compare(row.under_way(), row.next() - over - on.set_aside, "in progress");
  on.expect(row.next() <= row.count(), "has started more items than it has");
  check_names(on);
  check_task(on);
}

}  // namespace

void check_arrays(check_run& run) {
  run.for_each<v1::Array>(table::array,
                          [&](std::string_view at, const v1::Array& row) { check_array(run, read_u64(at, 0), row); });
  for (const auto where : {table::array_item, table::array_value}) {
    run.for_each_row(where, [&](std::string_view at, std::string_view) {
      run.expect(run.has(table::array, at.substr(0, 8)), check_run::row_name(where, at), "its array does not exist");
      if (where != table::array_value || read_u32(at, 8) < gathered_parts_index) return;
      run.expect(read_u32(at, 8) == shared_spec_index || run.has(table::array_item, gather_key(read_u64(at, 0))),
                 check_run::row_name(where, at), "holds a part, but its array is not gathering");
    });
  }
}

}  // namespace hive::core::views
