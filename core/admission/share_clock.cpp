#include "core/admission/share_clock.hpp"

#include <algorithm>

#include "core/admission/fair_lines.hpp"
#include "core/admission/lines.hpp"

namespace hive::core {
namespace {

/// The time since then, without leaps of the log's clock.
std::int64_t time_since(const context& on, std::int64_t since_unix_ms) {
  std::int64_t time_ms = on.now - since_unix_ms;
  for (auto gap = on.state.gaps.rbegin(); gap != on.state.gaps.rend() && gap->end_unix_ms > since_unix_ms; ++gap)
    time_ms -= std::clamp<std::int64_t>(gap->ms, 0, std::max<std::int64_t>(0, time_ms));
  return time_ms;
}

}  // namespace

void catch_up(const context& on, limited_key& one, const share_clock& clock) {
  one.use = std::max(one.use, clock.use);
  one.starts = clock.starts;
  one.caught_up_unix_ms = on.now;
}

void note_start(const context& on, limited_key& one, std::uint64_t turn, share_clock& clock) {
  const std::uint64_t advance = turn - one.use;
  if (is_passed_over(one, turn, clock)) catch_up(on, one, clock);
  clock = {one.use, one.use + advance, clock.starts + 1};
  one.starts = clock.starts;
}

void note_end(const context& on, limited_key& one, std::uint64_t turn, const share_clock& clock,
              std::int64_t leased_unix_ms, std::uint32_t weight) {
  constexpr std::uint64_t us_per_ms = 1'000;
  const std::int64_t held_ms = time_since(on, std::max(leased_unix_ms, one.caught_up_unix_ms));
  // Its turn is about to fall, which must not look as if the last start had passed it over.
  if (!is_passed_over(one, turn, clock)) one.starts = clock.starts;
  one.use += static_cast<std::uint64_t>(std::max<std::int64_t>(1, held_ms)) * us_per_ms / std::max(1U, weight);
}

void store_share(context& on, const limited_key& one) {
  v1::FairKey record;
  record.set_use(one.use);
  record.set_starts(one.starts);
  record.set_caught_up_unix_ms(one.caught_up_unix_ms);
  put_message(on, table::fair_key, one.row, record);
}

void store_clock(context& on, std::string_view row, const share_clock& clock) {
  v1::FairKey record;
  record.set_use(clock.use);
  record.set_starts(clock.starts);
  record.set_turn(clock.turn);
  put_message(on, table::fair_key, row, record);
}

void forget_share(context& on, const std::string& row) {
  on.tables.erase(table::fair_key, row);
  limited_key* const known = on.state.signatures.limits().find(row);
  if (known == nullptr) return;
  known->use = known->starts = 0;
  known->caught_up_unix_ms = 0;
  if (known->is_fair) return give_new_turns(on.state, *known);
  note_turn(on.state, *known);
}

}  // namespace hive::core
