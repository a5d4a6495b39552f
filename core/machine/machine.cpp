#include "core/machine/machine.hpp"

#include <algorithm>
#include <exception>
#include <new>
#include <span>

#include "base/task_scope.hpp"
#include "core/admission/admission.hpp"
#include "core/admission/offer_order.hpp"
#include "core/admission/placement_view.hpp"
#include "core/admission/worker_matching.hpp"
#include "core/files/holding_transaction.hpp"
#include "core/machine/commands.hpp"
#include "core/machine/event_writer.hpp"
#include "core/machine/level_rules.hpp"
#include "core/machine/limit_rules.hpp"
#include "core/recovery/failed_rules.hpp"
#include "core/runs/run_options.hpp"
#include "core/state/row_caches.hpp"
#include "core/tables/noted_transaction.hpp"
#include "core/tables/scans.hpp"
#include "core/time/timer_lanes.hpp"
#include "core/time/timer_rules.hpp"

namespace hive::core {
namespace {

struct meta_row {
  const char* name;
  std::uint64_t (*get)(const meta_values&);
  void (*set)(meta_values&, std::uint64_t);
};

template <auto Field>
constexpr meta_row meta_field(const char* name) {
  using value_type = std::remove_reference_t<decltype(std::declval<meta_values&>().*Field)>;
  return {name, [](const meta_values& meta) { return static_cast<std::uint64_t>(meta.*Field); },
          [](meta_values& meta, std::uint64_t value) { meta.*Field = static_cast<value_type>(value); }};
}

constexpr std::array<meta_row, 9> meta_rows{meta_field<&meta_values::next_task>("next_task"),
                                            meta_field<&meta_values::next_worker>("next_worker"),
                                            meta_field<&meta_values::next_event>("next_event"),
                                            meta_field<&meta_values::first_event>("first_event"),
                                            meta_field<&meta_values::next_signature>("next_signature"),
                                            meta_field<&meta_values::applied_time>("applied_time"),
                                            meta_field<&meta_values::signatures_counted>("signatures_counted"),
                                            meta_field<&meta_values::rules_level>("rules_level"),
                                            meta_field<&meta_values::digest>("digest")};

meta_values load_meta(const table_reader& tables) {
  meta_values meta;
  for (const meta_row& row : meta_rows) {
    const auto value = tables.get(table::meta, row.name);
    if (!value) continue;
    if (value->size() != 8) throw table_error(errc::data_loss, std::string{"meta "} + row.name + " is not 8 bytes");
    row.set(meta, read_u64(*value, 0));
  }
  return meta;
}

void load_workers(machine_state& state, const table_reader& tables) {
  state.workers.clear();
  state.older_workers.clear();
  scan_records<v1::Worker>(tables, table::worker, [&](v1::Worker&& record) {
    if (record.state() != v1::WORKER_STATE_ACTIVE && record.state() != v1::WORKER_STATE_DRAINING) return true;
    worker_entry& entry = state.workers[record.id()];
    entry.record = std::move(record);
    count_older_worker(state, entry.record.spec(), 1);
    match_signatures(state, entry);
    return true;
  });
  // Plans and what was started by hand have no worker.
  tables.scan(table::lease, key{}.u64(1), [&](std::string_view at, std::string_view) {
    const auto holder = state.workers.find(read_u64(at, 0));
    if (holder != state.workers.end()) ++holder->second.held;
    return true;
  });
}

}  // namespace

struct machine::state : machine_state {
  std::optional<std::string> failed_at;
  bool skips_digest = false;
  event_writer events;
  row_caches caches;

