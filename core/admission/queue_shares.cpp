#include "core/admission/queue_shares.hpp"

#include <algorithm>
#include <string>
#include <vector>

namespace hive::core {
namespace {

constexpr std::uint64_t share_us_per_ms = 1'000;
/// What a task under way is taken for until it ends.
constexpr std::uint64_t share_advance_us = 1'000'000;

/// Of table::fair_key: the clock has that of a queue without a name, which there is none of.
const std::string clock_row(1, '\0');

void store(context& on, const std::string& row, std::uint64_t use) {
  v1::FairKey record;
  record.set_use(use);
  put_message(on, table::fair_key, row, record);
}

/// What a queue without tasks under way has used matters only while the clock is not past it.
void forget_past(context& on, limit_table& limits) {
  auto& rested = limits.shares().rested;
  while (!rested.empty() && rested.begin()->first <= limits.shares().clock) {
    on.tables.erase(table::fair_key, rested.begin()->second);
    if (limited_key* const known = limits.find(rested.begin()->second)) known->use = 0;
    rested.erase(rested.begin());
  }
}

std::uint64_t own_turn(const limited_key& queue, std::uint64_t held) {
  return queue.use + held * share_advance_us / queue.bounds.weight;
}

}  // namespace

std::uint64_t turn_of_queue(const limit_table& limits, const limited_key& queue) {
  return std::max(limits.shares().clock, own_turn(queue, queue.used));
}

void begin_turn(context& on, limited_key& queue) {
  limit_table& limits = on.state.signatures.limits();
  if (!limits.has_weights()) return;
  auto& shares = limits.shares();
  if (queue.used == 1) shares.rested.erase({queue.use, queue.row});
  const std::uint64_t own = own_turn(queue, queue.used - 1);
  const std::uint64_t start = std::max(shares.clock, own);
  queue.use += start - own;
  store(on, queue.row, queue.use);
  if (start == shares.clock) return;
  shares.clock = start;
  store(on, clock_row, start);
  forget_past(on, limits);
}

void end_turn(context& on, limited_key& queue, std::int64_t held_ms) {
  limit_table& limits = on.state.signatures.limits();
  if (!limits.has_weights()) return;
  queue.use += static_cast<std::uint64_t>(std::max<std::int64_t>(1, held_ms)) * share_us_per_ms / queue.bounds.weight;
  store(on, queue.row, queue.use);
  if (queue.used != 0) return;
  limits.shares().rested.emplace(queue.use, queue.row);
  forget_past(on, limits);
}

void forget_shares(context& on) {
  limit_table& limits = on.state.signatures.limits();
  std::vector<std::string> rows;
  on.tables.scan(table::fair_key, {}, [&](std::string_view row, std::string_view) {
    if (row.front() != '\0') return false;
    rows.emplace_back(row);
    return true;
  });
  for (const std::string& row : rows) on.tables.erase(table::fair_key, row);
  for (limited_key* const queue : limits.keys_of(clock_row)) queue->use = 0;
  limits.shares() = {};
}

void load_shares(machine_state& state, const table_reader& tables) {
  limit_table& limits = state.signatures.limits();
  tables.scan(table::fair_key, {}, [&](std::string_view row, std::string_view value) {
    if (row.front() != '\0') return false;
    v1::FairKey record;
    if (!record.ParseFromArray(value.data(), static_cast<int>(value.size())))
      throw table_error(errc::data_loss, "a queue's usage record cannot be read");
    const limited_key* const queue = limits.find(row);
    if (row == clock_row) {
      limits.shares().clock = record.use();
    } else if (queue == nullptr || queue->used == 0) {
      limits.shares().rested.emplace(record.use(), std::string{row});
    }
    return true;
  });
}

}  // namespace hive::core
