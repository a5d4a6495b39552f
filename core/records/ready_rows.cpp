#include "core/records/ready_rows.hpp"

#include <algorithm>
#include <functional>

#include "core/tables/keys.hpp"

namespace hive::core {
namespace {

constexpr std::size_t cached_rows_max = 64;

}  // namespace

void ready_rows::load(const table_reader& tables, std::uint32_t signature) {
  *this = {};
  read_more(tables, signature);
}

void ready_rows::add(const ready_place& place) {
  if (cached_until_ && *cached_until_ < place) return;
  rows_.insert(std::upper_bound(rows_.begin(), rows_.end(), place, std::greater<>{}), place);
  // A shorter range could bring skipped rows back, at a moment that depends on how full the cache was.
  if (rows_.size() <= cached_rows_max || has_skipped_) return;
  rows_.erase(rows_.begin());
  cached_until_ = rows_.front();
}

void ready_rows::remove(const table_reader& tables, std::uint32_t signature, const ready_place& place) {
  const auto found = std::lower_bound(rows_.begin(), rows_.end(), place, std::greater<>{});
  if (found == rows_.end() || *found != place) return;
  rows_.erase(found);
  if (rows_.empty() && cached_until_) read_more(tables, signature);
}

void ready_rows::skip_first(const table_reader& tables, std::uint32_t signature) {
  has_skipped_ = true;
  remove(tables, signature, ready_place{rows_.back()});
}

void ready_rows::read_more(const table_reader& tables, std::uint32_t signature) {
  key from;
  from.u32(signature);
  if (cached_until_) from.u32(cached_until_->inverted_priority).u64(cached_until_->task).u8(0);
  tables.scan(table::ready, from, [&](std::string_view at, std::string_view) {
    if (read_u32(at, 0) != signature) return false;
    rows_.push_back({read_u32(at, 4), read_u64(at, 8)});
    return rows_.size() < cached_rows_max;
  });
  cached_until_ = rows_.size() < cached_rows_max ? std::nullopt : std::optional{rows_.back()};
  std::reverse(rows_.begin(), rows_.end());
}

}  // namespace hive::core
