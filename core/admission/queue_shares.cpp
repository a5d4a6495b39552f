#include "core/admission/queue_shares.hpp"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "core/admission/lines.hpp"
#include "core/admission/share_clock.hpp"
#include "core/tables/scans.hpp"

namespace hive::core {
namespace {

/// Of table::fair_key: the clock has that of a queue without a name, which there is none of.
const std::string clock_row(1, '\0');

/// What a queue without tasks under way has used matters only while the clock is not past it.
void forget_past(context& on, limit_table& limits) {
  auto& rested = limits.shares().rested;
  while (!rested.empty() && rested.begin()->first <= limits.shares().clock.use) {
    forget_share(on, rested.begin()->second);
    rested.erase(rested.begin());
  }
}

std::uint64_t own_turn(const limited_key& queue, std::uint64_t held) {
  return queue.use + held * advance_us / queue.bounds.weight;
}

}  // namespace

void begin_turn(context& on, limited_key& queue) {
  limit_table& limits = on.state.signatures.limits();
  if (!limits.has_weights()) return;
  auto& shares = limits.shares();
  if (queue.used == 1) shares.rested.erase({queue.use, queue.row});
  const std::uint64_t own = own_turn(queue, queue.used - 1);
  note_start(on, queue, own, shares.clock);
  store_share(on, queue);
  store_clock(on, clock_row, shares.clock);
  forget_past(on, limits);
}

void end_turn(context& on, limited_key& queue, std::int64_t leased_unix_ms) {
  limit_table& limits = on.state.signatures.limits();
  if (!limits.has_weights()) return;
  note_end(on, queue, own_turn(queue, queue.used + 1), limits.shares().clock, leased_unix_ms, queue.bounds.weight);
  store_share(on, queue);
  if (queue.used != 0) return;
  limits.shares().rested.emplace(queue.use, queue.row);
  forget_past(on, limits);
}

bool catch_up_queue(context& on, limited_key& queue) {
  const share_clock& clock = on.state.signatures.limits().shares().clock;
  if (queue.used == 0 || !is_passed_over(queue, queue.next_turn(), clock)) return false;
  catch_up(on, queue, clock);
  store_share(on, queue);
  note_turn(on.state, queue);
  return true;
}

void forget_shares(context& on) {
  for (const std::string& row : keys_with_prefix(on.tables, table::fair_key, key{}.u8(0))) forget_share(on, row);
  on.state.signatures.limits().shares() = {};
}

void load_shares(machine_state& state, const table_reader& tables) {
  limit_table& limits = state.signatures.limits();
  tables.scan(table::fair_key, {}, [&](std::string_view row, std::string_view value) {
    if (row.front() != '\0') return false;
    const auto record = parse_row<v1::FairKey>(table::fair_key, value);
    const limited_key* const queue = limits.find(row);
    if (row == clock_row) {
      limits.shares().clock = {record.use(), record.turn(), record.starts()};
    } else if (queue == nullptr || queue->used == 0) {
      limits.shares().rested.emplace(record.use(), std::string{row});
    }
    return true;
  });
}

}  // namespace hive::core