  /// Makes table::event follow a command that has succeeded. `before`: the numbers as they were before it.
  void store_events(const meta_values& before, effects& out, table_transaction& tables, content_hash* digest) {
    const std::uint64_t count = meta.next_event - before.next_event;
    events.append(std::span{out.events}.last(count), tables, digest);
    if (meta.first_event == before.first_event) return;
    events.erase_before(meta.first_event, tables);
    if (digest != nullptr) digest->add(meta.first_event);
  }
};

machine::machine(core_limits limits, std::uint16_t shard) : state_(std::make_unique<state>()) {
  state_->limits = state_->given_limits = limits;
  state_->shard = shard;
  state_->rows = &state_->caches;
  state_->meta.signatures_counted = 1;  // from the first task on
}
machine::~machine() = default;
machine::machine(machine&&) noexcept = default;
machine& machine::operator=(machine&&) noexcept = default;

void machine::skip_digest() { state_->skips_digest = true; }

result<void> machine::load(const table_reader& tables) {
  try {
    const auto stored = load_limits(tables);
    state_->are_limits_stored = stored && stored->is_complete;
    state_->limits = stored ? stored->limits : state_->given_limits;
    state_->meta = load_meta(tables);
    check_level(state_->meta.rules_level);
    state_->stored_meta = state_->meta;
    state_->events.load(tables);
    state_->gaps = load_gaps(tables);
    state_->next_schedule.reset();
    state_->cached_wakings = {};
    state_->counters.load(tables);
    state_->signatures.load(tables, state_->counters);
    state_->meta.signatures_counted = 1;
    load_workers(*state_, tables);
    load_admission(*state_, tables);
  } catch (const table_error& failure) {
    return error{failure.code(), failure.what(), {}};
  } catch (const broken_invariant& failure) {
    // No command can run without the caches, so there is none to skip.
    return error{errc::data_loss, failure.what(), {}};
  }
  return {};
}

v1::Outcome machine::apply(const v1::Command& command, table_transaction& tables, effects& out) {
  const effects::sizes sizes = out.count();
  const meta_values meta = state_->meta;
  state_->undo.clear();
  state_->undo.reset_rows();
  state_->moved = {};
  state_->timer_at_work.clear();
  state_->task_at_work = {};
  state_->failed_at.reset();
  state_->changed_workers.clear();
  state_->counters.begin_changes();
  const bool is_digested = !state_->skips_digest;
  content_hash digest = meta.digest != 0 ? content_hash{meta.digest} : content_hash{};
  if (command.has_tick()) state_->events.flush(tables);  // retention reads the events
  noted_transaction noted(tables, state_->undo, is_digested ? &digest : nullptr);
  const std::int64_t now = std::max(command.time_unix_ms(), state_->meta.applied_time);
  holding_transaction holding{{*state_, noted, out, now, command.by()}};
  context on{*state_, holding, out, now, command.by()};
  on.has_small_budget = command.has_small_budget();
  on.is_space_short = command.is_space_short();
  on.caller = &command.caller();
  on.scope = scope_in(command.caller());
  on.seed = seed_of(command);
  try {
    v1::Outcome outcome = apply_command(on, command);
    HIVE_ASSERT(state_->moved.are_all_stored());
    state_->undo.finish(tables);
    state_->store_events(meta, out, tables, is_digested ? &digest : nullptr);
    if (state_->undo.rows() != 0) state_->meta.digest = is_digested ? digest.value() : 0;
    // Each level starts a new digest, because levels differ in what they include.
    if (state_->meta.rules_level != meta.rules_level) state_->meta.digest = content_hash{}.value();
    if (is_ok(outcome.status()) && !outcome.is_replay()) state_->meta.applied_time = on.now;
    return outcome;
  } catch (const table_error&) {
    throw;
  } catch (const std::bad_alloc&) {
    throw;  // other nodes may have the memory
  } catch (const std::exception& broken) {
    std::string why = broken.what();
    if (state_->task_at_work.is_set()) why += " (while working on " + to_string(state_->task_at_work) + ")";
    out.cut(sizes);
    state_->undo.take_back(tables);
    state_->counters.take_back();
    state_->meta = meta;
    state_->failed_at = state_->timer_at_work;
    skip(command, *state_->failed_at, tables, out, state_->task_at_work);
    // The other caches are read anew. If that fails, no command can run, so the node stops as it would at its start.
    flush(tables);
    if (auto loaded = load(tables); !loaded) throw table_error(loaded.failure().code, loaded.failure().message);
    v1::Outcome outcome = refuse(errc::internal, "hive hit an internal error and changed nothing: " + why);
    // A timer that was set aside counts as progress, so that the next tick follows at once.
    if (!state_->failed_at->empty()) outcome.set_count(1);
    return outcome;
  }
}

const std::optional<std::string>& machine::failed_at() const { return state_->failed_at; }

task_id machine::failed_task() const { return state_->task_at_work; }

void machine::skip(const v1::Command& command, std::string_view timer, table_transaction& tables, effects& out,
                   task_id task) {
  context on{*state_, tables, out, std::max(command.time_unix_ms(), state_->meta.applied_time), command.by()};
  const meta_values before = state_->meta;
  note_failed_rule(on, command, restore_timer(on, timer), task);
  state_->store_events(before, out, tables, nullptr);
}

std::uint64_t machine::rows_written() const { return state_->undo.rows(); }

void machine::flush(table_transaction& tables) {
  state_->counters.flush(tables);
  state_->events.flush(tables);
  if (state_->meta == state_->stored_meta) return;
  for (const meta_row& row : meta_rows) {
    const std::uint64_t value = row.get(state_->meta);
    if (value != row.get(state_->stored_meta)) tables.put(table::meta, row.name, key{}.u64(value));
  }
  state_->stored_meta = state_->meta;
}

bool machine::has_ready_for(worker_id worker) const {
  const auto found = state_->workers.find(worker.value);
  if (found == state_->workers.end() || found->second.record.state() != v1::WORKER_STATE_ACTIVE) return false;
  return has_startable_task(*state_, found->second);
}

placement_view machine::placement() const { return placement_view{*state_}; }

usage_changes machine::take_usage_changes() { return state_->signatures.take_usage(); }

std::uint64_t machine::signature_visits() const { return state_->signatures.visits(); }

worker_capacity machine::capacity_of(worker_id worker) const {
  const auto found = state_->workers.find(worker.value);
  if (found == state_->workers.end()) return {};
  const v1::Worker& record = found->second.record;
  return {record.spec().slots(), found->second.held - found->second.held_beside,
          record.state() == v1::WORKER_STATE_ACTIVE};
}

const std::vector<worker_id>& machine::changed_workers() const { return state_->changed_workers; }

bool machine::has_queue_defaults() const { return state_->signatures.limits().has_defaults(); }

std::uint64_t machine::startable() const { return state_->startable + state_->signatures.shelves().startable(); }

std::int64_t machine::next_due_unix_ms(const table_reader& tables) const { return next_timer_due(tables).value_or(-1); }

std::int64_t machine::next_schedule_unix_ms(const table_reader& tables) const {
  if (!state_->next_schedule) {
    const auto row = first_key(tables, table::schedule_due);
    state_->next_schedule = row ? static_cast<std::int64_t>(read_u64(*row, 0)) : -1;
  }
  return *state_->next_schedule;
}

std::int64_t machine::applied_unix_ms() const { return state_->meta.applied_time; }

std::uint64_t machine::digest() const { return state_->meta.digest; }

std::uint32_t machine::rules_level() const { return static_cast<std::uint32_t>(state_->meta.rules_level); }

const core_limits& machine::limits() const { return state_->limits; }

bool machine::are_limits_stored() const { return state_->are_limits_stored; }

}  // namespace hive::core
