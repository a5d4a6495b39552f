#include "actors/entries/tree_renewal.hpp"

#include <algorithm>
#include <set>
#include <string>
#include <string_view>

#include "core/records/file_rows.hpp"
#include "core/tables/keys.hpp"

namespace hive {
namespace {

/// An unused file stays at most this long after the level was raised.
constexpr std::int64_t renewal_ms_max = 3'600'000;
constexpr std::int64_t renewal_ms_min = 1'000;
/// The listings that go before one tick, unless the first one alone is larger.
constexpr std::size_t renewal_bytes_max = 256UL << 10U;
/// Release 1.1.0 drops a peer's message of over 4 MiB, and the entry has other commands too.
constexpr std::size_t renewed_listing_bytes_max = 3UL << 20U;

bool is_tree_timer(std::string_view row, std::string_view value) {
  return static_cast<core::timer_kind>(core::read_number(row, 8, 1)) == core::timer_kind::files &&
         value.starts_with(static_cast<char>(core::file_timer::tree));
}

}  // namespace

std::vector<v1::Command> renew_due_trees(const core::table_reader& tables, v1::Tick& tick, std::int64_t now_unix_ms,
                                         std::int64_t hold_ms) {
  std::vector<v1::Command> renewals;
  std::set<std::string> seen;
  std::size_t bytes = 0;
  std::uint32_t timers = 0;
  tables.scan(core::table::timer, {}, [&](std::string_view row, std::string_view value) {
    if (timers == tick.limit() || static_cast<std::int64_t>(core::read_u64(row, 0)) > now_unix_ms) return false;
    ++timers;
    if (!is_tree_timer(row, value)) return true;
    // A tree that is in use counts too: an earlier timer of the tick may purge its last owner.
    const std::string hash{value.substr(1)};
    const auto tree = core::read_tree(tables, hash);
    if (!tree || tree->held_until_unix_ms() > now_unix_ms || !seen.insert(hash).second) return true;
    const auto listing = tables.get(core::table::file_listing, hash);
    if (!listing || listing->size() > renewed_listing_bytes_max) return true;
    const std::size_t size = listing->size();
    if (!renewals.empty() && bytes + size > renewal_bytes_max) {
      tick.set_limit(timers - 1);
      return false;
    }
    bytes += size;
    v1::ChangeFiles& change = *renewals.emplace_back().mutable_change_files();
    *change.mutable_add_tree() = core::require_listing(tables, hash);
    change.set_hold_ms(std::clamp(hold_ms, renewal_ms_min, renewal_ms_max));
    return true;
  });
  return renewals;
}

}  // namespace hive
