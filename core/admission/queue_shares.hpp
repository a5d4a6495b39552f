#pragma once

#include "core/state/machine_state.hpp"

/// Internal to core: queues share the slots of workers by their weights, as soon as one of them has a weight. They take
/// turns as core/admission/share_clock.hpp describes.
namespace hive::core {

/// A task of this queue is held from now on, or not any more; `used` says so already. Nothing is charged while no queue
/// has a weight.
void begin_turn(context& on, limited_key& queue);
void end_turn(context& on, limited_key& queue, std::int64_t leased_unix_ms);
/// Lets a queue with running tasks that was passed over catch up with the clock. False if it was not passed over.
bool catch_up_queue(context& on, limited_key& queue);

/// No queue has a weight any more: what they have used is forgotten.
void forget_shares(context& on);

/// From the tables, after all else of the admission was loaded.
void load_shares(machine_state& state, const table_reader& tables);

}  // namespace hive::core
