// Limits and queues as people set them. What runs goes on, whatever is set.
#include "core/admission/limit_settings.hpp"

#include <algorithm>

#include "core/admission/admission.hpp"
#include "core/admission/aging.hpp"
#include "core/admission/holds.hpp"
#include "core/admission/key_state.hpp"
#include "core/admission/queue_shares.hpp"
#include "core/queries/dropped_settings.hpp"
#include "core/state/apply_sets.hpp"
#include "core/tables/scans.hpp"
#include "core/validation/limit_checks.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

constexpr std::size_t settings_max = 10'000;

void emit_limit(context& on, event_name name, const v1::Limit& limit) {
  v1::Event event;
  event.mutable_limit()->set_name(std::string{event_text(name)});
  event.mutable_limit()->set_limit_name(limit.name());
  emit(on, std::move(event));
}

void emit_queue(context& on, event_name name, const v1::Queue& queue) {
  v1::Event event;
  event.mutable_queue()->set_name(std::string{event_text(name)});
  event.mutable_queue()->set_queue_name(queue.name());
  event.mutable_queue()->set_is_paused(queue.is_paused());
  event.mutable_queue()->set_message(queue.pause_text());
  emit(on, std::move(event));
}

/// The settings of a limit, or of a queue, have changed: whoever asks for it may start now, or may not any more.
/// `prefix`: of the rows of its keys. `before` gives the bounds that a row had.
template <class BoundsOfRow>
void apply_bounds(context& on, const std::string& prefix, const BoundsOfRow& before) {
  limit_table& limits = on.state.signatures.limits();
  for (limited_key* const asked : limits.keys_of(prefix)) {
    asked->bounds = limits.bounds_of_row(asked->row);
    reconsider(on, *asked);
  }
  for (const std::string& row : keys_with_prefix(on.tables, table::limit_key, prefix)) settle_key(on, row, before(row));
}

/// `before`: its earlier settings; empty if it had none.
void apply_limit(context& on, const std::string& name, const v1::Limit& before) {
  const v1::Limit* const set = on.state.signatures.limits().limit(name);
  const bool has_total = set != nullptr && set->total() != 0;
  if (has_total != (before.total() != 0)) change_total(on, name, has_total);
  apply_bounds(on, key_row(name, {}), [&](std::string_view row) { return bounds_of(before, key_part(row)); });
  apply_bounds(on, total_row(name), [](std::string_view) { return limit_bounds{}; });
}

/// The queue's row is also the prefix of those of queues with longer names, whose bounds have not changed.
void apply_queue(context& on, const std::string& name, const limit_bounds& before) {
  const std::string own = queue_row(name);
  const limit_table& limits = on.state.signatures.limits();
  apply_bounds(on, own, [&](std::string_view row) { return row == own ? before : limits.bounds_of_row(row); });
}

void store_queue(context& on, const v1::Queue& queue, event_name event) {
  emit_queue(on, event, queue);
  v1::Queue kept = queue;
  if (!kept.is_paused()) kept.clear_pause_text();  // why it goes on is for the event
  put_message(on, table::limit, queue_settings_row(kept.name()), kept);
  limit_table& limits = on.state.signatures.limits();
  const bool had_weights = limits.has_weights();
  const limit_bounds before = limits.bounds_of_row(queue_row(kept.name()));
  limits.set(kept);
  apply_queue(on, kept.name(), before);
  if (had_weights && !limits.has_weights()) forget_shares(on);
}

/// `before`: as it was while it was paused.
void note_resumed(context& on, const v1::Queue& before) {
  v1::Hold hold = hold_of(before);
  remember_release(on, hold);
}

v1::Outcome refuse_missing(const char* kind, const std::string& name) {
  return refuse(errc::not_found, "no " + std::string{kind} + " " + in_quotes(name) + " is set", "name");
}

/// Whoever names the time of the last change changes only what he has seen.
template <class Settings>
std::optional<error> check_unchanged(const Settings& wanted, const Settings& before) {
  if (wanted.changed_unix_ms() == 0 || wanted.changed_unix_ms() == before.changed_unix_ms()) return std::nullopt;
  return error{errc::failed_precondition, "the settings have changed since you read them: read them again and retry",
               "changed_unix_ms"};
}

