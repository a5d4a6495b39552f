#include "core/checker/check.hpp"

#include "base/hex_text.hpp"
#include "core/checker/check_labels.hpp"
#include "core/checker/check_messages.hpp"
#include "core/checker/check_run.hpp"
#include "core/checker/check_runs.hpp"
#include "core/checker/check_workflows.hpp"
#include "core/queries/queries.hpp"
#include "core/records/event_numbering.hpp"
#include "core/records/event_rows.hpp"
#include "core/records/signature_charges.hpp"
#include "core/records/timer_rows.hpp"

namespace hive::core {
namespace views {

std::string check_run::row_name(table where, std::string_view at) {
  constexpr std::size_t shown_max = 32;
  return "table " + std::string{table_names[static_cast<std::size_t>(where)]} + ", key " +
         to_hex(at.substr(0, shown_max));
}

void collect_backlog(check_run& run) {
  const key cursors = lane_cursors_key();
  run.for_each_row(table::timer_backlog, [&](std::string_view at, std::string_view) {
    if (at == cursors.view()) return;
    const std::string_view row = at.substr(std::min(at.size(), timer_lane_bytes));
    const bool is_served = row.size() == timer_row_bytes && kind_of_timer(row) != timer_kind::retention &&
                           due_of_timer(row) <= run.applied_time && run.has(table::timer_backlog, cursors);
    run.expect(is_served, check_run::row_name(table::timer_backlog, at), "is not a due timer that a tick will fire");
    run.backlog.emplace(row);
  });
}

/// False if the kind is unknown. The switch has no default, so that the compiler asks about a new kind.
bool collect_timer(check_run& run, std::string_view at, std::string_view value) {
  const auto kind = static_cast<timer_kind>(at.size() == timer_row_bytes ? at[8] : 0);
  switch (kind) {
    case timer_kind::plan_sweep:
    case timer_kind::sub_plan:
    case timer_kind::sub_plan_sweep:
    case timer_kind::plan_upload:
    case timer_kind::release:
    case timer_kind::event_retention:
    case timer_kind::worker_retention:
    case timer_kind::array_sweep:
    case timer_kind::ancestor_check:
    case timer_kind::family_turn:
    case timer_kind::child_sweep:
    case timer_kind::child_end:
    case timer_kind::schedule_start:
    case timer_kind::bulk_change:
    case timer_kind::call_expiry:
    case timer_kind::sender_key_expiry:
    case timer_kind::stream_trim:
    case timer_kind::ask_check:
    case timer_kind::drain_sweep:
    case timer_kind::array_gather:
      run.timers[{kind, read_u64(at, 9)}] = value;
      return true;
    case timer_kind::ready:
      // Most are delays, of which there may be millions. A postponed step's is due within a second.
      if (due_of_timer(at) - 1'000 <= run.applied_time) run.timers[{kind, read_u64(at, 9)}] = value;
      return true;
    case timer_kind::purged_stream:
      if (!value.empty() && run.has(table::purged_stream, value)) ++run.purged_stream_timers;
      return true;
    case timer_kind::limit_key:
      run.key_timers.emplace(static_cast<std::int64_t>(read_u64(at, 0)), value);
      return true;
    case timer_kind::retention:
    case timer_kind::queue_timeout:
    case timer_kind::journal_due:
    case timer_kind::journal_purge:
    case timer_kind::total_timeout:
    case timer_kind::signal_wait:
    case timer_kind::run_timeout:
    case timer_kind::cancel_grace:
    case timer_kind::plan_deadline:
    case timer_kind::token_expiry:
    case timer_kind::hold_retention:
    case timer_kind::queue_sort:
    case timer_kind::files:
    case timer_kind::plan_line:
    case timer_kind::recovery:
      return true;
  }
  return false;
}

void collect_timers(check_run& run) {
  collect_backlog(run);
  scan_timers(run.tables, [&](std::string_view at, std::string_view value) {
    if (!collect_timer(run, at, value))
      run.violate(check_run::row_name(table::timer, at) + ": not a timer that this version knows");
    return !run.is_full();
  });
}

void check_failed_timers(check_run& run) {
  run.for_each_row(table::failed_timer, [&](std::string_view at, std::string_view) {
    run.violate(check_run::row_name(table::failed_timer, at) +
                ": hive hit an internal error on this timer; please report it");
  });
}

void check_workers(check_run& run) {
  run.for_each<v1::Worker>(table::worker, [&](std::string_view at, const v1::Worker& worker) {
    const std::string subject = to_string(worker_id{read_u64(at, 0)});
    run.response.set_workers(run.response.workers() + 1);
    run.expect(worker.id() == read_u64(at, 0), subject, "its record has a different id");
    run.expect(worker.state() >= v1::WORKER_STATE_ACTIVE && worker.state() <= v1::WORKER_STATE_GONE, subject,
               "its state is unknown");
    run.expect(worker.session() > 0, subject, "it has no session number");
    const bool has_ended = worker.state() == v1::WORKER_STATE_LOST || worker.state() == v1::WORKER_STATE_GONE;
    run.expect(has_ended == (worker.ended_unix_ms() != 0), subject, "state and ended_unix_ms contradict each other");
    run.expect(!has_ended || run.timers.count({timer_kind::worker_retention, worker.id()}) != 0, subject,
               "has ended without a timer for its purge");
    const auto named = run.tables.get(table::worker_name, worker.spec().name());
    run.expect(named && read_u64(*named, 0) == worker.id(), subject, "the name index does not point to it");
    ++run.counted[std::string{"w"} + static_cast<char>(worker.state())];
  });
  run.for_each_row(table::worker_name, [&](std::string_view name, std::string_view value) {
    const auto worker = read_worker(run.tables, read_u64(value, 0));
    run.expect(worker && worker->spec().name() == name, "worker name '" + std::string{name} + "'",
               "points to no worker of that name");
  });
}

void check_tokens(check_run& run) {
  std::set<std::string> names;
  run.for_each<v1::Token>(table::token, [&](std::string_view hash, const v1::Token& token) {
    const std::string subject = "token '" + token.name() + "'";
    const bool has_scope = !token.task_types().empty() || !token.queues().empty();
    run.expect(hash.size() == token_hash_bytes + (has_scope ? 1 : 0), subject, "its key is not a SHA-256 hash");
    run.expect(names.insert(token.name()).second, subject, "two tokens have this name");
    run.expect(token.role() != v1::TOKEN_ROLE_UNSPECIFIED && v1::TokenRole_IsValid(token.role()), subject,
               "its role is unknown");
    run.expect(token.expires_unix_ms() == 0 ||
                   run.has_timer(token.expires_unix_ms(), timer_kind::token_expiry, read_u64(hash, 0)),
               subject, "expires without a timer");
  });
}

void check_webhooks(check_run& run) {
  run.for_each<v1::Webhook>(table::webhook, [&](std::string_view name, const v1::Webhook& webhook) {
    const std::string subject = "webhook '" + std::string{name} + "'";
    run.expect(webhook.name() == name, subject, "its record has a different name");
    run.expect(!webhook.secret().empty(), subject, "it has no secret");
    run.expect((webhook.failures() != 0) == (webhook.failing_since_unix_ms() != 0), subject,
               "failures and failing_since_unix_ms contradict each other");
  });
}

void check_events_and_meta(check_run& run) {
  const auto meta = [&](std::string_view name) {
    const auto value = run.tables.get(table::meta, name);
    return value ? read_u64(*value, 0) : 0;
  };
  const event_numbering numbers{run.tables};
  std::uint64_t expected = 0;
  scan_events(run.tables, 0, [&](const v1::Event& event) {
    const auto seq = event.seq();
    run.response.set_events(run.response.events() + 1);
    if (expected != 0 && seq != expected) {
      run.violate("events " + std::to_string(expected) + " to " + std::to_string(seq - 1) + " are missing");
    }
    if (expected == 0 && meta("first_event") != 0 && meta("first_event") != seq) {
      run.violate("the first event is " + std::to_string(seq) + ", but meta first_event says " +
                  std::to_string(meta("first_event")));
    }
    expected = numbers.after(seq, 1);
    return !run.is_full();
  });
  if (expected != 0 && meta("next_event") != expected) {
    run.violate("the last event is " + std::to_string(expected - 1) + ", but meta next_event says " +
                std::to_string(meta("next_event")));
  }
  const auto check_next = [&](table where, const char* name, std::uint64_t sequence_mask, std::size_t width) {
    run.tables.scan_back(where, "", [&](std::string_view at, std::string_view) {
      const auto last = read_number(at, 0, width) & sequence_mask;
      if (meta(name) <= last) {
        run.violate(check_run::row_name(where, at) + ": at or beyond meta " + name + ", " + std::to_string(meta(name)));
      }
      return false;
    });
  };
  constexpr std::uint64_t id_mask = (1ULL << id_sequence_bits) - 1;
  check_next(table::task_status, "next_task", id_mask, 8);
  check_next(table::worker, "next_worker", id_mask, 8);
  check_next(table::signature, "next_signature", ~0ULL, 4);
}

/// The size of a charge follows from no other row, but its owner must exist, and the owners must add up.
void count_signature_charges(check_run& run) {
  run.tables.scan(table::counter, signature_charge_counter(0), [&](std::string_view name, std::string_view value) {
    if (!name.starts_with(charged_owners_counter)) return false;
    const auto charge = static_cast<std::int64_t>(read_u64(value, 0));
    const std::string_view owner = name.substr(charged_owners_counter.size());
    if (charge > 0 && (run.has(table::task_status, owner) || run.has(table::plan_status, owner))) {
      run.counted[std::string{name}] = charge;
      ++run.counted[std::string{charged_owners_counter}];
    }
    return true;
  });
}

void check_counters(check_run& run) {
  count_signature_charges(run);
  run.for_each_row(table::counter, [&](std::string_view name, std::string_view value) {
    const auto stored = static_cast<std::int64_t>(read_u64(value, 0));
    const auto entry = run.counted.find(name);
    const auto counted = entry == run.counted.end() ? 0 : entry->second;
    if (stored != counted) {
      run.violate(check_run::row_name(table::counter, name) + ": stores " + std::to_string(stored) +
                  ", but the actual count is " + std::to_string(counted));
    }
    if (entry != run.counted.end()) run.counted.erase(entry);
  });
  for (const auto& [name, counted] : run.counted) {
    if (counted == 0) continue;
    run.violate(check_run::row_name(table::counter, name) + ": is missing, but the actual count is " +
                std::to_string(counted));
  }
}

}  // namespace views

v1::CheckResponse check(const table_reader& tables) {
  using namespace views;
  v1::CheckResponse response;
  check_run run{tables, response};
  const auto applied = tables.get(table::meta, "applied_time");
  run.applied_time = applied ? static_cast<std::int64_t>(read_u64(*applied, 0)) : 0;
  try {
    collect_timers(run);
    collect_throttled(run);
    check_plans(run);
    check_sub_plans(run);
    check_tasks(run);
    check_task_rows(run);
    check_key_rows(run);
    check_arrays(run);
    check_label_index(run);
    check_families(run);
    check_journals(run);
    check_messages(run);
    check_limits(run);
    check_workflows(run);
    check_workers(run);
    check_runs(run);
    check_tokens(run);
    check_calls(run);
    check_webhooks(run);
    check_files(run);
    check_schedules(run);
    check_definitions(run);
    check_events_and_meta(run);
    if (!run.is_full()) check_counters(run);
    // One whose owner has ended since is missed by nobody, and must not keep a backup from being restored.
    if (response.violations_size() != 0) check_failed_timers(run);
  } catch (const table_error& failure) {
    // A record that a look-up came across; the scans report their own.
    run.violate(failure.what());
  } catch (const broken_invariant& failure) {
    run.violate(failure.what());
  }
  return response;
}

}  // namespace hive::core
