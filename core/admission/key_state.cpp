#include "core/admission/key_state.hpp"

#include <algorithm>

#include "core/admission/admission.hpp"
#include "core/admission/lines.hpp"
#include "core/admission/reservations.hpp"
#include "core/admission/worker_reservations.hpp"
#include "core/tables/content_hash.hpp"

namespace hive::core {
namespace {

constexpr std::int64_t us_a_ms = 1'000;

std::int64_t to_ms(std::int64_t us) { return (us + us_a_ms - 1) / us_a_ms; }

v1::LimitKey read_state(const context& on, const std::string& row) {
  v1::LimitKey state;
  read_message(on.tables, table::limit_key, row, state);
  return state;
}

void look_again(context& on, const std::string& row, v1::LimitKey& state, std::int64_t due_unix_ms) {
  const bool is_armed = state.looked_at_unix_ms() > on.now && state.looked_at_unix_ms() <= due_unix_ms;
  if (is_armed) return;
  arm_named_timer(on, due_unix_ms, timer_kind::limit_key, row);
  state.set_looked_at_unix_ms(due_unix_ms);
}

void emit_hold(context& on, event_name name, const std::string& row, const v1::LimitKey& state) {
  v1::Event event;
  v1::LimitEvent& limit = *event.mutable_limit();
  limit.set_name(std::string{event_text(name)});
  limit.set_limit_name(limit_part(row));
  limit.set_key(std::string{key_part(row)});
  limit.set_until_unix_ms(state.held_until_unix_ms());
  limit.set_message(state.hold_text());
  emit(on, std::move(event));
}

void end_hold(context& on, const std::string& row, v1::LimitKey& state) {
  if (state.held_until_unix_ms() == 0) return;
  emit_hold(on, event_name::limit_released, row, state);
  state.clear_held_until_unix_ms();
  state.clear_held_by();
  state.clear_hold_text();
}

void apply_state(context& on, limited_key& asked, const v1::LimitKey& state) {
  const bool was_closed = asked.is_closed;
  const bool was_held = asked.is_held;
  const std::uint32_t reserved_before = asked.reserved_signature;
  asked.take_state(state);
  if (was_closed == asked.is_closed && was_held == asked.is_held && reserved_before == asked.reserved_signature) return;
  reconsider(on, asked);
  if (reserved_before == asked.reserved_signature) return;
  // A signature with a reservation stands in a line of its own.
  for (const std::uint32_t signature : {reserved_before, asked.reserved_signature}) {
    if (signature != 0) stand_anew(on.state, on.state.signatures.change(signature));
  }
}

/// Stores what of its history still matters, and opens or closes it.
void settle(context& on, const std::string& row, v1::LimitKey& state) {
  if (state.held_until_unix_ms() <= on.now) end_hold(on, row, state);
  const limit_bounds bounds = on.state.signatures.limits().bounds_of_row(row);
  const std::int64_t now_us = on.now * us_a_ms;
  const bool has_rate = bounds.interval_us != 0;
  if (!has_rate) state.clear_next_us();
  std::int64_t opens = state.held_until_unix_ms();
  if (has_rate && state.next_us() - bounds.ahead_us > now_us)
    opens = std::max(opens, to_ms(state.next_us() - bounds.ahead_us));
  state.set_opens_unix_ms(opens);
  if (!state.has_reservation() && state.review_unix_ms() <= on.now) state.clear_review_unix_ms();
  std::int64_t due = opens != 0 || state.next_us() <= now_us ? opens : to_ms(state.next_us());
  if (state.held_until_unix_ms() != 0) due = state.held_until_unix_ms();  // wakings can start then
  if (state.review_unix_ms() != 0 && (due == 0 || state.review_unix_ms() < due)) due = state.review_unix_ms();
  // The row stays as long as its timer, or the next one would add another.
  if (due == 0 && state.looked_at_unix_ms() <= on.now) {
    on.tables.erase(table::limit_key, row);
  } else {
    if (due != 0) look_again(on, row, state, due);
    put_message(on, table::limit_key, row, state);
  }
  if (row.front() == worker_mark) return note_worker_reservation(on.state, row, state);
  if (limited_key* const asked = on.state.signatures.limits().find(row)) apply_state(on, *asked, state);
}

/// The time at which the next unit is due, if the units that were taken in advance are paid off at another rate.
std::int64_t rescale(std::int64_t next_us, std::int64_t now_us, const limit_bounds& from, const limit_bounds& to) {
  if (next_us <= now_us || from.interval_us == 0 || to.interval_us == 0) return next_us;
  if (from.interval_us == to.interval_us && from.burst == to.burst) return next_us;
  constexpr std::int64_t parts = 128;  // of a unit; an interval times this fits 64 bits
  const std::int64_t debt_us = next_us - now_us;
  const std::int64_t rest = (debt_us % from.interval_us * parts + from.interval_us - 1) / from.interval_us;
  const std::int64_t scaled_us = span_of(to, debt_us / from.interval_us) + to.interval_us * rest / parts;
  return now_us + std::min(scaled_us, span_of(to, to.burst));
}

}  // namespace

void arm_named_timer(context& on, std::int64_t due_unix_ms, timer_kind kind, std::string_view name) {
  content_hash hash;
  hash.add(std::string{name});
  std::uint64_t id = hash.value();
  // Two names may have the same hash: then the second one takes the next.
  const auto number = static_cast<std::uint8_t>(kind);
  while (on.tables.get(table::timer, key{}.time(due_unix_ms).u8(number).u64(id)).value_or(name) != name) ++id;
  arm_timer(on, due_unix_ms, kind, id, name);
}

void spend_rate(context& on, const limited_key& asked, std::uint32_t units) {
  v1::LimitKey state = read_state(on, asked.row);
  state.set_next_us(std::max(state.next_us(), on.now * us_a_ms) + span_of(asked.bounds, units));
  const std::string row = asked.row;
  settle(on, row, state);
}

void refund_rate(context& on, const v1::TaskStatus& status) {
  const auto& signature = on.state.signatures.at(status.signature_id());
  for (std::size_t i = 0; i < signature.asks.size(); ++i) {
    const limited_key* const asked = signature.asks[i].key;
    if (asked->bounds.interval_us == 0) continue;
    v1::LimitKey state = read_state(on, asked->row);
    state.set_next_us(std::max<std::int64_t>(0, state.next_us() - span_of(asked->bounds, signature.full_units(i))));
    settle(on, asked->row, state);
  }
}

std::int64_t hold_key(context& on, const std::string& row, std::int64_t until_unix_ms, std::string_view text) {
  v1::LimitKey state = read_state(on, row);
  if (until_unix_ms == 0) {
    end_hold(on, row, state);
  } else if (until_unix_ms > state.held_until_unix_ms()) {
    state.set_held_until_unix_ms(until_unix_ms);
    state.set_held_by(std::string{on.by});
    state.set_hold_text(std::string{text});
    emit_hold(on, event_name::limit_held, row, state);
  }
  settle(on, row, state);
  return state.held_until_unix_ms();
}

void store_reservation(context& on, const std::string& row, const v1::Reservation* reservation,
                       std::int64_t review_unix_ms) {
  v1::LimitKey state = read_state(on, row);
  state.clear_reservation();
  if (reservation != nullptr) *state.mutable_reservation() = *reservation;
  state.set_review_unix_ms(review_unix_ms);
  settle(on, row, state);
}

void settle_key(context& on, const std::string& row, const limit_bounds& before) {
  v1::LimitKey state;
  if (!read_message(on.tables, table::limit_key, row, state)) return;
  const limit_bounds bounds = on.state.signatures.limits().bounds_of_row(row);
  state.set_next_us(rescale(state.next_us(), on.now * us_a_ms, before, bounds));
  if (bounds.max_running == 0) state.clear_reservation();
  settle(on, row, state);
}

void on_key_timer(context& on, const std::string& row) {
  v1::LimitKey state;
  // Another one was armed since.
  if (!read_message(on.tables, table::limit_key, row, state) || state.looked_at_unix_ms() > on.now) return;
  if (state.has_reservation() && state.review_unix_ms() <= on.now) review_reservation(on, row, state);
  settle(on, row, state);
}

}  // namespace hive::core