v1::Outcome refuse_too_many(const char* kind) {
  return refuse(errc::failed_precondition,
                "there are " + std::to_string(settings_max) + " " + kind + " already: delete unused ones first", {});
}

/// A request with the time of the last change has read the settings, and leaves some out on purpose.
template <class Settings>
bool warns_of_drops(const Settings& wanted) {
  return wanted.changed_unix_ms() == 0;
}

}  // namespace

v1::Outcome apply_set_limit(context& on, const v1::SetLimit& command) {
  if (auto checked = check_limit(command.limit(), on.state.limits); !checked) return refuse(checked.failure());
  limit_table& limits = on.state.signatures.limits();
  const std::string& name = command.limit().name();
  const v1::Limit* const before = limits.limit(name);
  const v1::Limit earlier = before != nullptr ? *before : v1::Limit{};
  if (before != nullptr) {
    if (const auto changed = check_unchanged(command.limit(), *before)) return refuse(*changed);
  }
  if (before == nullptr && limits.limit_count() >= settings_max) return refuse_too_many("limits");
  v1::Outcome outcome;
  v1::Limit& limit = *outcome.mutable_limit();
  limit = command.limit();
  limit.set_apply_set(next_apply_set(command.limit(), earlier));
  limit.set_changed_unix_ms(on.now);
  limit.set_changed_by(std::string{on.by});
  if (warns_of_drops(command.limit())) outcome.set_warning(warn_of_dropped_settings(earlier, limit));
  put_message(on, table::limit, limit_settings_row(name), limit);
  limits.set(limit);
  apply_limit(on, name, earlier);
  emit_limit(on, event_name::limit_set, limit);
  return outcome;
}

v1::Outcome apply_delete_limit(context& on, const v1::DeleteLimit& command) {
  limit_table& limits = on.state.signatures.limits();
  const v1::Limit* const set = limits.limit(command.name());
  if (set == nullptr) return refuse_missing("limit", command.name());
  v1::Outcome outcome;
  *outcome.mutable_limit() = *set;
  on.tables.erase(table::limit, limit_settings_row(command.name()));
  limits.erase_limit(command.name());
  apply_limit(on, command.name(), outcome.limit());
  emit_limit(on, event_name::limit_deleted, outcome.limit());
  return outcome;
}

v1::Outcome apply_hold_limit(context& on, const v1::HoldLimit& command) {
  if (auto checked = check_limit_names(command.name(), command.key(), on.state.limits); !checked)
    return refuse(checked.failure());
  if (auto checked = check_duration(command.duration_ms(), "duration_ms"); !checked) return refuse(checked.failure());
  if (auto checked = check_text(command.message(), on.state.limits.reason_text_bytes_max, "message"); !checked)
    return refuse(checked.failure());
  const std::int64_t until = command.duration_ms() == 0 ? 0 : due_after(on.now, command.duration_ms());
  v1::Outcome outcome;
  const std::int64_t held_until = hold_key(on, key_row(command.name(), command.key()), until, command.message());
  outcome.set_held_until_unix_ms(held_until);
  return outcome;
}

