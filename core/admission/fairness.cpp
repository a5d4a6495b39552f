#include "core/admission/fairness.hpp"

#include <algorithm>

#include "core/admission/admission.hpp"

namespace hive::core {
namespace {

constexpr std::uint64_t fair_us_per_ms = 1'000;
constexpr std::uint64_t fair_advance_us = 1'000'000;

using fair_queue = limit_table::fair_queue;

bool has_tasks(const limited_key& key) { return key.used > 0 || key.waiting > 0; }

void store_use(context& on, const limited_key& key) {
  v1::FairKey record;
  record.set_use(key.use);
  put_message(on, table::fair_key, key.row, record);
}

/// An attempt that was held for so long has ended.
void spend(context& on, limited_key& key, std::int64_t held_ms, std::uint32_t weight) {
  const std::uint64_t held_us = static_cast<std::uint64_t>(std::max<std::int64_t>(1, held_ms)) * fair_us_per_ms;
  fair_queue& queue = on.state.signatures.limits().fair_queue_of(key.row);
  queue.active.erase({key.use, key.row});
  key.use += held_us / std::max<std::uint32_t>(1, weight);
  queue.active.emplace(key.use, key.row);
  store_use(on, key);
}

/// Whoever has used no more than the least active key starts there anyway. With nobody active all begin anew.
void forget_idle(context& on, fair_queue& queue) {
  while (!queue.idle.empty() && (queue.active.empty() || queue.idle.begin()->first <= queue.active.begin()->first)) {
    on.tables.erase(table::fair_key, queue.idle.begin()->second);
    if (limited_key* const known = on.state.signatures.limits().find(queue.idle.begin()->second)) known->use = 0;
    queue.idle.erase(queue.idle.begin());
  }
}

}  // namespace

void note_activity(context& on, limited_key& key) {
  const bool is_active = has_tasks(key);
  if (is_active == key.is_active) return;
  key.is_active = is_active;
  fair_queue& queue = on.state.signatures.limits().fair_queue_of(key.row);
  if (is_active) {
    queue.idle.erase({key.use, key.row});
    if (!queue.active.empty()) key.use = std::max(key.use, queue.active.begin()->first);
    queue.active.emplace(key.use, key.row);
    store_use(on, key);
    give_new_turns(on.state, key);
  } else {
    queue.active.erase({key.use, key.row});
    queue.idle.emplace(key.use, key.row);
  }
  forget_idle(on, queue);
}

std::uint64_t advance_of(const signature_table::entry& signature) {
  return fair_advance_us / std::max<std::uint32_t>(1, signature.record.fairness().weight());
}

void charge_in_advance(context& on, const signature_table::entry& signature) {
  limited_key* const key = signature.fair;
  if (key == nullptr) return;
  key->advance += advance_of(signature);
  note_activity(on, *key);
  give_new_turns(on.state, *key);
}

void charge_time(context& on, const signature_table::entry& signature, std::int64_t held_ms) {
  limited_key* const key = signature.fair;
  if (key == nullptr) return;
  key->advance -= advance_of(signature);
  spend(on, *key, held_ms, signature.record.fairness().weight());
  give_new_turns(on.state, *key);
  note_activity(on, *key);
  forget_idle(on, on.state.signatures.limits().fair_queue_of(key->row));
}

void load_fairness(machine_state& state, const table_reader& tables) {
  limit_table& limits = state.signatures.limits();
  tables.scan(table::fair_key, std::string_view{&fair_mark, 1}, [&](std::string_view row, std::string_view value) {
    v1::FairKey record;
    if (!record.ParseFromArray(value.data(), static_cast<int>(value.size())))
      throw table_error(errc::data_loss, "a fairness key cannot be read");
    limited_key* const key = limits.find(row);
    fair_queue& queue = limits.fair_queue_of(row);
    if (key != nullptr) key->is_active = has_tasks(*key);
    (key != nullptr && key->is_active ? queue.active : queue.idle).emplace(record.use(), std::string{row});
    return true;
  });
}

}  // namespace hive::core
