#pragma once

#include "core/state/machine_state.hpp"

/// Internal to core: keys that share a queue take turns, as core/admission/share_clock.hpp describes. Tasks under way
/// count for a second each until they end, so that one key does not get all slots that are free at once. While a queue
/// has tasks with keys, those without take turns as one more key.
namespace hive::core {

/// Something of this key is ready or held, or nothing is any more.
void note_activity(context& on, limited_key& key);

/// Whether fairness keys have tasks in the queue of this signature.
inline bool has_fair_keys(const signature_table::entry& signature) {
  return !signature.unkeyed->rivals->active.empty();
}
/// The key that is charged for the tasks of this signature.
inline limited_key& fair_key_of(const signature_table::entry& signature) {
  return signature.fair != nullptr ? *signature.fair : *signature.unkeyed;
}

/// What a task under way is taken for.
std::uint64_t advance_of(const signature_table::entry& signature);
/// A task of this signature begins, or ends.
void charge_in_advance(context& on, const signature_table::entry& signature);
void charge_time(context& on, const signature_table::entry& signature, std::int64_t leased_unix_ms);
/// Lets a key that was passed over catch up with its queue's clock. False if it was not passed over.
bool catch_up_key(context& on, limited_key& key);

/// Who is active and who idle, from the tables. After all else of the admission was loaded.
void load_fairness(machine_state& state, const table_reader& tables);

}  // namespace hive::core
