#pragma once

#include "core/state/machine_state.hpp"

/// Internal to core: queues share the slots of workers by their weights, as soon as one of them has a weight. They take
/// turns as core/admission/share_clock.hpp describes. At rules level 19 the clock is the latest turn that has started,
/// and every queue behind it goes on from there.
namespace hive::core {

/// At rules level 19: the smallest goes first.
std::uint64_t turn_of_queue(const limit_table& limits, const limited_key& queue);

/// A task of this queue is held from now on, or not any more; `used` says so already. Nothing is charged while no queue
/// has a weight.
void begin_turn(context& on, limited_key& queue);
void end_turn(context& on, limited_key& queue, std::int64_t leased_unix_ms);
/// Lets a queue with running tasks that was passed over catch up with the clock. False if it was not passed over.
bool catch_up_queue(context& on, limited_key& queue);

/// No queue has a weight any more: what they have used is forgotten.
void forget_shares(context& on);

/// Completes the clock when the rules reach level 20.
void start_queue_clock(context& on);

/// From the tables, after all else of the admission was loaded.
void load_shares(machine_state& state, const table_reader& tables);

}  // namespace hive::core
