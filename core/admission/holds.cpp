#include "core/admission/holds.hpp"

#include <algorithm>
#include <string>
#include <vector>

#include "core/admission/admission.hpp"
#include "core/admission/key_state.hpp"
#include "core/admission/limit_settings.hpp"
#include "core/admission/task_index.hpp"
#include "core/validation/limit_checks.hpp"
#include "core/validation/text_rules.hpp"
#include "core/views/limit_usage.hpp"

namespace hive::core {
namespace {

constexpr std::size_t holds_max = 10'000;
constexpr std::int64_t remembered_ms = 31LL * 24 * 3600 * 1000;

void store_hold(context& on, const v1::Hold& hold) {
  put_message(on, table::limit, hold_settings_row(hold.name()), hold);
  on.state.signatures.limits().set(hold);
}

v1::Outcome hold_queue(context& on, const v1::HoldTasks& command, std::string_view queue) {
  v1::PauseQueue pause;
  pause.set_name(std::string{queue});
  pause.set_is_paused(command.is_held());
  pause.set_message(command.message());
  v1::Outcome outcome = apply_pause_queue(on, pause);
  if (!is_ok(outcome.status())) return outcome;
  *outcome.mutable_hold() = hold_of(outcome.queue());
  if (!command.is_held()) outcome.mutable_hold()->set_released_unix_ms(on.now);
  outcome.clear_queue();
  return outcome;
}

/// Whoever it keeps, or has kept, may not start, or may again.
void close_or_open(context& on, const hold_name& what) {
  limit_table& limits = on.state.signatures.limits();
  look_at_holds(on);
  if (what.kind == hold_kind::type) return pause_held_types(on, what.subject);
  limited_key* const known = limits.find(hold_row(what.text));
  if (known == nullptr) return;
  known->bounds = limits.bounds_of_row(known->row);
  reconsider(on, *known);
}

}  // namespace

v1::Outcome apply_hold_tasks(context& on, const v1::HoldTasks& command) {
  const auto what = command.name() == restore_hold ? result<hold_name>{hold_name{hold_kind::type, restore_hold, {}}}
                                                   : parse_hold_name(command.name(), on.state.limits);
  if (!what) return refuse(what.failure());
  if (what->kind == hold_kind::queue) return hold_queue(on, command, what->subject);
  if (auto checked = check_text(command.message(), on.state.limits.reason_text_bytes_max, "message"); !checked)
    return refuse(checked.failure());
  limit_table& limits = on.state.signatures.limits();
  const v1::Hold* const before = limits.hold(command.name());
  v1::Outcome outcome;
  v1::Hold& hold = *outcome.mutable_hold();
  if (before != nullptr) hold = *before;
  hold.set_name(command.name());
  if (before == nullptr && !command.is_held() && limits.known_hold(command.name()) == nullptr)
    return refuse(errc::not_found, "there is no hold " + in_quotes(command.name()), "name");
  if ((before != nullptr) == command.is_held()) {
    outcome.set_is_replay(true);
    if (command.is_held() && !command.message().empty() && command.message() != hold.reason()) {
      hold.set_reason(command.message());  // who holds it, and since when, stays
      store_hold(on, hold);
      outcome.set_is_replay(false);
    }
    return outcome;
  }
  if (command.is_held()) {
    if (limits.hold_count() >= holds_max)
      return refuse(errc::failed_precondition,
                    "there are " + std::to_string(holds_max) + " holds already: release unused ones first");
    hold.set_reason(command.message());
    hold.set_created_by(std::string{on.by});
    hold.set_created_unix_ms(on.now);
    store_hold(on, hold);
  } else {
    remember_release(on, hold);
  }
  close_or_open(on, *what);
  v1::Event event;
  const event_name change = command.is_held() ? event_name::hold_created : event_name::hold_released;
  event.mutable_hold()->set_name(std::string{event_text(change)});
  event.mutable_hold()->set_hold_name(command.name());
  event.mutable_hold()->set_message(command.message());
  emit(on, std::move(event));
  return outcome;
}

void remember_release(context& on, v1::Hold& hold) {
  hold.set_released_unix_ms(on.now);
  arm_named_timer(on, due_after(on.now, remembered_ms), timer_kind::hold_retention, hold.name());
  store_hold(on, hold);
}

void on_hold_timer(context& on, std::string_view name) {
  v1::Hold hold;
  if (!read_message(on.tables, table::limit, hold_settings_row(name), hold)) return;
  // It holds again, or has been released anew since.
  const bool is_past = hold.released_unix_ms() != 0 && due_after(hold.released_unix_ms(), remembered_ms) <= on.now;
  if (!is_past) return;
  on.tables.erase(table::limit, hold_settings_row(name));
  on.state.signatures.limits().erase_hold(std::string{name});
}

bool stop_at_holds(context& on, task_id id, v1::TaskStatus& status) {
  const limit_table& limits = on.state.signatures.limits();
  if (!limits.has_label_holds()) return false;
  const v1::TaskSpec spec = require_spec_without_payload(on, id);
  std::vector<std::string> holds = views::label_holds_of(on.tables, spec);
  std::erase_if(holds, [&](const std::string& name) { return limits.hold(name) == nullptr; });
  if (holds.empty()) return false;
  stand_elsewhere(on, id, status, [&] { ask_for_holds(on, status, spec, holds); });
  return true;
}

const v1::Hold* find_hold(const context& on, task_id id, const std::string& type) {
  const limit_table& limits = on.state.signatures.limits();
  const v1::Hold* hold = limits.hold_of_type(type);
  if (hold != nullptr || !limits.has_label_holds()) return hold;
  const v1::TaskSpec spec = require_spec_without_payload(on, id);
  for (const std::string& name : views::label_holds_of(on.tables, spec)) {
    if (hold == nullptr) hold = limits.hold(name);
  }
  return hold;
}

std::optional<std::int64_t> waits_since(const context& on, const v1::TaskStatus& status, const v1::TaskSpec& spec) {
  const limit_table& limits = on.state.signatures.limits();
  const v1::Signature& asked = on.state.signatures.at(status.signature_id()).record;
  std::int64_t since = status.queued_unix_ms();
  const std::string queue{asked.queue().empty() ? default_queue : std::string_view{asked.queue()}};
  const v1::Queue* const set = limits.queue(queue);
  if (set != nullptr && set->is_paused()) return std::nullopt;
  const auto is_held = [&](const std::string& name) {
    const v1::Hold* const hold = limits.known_hold(name);
    if (hold != nullptr) since = std::max(since, hold->released_unix_ms());
    return hold != nullptr && hold->released_unix_ms() == 0;
  };
  if (is_held("queue:" + queue) || is_held(type_hold(asked.type())) || is_held(std::string{restore_hold}))
    return std::nullopt;
  const std::vector<std::string> names = views::label_holds_of(on.tables, spec);
  return std::any_of(names.begin(), names.end(), is_held) ? std::nullopt : std::optional{since};
}

}  // namespace hive::core
