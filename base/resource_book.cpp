#include <algorithm>
#include <limits>
#include <utility>

#include "base/mig_slices.hpp"
#include "base/resources.hpp"

namespace hive {
namespace {

std::uint64_t amount_of_share(const v1::ResourceShare& share) {
  const auto amount = parse_amount(share.amount());
  return amount ? *amount : 0;
}

/// A share takes all of each item but the last, which takes the fraction if there is one.
std::uint64_t part_of_item(const v1::ResourceShare& share, std::uint64_t amount, int index) {
  const bool is_fraction = index + 1 == share.items_size() && amount % whole_resource != 0;
  return is_fraction ? amount % whole_resource : whole_resource;
}

std::int64_t end_of_grant(const v1::ResourceGrant& grant) {
  return grant.until_unix_ms() == 0 ? std::numeric_limits<std::int64_t>::max() : grant.until_unix_ms();
}

/// Whether `amount` fits into indexed items of `size`, of which those `in_use` are partly or wholly taken.
bool fits_items(std::uint64_t amount, std::uint64_t size, const std::map<std::string, std::uint64_t>& in_use) {
  const std::uint64_t unused = size - std::min<std::uint64_t>(size, in_use.size() * whole_resource);
  if (amount <= unused) return true;
  const std::uint64_t fraction = amount % whole_resource;
  return amount - fraction <= unused &&
         std::ranges::any_of(in_use, [&](const auto& item) { return item.second + fraction <= whole_resource; });
}

}  // namespace

void resource_book::set_pools(const label_pairs& offered) {
  const bool has_lone_slices = !offered.empty() && offered.rbegin()->key() == lone_slices_mark;
  auto pools = has_lone_slices ? parse_pools({offered.begin(), offered.end() - 1}) : parse_pools(offered);
  pools_ = pools ? *std::move(pools) : resource_pools{};
  for (holdings& held : held_) held.size = 0;
  for (const auto& [name, pool] : pools_) {
    holdings& held = change_holdings(name);
    held.size = pool.size;
    held.is_indexed = !pool.items.empty();
  }
  if (const auto gpus = pools_.find("gpus"); has_lone_slices && gpus != pools_.end()) {
    // Nothing is ever taken from these holdings. Their size is the part of the pool that is slices.
    const auto slices = static_cast<std::uint64_t>(std::ranges::count_if(gpus->second.items, is_mig_slice));
    change_holdings(std::string{lone_slices_mark}).size = slices * whole_resource;
  }
}

void resource_book::take(const v1::ResourceGrant& grant) {
  lane* const shared = grant.lane() == 0 ? nullptr : &lanes_[grant.lane()];
  const bool is_follower = shared != nullptr && shared->attempts++ != 0;
  followers_ += is_follower ? 1U : 0U;
  if (shared != nullptr && !is_follower) shared->grant = grant;
  for (const v1::ResourceShare& share : grant.shares()) {
    holdings& held = change_holdings(share.name());
    held.ends_unix_ms.insert(end_of_grant(grant));
    const std::uint64_t amount = amount_of_share(share);
    held.holders.emplace(grant.since_unix_ms(), amount);
    if (is_follower) continue;
    held.amount += amount;
    for (int i = 0; i < share.items_size(); ++i) held.items[share.items(i)] += part_of_item(share, amount, i);
    if (shared != nullptr) shared->amounts.push_back({share.name(), amount, false});
  }
}

void resource_book::release(const v1::ResourceGrant& grant) {
  const auto shared = lanes_.find(grant.lane());
  const bool is_still_used = shared != lanes_.end() && --shared->second.attempts != 0;
  followers_ -= is_still_used ? 1U : 0U;
  if (shared != lanes_.end() && !is_still_used) lanes_.erase(shared);
  for (const v1::ResourceShare& share : grant.shares()) {
    holdings& held = change_holdings(share.name());
    held.ends_unix_ms.extract(end_of_grant(grant));
    const std::uint64_t amount = amount_of_share(share);
    held.holders.extract({grant.since_unix_ms(), amount});
    if (is_still_used) continue;
    held.amount -= amount;
    for (int i = 0; i < share.items_size(); ++i) {
      if ((held.items[share.items(i)] -= part_of_item(share, amount, i)) == 0) held.items.erase(share.items(i));
    }
  }
}

const resource_book::holdings& resource_book::holdings_of(std::string_view name) const {
  static const holdings nothing;
  for (const holdings& held : held_) {
    if (held.name == name) return held;
  }
  return nothing;
}

resource_book::holdings& resource_book::change_holdings(const std::string& name) {
  for (holdings& held : held_) {
    if (held.name == name) return held;
  }
  holdings& added = held_.emplace_back();
  added.name = name;
  return added;
}

const resource_book::lane* resource_book::find_lane(const resource_request& request) const {
  const auto is_same = [this](const resource_need& need, const resource_need& given) {
    // A lane of `all` has slices.
    if (asks_for_several_gpus(need) && holdings_of(lone_slices_mark).size != 0 && !could_hold(need)) return false;
    return need.name == given.name && (need.is_all ? holdings_of(need.name).size : need.amount) == given.amount;
  };
  const lane* found = nullptr;
  for (const auto& [number, one] : lanes_) {
    if ((found == nullptr || one.attempts < found->attempts) && std::ranges::equal(request, one.amounts, is_same))
      found = &one;
  }
  return found;
}

std::uint64_t resource_book::used(std::string_view name) const { return holdings_of(name).amount; }

std::int64_t resource_book::busy_until_unix_ms(std::string_view name) const {
  const auto& ends = holdings_of(name).ends_unix_ms;
  return ends.empty() ? 0 : *ends.rbegin();
}

std::optional<std::string> resource_book::find_overbooked() const {
  const auto is_overbooked = [](const auto& item) { return item.second > whole_resource; };
  for (const holdings& held : held_) {
    if (held.amount > held.size || std::ranges::any_of(held.items, is_overbooked)) return held.name;
  }
  return std::nullopt;
}

bool resource_book::could_hold(const resource_need& need) const {
  const std::uint64_t size = holdings_of(need.name).size;
  const std::uint64_t slices = asks_for_several_gpus(need) ? holdings_of(lone_slices_mark).size : 0;
  return size != 0 && need.amount + slices <= size;
}

const resource_request* resource_book::find_holdable(const std::vector<resource_request>& variants) const {
  if (pools_.empty()) return nullptr;
  for (const resource_request& request : variants) {
    if (std::ranges::all_of(request, [this](const resource_need& need) { return could_hold(need); })) return &request;
  }
  return nullptr;
}

bool resource_book::has_room(const resource_need& need) const {
  const holdings& held = holdings_of(need.name);
  const std::uint64_t amount = need.is_all ? held.size : need.amount;
  if (held.size == 0 || held.amount + amount > held.size) return false;
  if (!held.is_indexed) return true;
  const std::uint64_t slices = asks_for_several_gpus(need) ? holdings_of(lone_slices_mark).size : 0;
  if (slices == 0) return fits_items(amount, held.size, held.items);
  auto cards_in_use = held.items;
  std::erase_if(cards_in_use, [](const auto& item) { return is_mig_slice(item.first); });
  return fits_items(amount, held.size - slices, cards_in_use);
}

bool resource_book::has_room_beside(const resource_need& need, const resource_need& taken) const {
  if (need.is_all || taken.is_all) return false;
  // A fraction may open an item of its own.
  const holdings& held = holdings_of(need.name);
  const std::uint64_t step = held.is_indexed ? whole_resource : 1;
  const std::uint64_t both = need.amount + ((taken.amount + step - 1) / step * step);
  // A request for one GPU can have a slice, although the sum is several GPUs.
  if (held.is_indexed && !asks_for_several_gpus(need))
    return held.amount + both <= held.size && fits_items(both, held.size, held.items);
  return has_room({need.name, both, false});
}

bool resource_book::has_room(const resource_request& request) const {
  return std::ranges::all_of(request, [this](const resource_need& need) { return has_room(need); });
}

bool resource_book::has_room(const std::vector<resource_request>& variants) const {
  return std::ranges::any_of(variants, [this](const resource_request& request) { return has_room(request); });
}

v1::ResourceGrant resource_book::allot(const resource_request& request) const {
  v1::ResourceGrant grant;
  for (const resource_need& need : request) {
    const resource_pool& pool = pools_.at(need.name);
    const std::uint64_t amount = need.is_all ? pool.size : need.amount;
    v1::ResourceShare& share = *grant.add_shares();
    share.set_name(need.name);
    share.set_amount(amount_text(amount));
    const auto& in_use = holdings_of(need.name).items;
    const std::uint64_t fraction = amount % whole_resource;
    std::uint64_t wholes_left = amount / whole_resource;
    const std::string* shared = nullptr;
    std::uint64_t shared_use = 0;
    const bool skips_slices = asks_for_several_gpus(need) && holdings_of(lone_slices_mark).size != 0;
    for (const std::string& item : pool.items) {
      if (wholes_left == 0 && fraction == 0) break;
      if (skips_slices && is_mig_slice(item)) continue;
      const auto found = in_use.find(item);
      const std::uint64_t use = found == in_use.end() ? 0 : found->second;
      if (use == 0 && wholes_left > 0) {
        share.add_items(item);
        --wholes_left;
      } else if (fraction != 0 && use + fraction <= whole_resource && (shared == nullptr || use > shared_use)) {
        shared = &item;
        shared_use = use;
      }
    }
    if (shared != nullptr) share.add_items(*shared);
  }
  return grant;
}

}  // namespace hive
