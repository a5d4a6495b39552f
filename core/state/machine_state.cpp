#include "core/state/machine_state.hpp"

#include <algorithm>
#include <cstdint>
#include <limits>

#include "base/utf8.hpp"
#include "core/records/event_numbering.hpp"
#include "core/records/record_reader.hpp"
#include "core/records/retention_rows.hpp"
#include "core/records/serialize.hpp"
#include "core/records/spec_rows.hpp"
#include "core/state/retention.hpp"
#include "core/state/row_caches.hpp"

namespace hive::core {
namespace {

constexpr std::int64_t event_sweep_ms_max = 3'600'000;
constexpr std::int64_t event_sweep_ms_min = 1'000;
// How often the number of events is looked at: once every so many.
constexpr std::uint64_t events_checked_every = 10'000;

}  // namespace

// ---- records --------------------------------------------------------------------------------

bool read_message(const table_reader& tables, table where, std::string_view at,
                  google::protobuf::MessageLite& message) {
  const auto bytes = tables.get(where, at);
  if (!bytes) return false;
  parse_row(where, *bytes, message);
  return true;
}

void put_message(context& on, table where, std::string_view at, const google::protobuf::MessageLite& message) {
  serialize(message, on.state.scratch);
  on.tables.put(where, at, on.state.scratch);
}

void append_message(context& on, table where, std::string_view at, const google::protobuf::MessageLite& message) {
  serialize(message, on.state.scratch);
  on.tables.append(where, at, on.state.scratch);
}

void insert_message(context& on, table where, std::string_view at, const google::protobuf::MessageLite& message) {
  serialize(message, on.state.scratch);
  on.tables.insert(where, at, on.state.scratch);
}

void replace_message(context& on, table where, std::string_view at, const google::protobuf::MessageLite& message) {
  serialize(message, on.state.scratch);
  on.tables.replace(where, at, on.state.scratch);
}

std::optional<v1::TaskStatus> load_status(const context& on, task_id id) {
  std::optional<v1::TaskStatus> status;
  const auto row = on.tables.get(table::task_status, key{}.u64(id.value));
  if (!row) return status;
  if (const v1::TaskStatus* const kept = on.state.rows->find_status(id.value, *row)) {
    status.emplace(*kept);
  } else {
    parse_row(table::task_status, *row, status.emplace());
  }
  return status;
}

void store_status(context& on, task_id id, const v1::TaskStatus& status) {
  // A change of state has set the time already, which spares the copy on the hot path.
  if (status.updated_unix_ms() != on.now) {
    v1::TaskStatus updated = status;
    updated.set_updated_unix_ms(on.now);
    return store_status(on, id, updated);
  }
  HIVE_ASSERT(on.state.moved.is_current(id, status.state()));
  on.state.moved.note_stored(id);
  if (status.has_journal()) on.out.news.push_back(id.value);
  put_message(on, table::task_status, key{}.u64(id.value), status);
  // The rules read a step's status several times. Any other they read once, which does not repay the copy.
  if (status.plan_id() != 0 && status.array_id() == 0) on.state.rows->keep_status(id.value, on.state.scratch, status);
}

void insert_status(context& on, task_id id, const v1::TaskStatus& status) {
  on.state.moved.note_stored(id);
  insert_message(on, table::task_status, key{}.u64(id.value), status);
}

namespace {

[[noreturn]] void throw_no_spec(task_id id) { throw broken_invariant{to_string(id) + " has no spec"}; }

}  // namespace

v1::TaskSpec require_spec(const context& on, task_id id) {
  v1::TaskSpec spec;
  if (!views::read_spec_into(on.tables, id.value, spec)) throw_no_spec(id);
  return spec;
}

v1::TaskSpec require_spec_without_payload(const context& on, task_id id) {
  auto spec = views::read_spec_without_payload(on.tables, id.value);
  if (!spec) throw_no_spec(id);
  return *std::move(spec);
}

std::optional<v1::TaskResult> load_result(const context& on, task_id id) {
  std::optional<v1::TaskResult> result{std::in_place};
  if (!read_message(on.tables, table::task_result, key{}.u64(id.value), *result)) result.reset();
  return result;
}

// ---- messages -------------------------------------------------------------------------------

stored_text hive_text(std::string_view wording, std::string_view code) {
  constexpr std::size_t code_bytes_max = 256;
  v1::Wording mark;
  mark.set_code(std::string{cut_utf8(code, code_bytes_max)});
  return {wording, &mark};
}

stored_text hive_text(const error& failure) {
  return hive_text(failure.field + ": " + failure.message, hive::to_string(failure.code) + "," + failure.field);
}

// ---- outcomes -------------------------------------------------------------------------------

v1::Outcome refuse(const error& failure) {
  v1::Outcome outcome;
  *outcome.mutable_status() = to_status(failure);
  return outcome;
}

v1::Outcome refuse(errc code, std::string message, std::string field) {
  return refuse(error{code, std::move(message), std::move(field)});
}

v1::Outcome accept(task_id id, const v1::TaskStatus& status) {
  v1::Outcome outcome;
  outcome.set_id(id.value);
  outcome.set_state(status.state());
  outcome.set_attempt(status.attempt());
  return outcome;
}

error no_such_task(task_id id) { return {errc::not_found, "there is no task " + to_string(id), "task_id"}; }

std::string_view cut_text(std::string_view text, std::size_t bytes_max) { return cut_utf8(text, bytes_max); }

// ---- events ---------------------------------------------------------------------------------

std::int64_t event_sweep_ms(const core_limits& limits) {
  return std::clamp(limits.event_retention_ms, event_sweep_ms_min, event_sweep_ms_max);
}

namespace {

// The newest entry of the effects is complete: number it and write it to the log.
event_seq seal_newest_event(context& on) {
  meta_values& meta = on.state.meta;
  if (meta.next_event == meta.first_event) {
    arm_timer(on, due_after(on.now, event_sweep_ms(on.state.limits)), timer_kind::event_retention, 0);
  }
  v1::Event& event = on.out.events.back();
  const event_seq seq{meta.next_event++};
  if (seq.value % events_checked_every == 0 && has_excess_events(on)) {
    arm_timer(on, on.now, timer_kind::event_retention, 1);
  }
  event.set_seq(seq.value);
  event.set_time_unix_ms(on.now);
  if (!on.by.empty()) event.set_by(std::string{on.by});
  if (on.called_by != nullptr) *event.mutable_called_by() = *on.called_by;
  on.state.undo.count_row();  // the event_writer stores it when the command has succeeded
  return seq;
}

}  // namespace

event_seq emit(context& on, v1::Event&& event) {
  on.out.events.push_back(std::move(event));
  return seal_newest_event(on);
}

event_seq emit_task(context& on, event_name name, task_id id, const v1::TaskStatus& status,
                    const event_details& details) {
  v1::TaskEvent& task = *on.out.events.emplace_back().mutable_task();
  task.set_name(event_text(name).data(), event_text(name).size());
  task.set_task_id(id.value);
  task.set_state(status.state());
  task.set_attempt(status.attempt());
  task.set_worker_id(status.worker_id());
  task.set_reason(status.reason());
  task.set_type(type_of(on, status));
  task.set_queue(on.state.signatures.at(status.signature_id()).record.queue());
  task.set_plan_id(status.plan_id());
  task.set_step_index(status.step_index());
  task.set_progress_ppm(status.progress_ppm());
  set_message(task, details.message);
  on.state.undo.count_bytes(details.message.user_part().size());
  task.set_due_unix_ms(details.due_unix_ms);
  task.set_wait_ms(details.wait_ms);
  task.set_total_ms(details.total_ms);
  return seal_newest_event(on);
}

// ---- counters -------------------------------------------------------------------------------

void count_task(context& on, const v1::TaskStatus& status, std::int64_t delta) {
  const auto& signature = on.state.signatures.at(status.signature_id());
  const auto state = static_cast<std::size_t>(status.state());
  if (state >= task_state_count) throw table_error(errc::data_loss, "a task has an unknown state");
  on.state.counters.add(*signature.by_state[state], delta);
  if (status.is_retrying()) on.state.counters.add(retrying_counter(signature.record.type()), delta);
}

void count_plan(context& on, v1::PlanState state, std::int64_t delta) {
  on.state.counters.add(key{}.bytes("p").u8(static_cast<std::uint8_t>(state)), delta);
}

void count_worker(context& on, v1::WorkerState state, std::int64_t delta) {
  on.state.counters.add(key{}.bytes("w").u8(static_cast<std::uint8_t>(state)), delta);
}

const std::string& type_of(const context& on, const v1::TaskStatus& status) {
  return on.state.signatures.at(status.signature_id()).record.type();
}

// ---- timers ---------------------------------------------------------------------------------

std::int64_t due_after(std::int64_t now_unix_ms, std::int64_t delay_ms) {
  if (delay_ms <= 0) return now_unix_ms;
  if (now_unix_ms > std::numeric_limits<std::int64_t>::max() - delay_ms) {
    return std::numeric_limits<std::int64_t>::max();
  }
  return now_unix_ms + delay_ms;
}

std::int64_t purge_due(const context& on, std::int64_t since_unix_ms, std::int64_t retention_ms) {
  std::int64_t due = due_after(since_unix_ms, retention_ms);
  for (const time_gap& gap : on.state.gaps) {
    if (gap.end_unix_ms > since_unix_ms) due = due_after(due, gap.ms);
  }
  return due;
}

void arm_timer(context& on, std::int64_t due_unix_ms, timer_kind kind, std::uint64_t id, std::string_view value) {
  if (kind == timer_kind::retention) return arm_retention(on, grouped_retention_due(due_unix_ms), task_id{id});
  on.tables.put(table::timer, timer_key(due_unix_ms, kind, id), value);
}

bool has_excess_events(const context& on) {
  const meta_values& meta = on.state.meta;
  const std::uint64_t events_max = on.state.limits.events_max;
  // Skipped numbers only lower the count, so a short log needs no read.
  if (meta.next_event - meta.first_event <= events_max) return false;
  return event_numbering{on.tables}.count(meta.first_event, meta.next_event) > events_max;
}

}  // namespace hive::core