v1::Outcome apply_set_queue(context& on, const v1::SetQueue& command) {
  if (auto checked = check_queue(command.queue(), on.state.limits); !checked) return refuse(checked.failure());
  const limit_table& limits = on.state.signatures.limits();
  const std::string& name = command.queue().name();
  const v1::Queue* const before = limits.queue(name);
  if (before != nullptr) {
    if (const auto changed = check_unchanged(command.queue(), *before)) return refuse(*changed);
  }
  if (before == nullptr && limits.queue_count() >= settings_max) return refuse_too_many("queues");
  v1::Outcome outcome;
  v1::Queue& queue = *outcome.mutable_queue();
  if (before != nullptr) queue = *before;
  queue.set_name(name);
  queue.set_apply_set(next_apply_set(command.queue(), queue));
  queue.set_max_running(command.queue().max_running());
  queue.set_max_queued(command.queue().max_queued());
  queue.set_weight(command.queue().weight());
  queue.set_retention_ms(command.queue().retention_ms());
  queue.set_reserve_after_ms(command.queue().reserve_after_ms());
  const bool is_sorted_anew = queue.aging_ms() != command.queue().aging_ms();
  queue.set_aging_ms(command.queue().aging_ms());
  queue.clear_rate();
  if (command.queue().has_rate()) *queue.mutable_rate() = command.queue().rate();
  queue.clear_retry();
  if (command.queue().retry().ByteSizeLong() != 0) *queue.mutable_retry() = command.queue().retry();
  queue.clear_retention();
  if (command.queue().retention().ByteSizeLong() != 0) *queue.mutable_retention() = command.queue().retention();
  queue.clear_timeouts();
  if (command.queue().timeouts().ByteSizeLong() != 0) *queue.mutable_timeouts() = command.queue().timeouts();
  queue.set_changed_unix_ms(on.now);
  queue.set_changed_by(std::string{on.by});
  if (before != nullptr && warns_of_drops(command.queue()))
    outcome.set_warning(warn_of_dropped_settings(*before, queue));
  store_queue(on, queue, event_name::queue_set);
  if (is_sorted_anew) start_sorting(on, name);
  return outcome;
}

v1::Outcome apply_pause_queue(context& on, const v1::PauseQueue& command) {
  if (auto checked = check_name(command.name(), on.state.limits.name_bytes_max, "name"); !checked)
    return refuse(checked.failure());
  if (auto checked = check_text(command.message(), on.state.limits.reason_text_bytes_max, "message"); !checked)
    return refuse(checked.failure());
  const limit_table& limits = on.state.signatures.limits();
  const v1::Queue* const before = limits.queue(command.name());
  if (before == nullptr && limits.queue_count() >= settings_max) return refuse_too_many("queues");
  v1::Outcome outcome;
  v1::Queue& queue = *outcome.mutable_queue();
  if (before != nullptr) queue = *before;
  queue.set_name(command.name());
  if (queue.is_paused() == command.is_paused()) {
    outcome.set_is_replay(true);
    if (command.is_paused() && !command.message().empty() && command.message() != queue.pause_text()) {
      queue.set_pause_text(command.message());  // who has paused it, and since when, stays
      store_queue(on, queue, event_name::queue_paused);
      outcome.set_is_replay(false);
    }
    return outcome;
  }
  queue.set_is_paused(command.is_paused());
  queue.set_pause_text(command.message());
  queue.set_paused_unix_ms(command.is_paused() ? on.now : 0);
  queue.set_paused_by(command.is_paused() ? std::string{on.by} : std::string{});
  if (!command.is_paused()) note_resumed(on, *before);
  store_queue(on, queue, command.is_paused() ? event_name::queue_paused : event_name::queue_resumed);
  if (!command.is_paused()) queue.clear_pause_text();
  return outcome;
}

v1::Outcome apply_delete_queue(context& on, const v1::DeleteQueue& command) {
  limit_table& limits = on.state.signatures.limits();
  const v1::Queue* const set = limits.queue(command.name());
  if (set == nullptr) return refuse_missing("queue", command.name());
  if (set->is_paused())
    return refuse(errc::failed_precondition,
                  "cannot delete a paused queue, because its tasks would start: resume it first");
  v1::Outcome outcome;
  *outcome.mutable_queue() = *set;
  on.tables.erase(table::limit, queue_settings_row(command.name()));
  const bool had_weights = limits.has_weights();
  limits.erase_queue(command.name());
  apply_queue(on, command.name(), bounds_of(outcome.queue()));
  if (had_weights && !limits.has_weights()) forget_shares(on);
  if (outcome.queue().aging_ms() != 0) start_sorting(on, command.name());
  emit_queue(on, event_name::queue_deleted, outcome.queue());
  return outcome;
}

}  // namespace hive::core
