#pragma once

#include <string>
#include <string_view>

#include "core/state/machine_state.hpp"

/// Internal to core: the keys of limits over time: rates, and holds. Rates are kept by GCRA, the generic cell rate
/// algorithm of ATM (ITU-T I.371): one time a key, at which the next unit is due.
namespace hive::core {

/// Units of a key that has a rate were taken; or they come back unused.
void spend_rate(context& on, const limited_key& asked, std::uint32_t units);
void refund_rate(context& on, const v1::TaskStatus& status);

/// Nothing that asks for this key starts before `until_unix_ms`, or before an end that was asked for earlier and is
/// later. 0: it may start now.
std::int64_t hold_key(context& on, const std::string& row, std::int64_t until_unix_ms, std::string_view text);

/// A timer that is about something with a name, which becomes its value.
void arm_named_timer(context& on, std::int64_t due_unix_ms, timer_kind kind, std::string_view name);

/// Stores the key's reservation, or that it has none (nullptr), and LimitKey.review_unix_ms.
void store_reservation(context& on, const std::string& row, const v1::Reservation* reservation,
                       std::int64_t review_unix_ms);

/// The key's settings have changed from `before`. Units that were taken in advance are paid off at the new rate.
void settle_key(context& on, const std::string& row, const limit_bounds& before);

/// Timer limit_key.
void on_key_timer(context& on, const std::string& row);

}  // namespace hive::core
