#include "core/admission/fairness.hpp"

#include <algorithm>

#include "core/admission/fair_lines.hpp"
#include "core/admission/share_clock.hpp"
#include "core/tables/scans.hpp"

namespace hive::core {
namespace {

bool has_tasks(const limited_key& key) { return key.used > 0 || key.waiting > 0; }

/// The row of the key that stands for the tasks without one, in the queue of `key`. It is never active or idle.
std::string unkeyed_row_of(const limited_key& key) { return key_row(limit_part(key.row), {}); }

/// Stores a key whose use was `before`.
void store_use(context& on, limited_key& key, std::uint64_t before) {
  if (key.is_active && key.use != before) {
    auto node = key.rivals->active.extract({before, key.row});
    node.value().first = key.use;
    key.rivals->active.insert(std::move(node));
  }
  store_share(on, key);
}

limited_key& unkeyed_beside(context& on, const limited_key& key) {
  return *on.state.signatures.limits().find(unkeyed_row_of(key));
}

/// The use with which a key starts that has had no tasks, in the queue of `key`: the least of those that have some,
/// unless that one is behind the clock. The clock alone would miss the tasks that have ended since the last start.
std::uint64_t starting_use(context& on, const limited_key& key) {
  const fair_queue& queue = *key.rivals;
  if (queue.active.empty()) return 0;
  std::uint64_t least = queue.active.begin()->first;
  if (least <= queue.clock.use) return queue.clock.use;
  const limited_key& unkeyed = unkeyed_beside(on, key);
  const bool is_unkeyed_busy = unkeyed.advance != 0 || (unkeyed.starts != 0 && unkeyed.starts == queue.clock.starts);
  if (is_unkeyed_busy) least = std::min(least, unkeyed.use);
  return std::max(least, queue.clock.use);
}

/// Whoever has used no more than a new key starts there anyway. With nobody active all begin anew.
void forget_idle(context& on, const limited_key& key) {
  fair_queue& queue = *key.rivals;
  while (!queue.idle.empty() && (queue.active.empty() || queue.idle.begin()->first <= starting_use(on, key))) {
    forget_share(on, queue.idle.begin()->second);
    queue.idle.erase(queue.idle.begin());
  }
}

/// `key` is the first one to have tasks in its queue. Tasks without a key do not pay for the time before.
void begin_sharing(context& on, const limited_key& key) {
  limited_key& unkeyed = unkeyed_beside(on, key);
  if (unkeyed.advance == 0) return;
  catch_up(on, unkeyed, key.rivals->clock);
  store_share(on, unkeyed);
}

void end_sharing(context& on, const limited_key& key) {
  forget_share(on, unkeyed_row_of(key));
  on.tables.erase(table::fair_key, limit_part(key.row));
  key.rivals->clock = {};
}

bool is_charged(const signature_table::entry& signature) {
  return signature.fair != nullptr || has_fair_keys(signature);
}

}  // namespace

void note_activity(context& on, limited_key& key) {
  const bool is_active = has_tasks(key);
  if (is_active == key.is_active) return;
  key.is_active = is_active;
  fair_queue& queue = *key.rivals;
  if (is_active) {
    if (queue.active.empty()) begin_sharing(on, key);
    queue.idle.erase({key.use, key.row});
    key.use = std::max(key.use, starting_use(on, key));
    key.starts = queue.clock.starts;
    queue.active.emplace(key.use, key.row);
    store_share(on, key);
    give_new_turns(on.state, key);
  } else {
    queue.active.erase({key.use, key.row});
    queue.idle.emplace(key.use, key.row);
    if (queue.active.empty()) end_sharing(on, key);
  }
  forget_idle(on, key);
}

std::uint64_t advance_of(const signature_table::entry& signature) {
  return advance_us / std::max<std::uint32_t>(1, signature.record.fairness().weight());
}

void charge_in_advance(context& on, const signature_table::entry& signature) {
  limited_key& key = fair_key_of(signature);
  if (signature.fair != nullptr) note_activity(on, key);
  if (is_charged(signature)) {
    const std::uint64_t before = key.use;
    note_start(on, key, key.next_turn(), key.rivals->clock);
    store_use(on, key, before);
    store_clock(on, limit_part(key.row), key.rivals->clock);
    forget_idle(on, key);
  }
  key.advance += advance_of(signature);
  give_new_turns(on.state, key);
}

void charge_time(context& on, const signature_table::entry& signature, std::int64_t leased_unix_ms) {
  limited_key& key = fair_key_of(signature);
  if (is_charged(signature)) {
    const std::uint64_t before = key.use;
    note_end(on, key, key.next_turn(), key.rivals->clock, leased_unix_ms, signature.record.fairness().weight());
    store_use(on, key, before);
  }
  key.advance -= advance_of(signature);
  if (signature.fair == nullptr) return;
  give_new_turns(on.state, key);
  note_activity(on, key);
  forget_idle(on, key);
}

bool catch_up_key(context& on, limited_key& key) {
  if (!is_passed_over(key, key.next_turn(), key.rivals->clock)) return false;
  const std::uint64_t before = key.use;
  catch_up(on, key, key.rivals->clock);
  store_use(on, key, before);
  give_new_turns(on.state, key);
  return true;
}

void load_fairness(machine_state& state, const table_reader& tables) {
  limit_table& limits = state.signatures.limits();
  tables.scan(table::fair_key, std::string_view{&fair_mark, 1}, [&](std::string_view row, std::string_view value) {
    const auto record = parse_row<v1::FairKey>(table::fair_key, value);
    fair_queue& queue = limits.fair_queue_of(row);
    if (row.find('\0') == std::string_view::npos) {
      queue.clock = {record.use(), record.turn(), record.starts()};
    } else if (!key_part(row).empty()) {
      limited_key* const key = limits.find(row);
      if (key != nullptr) key->is_active = has_tasks(*key);
      (key != nullptr && key->is_active ? queue.active : queue.idle).emplace(record.use(), std::string{row});
    }
    return true;
  });
}

}  // namespace hive::core
