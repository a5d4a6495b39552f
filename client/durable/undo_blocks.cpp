#include "client/durable/undo_blocks.hpp"

#include <algorithm>
#include <utility>

#include "client/durable/digests.hpp"
#include "client/values.hpp"

namespace hive::durable {

/// A memo's value, as in the other SDKs.
struct undo_memo {
  std::uint32_t open;
  /// The gaps in the numbers before it. If there are more now, a retry has removed a failure that may have led the
  /// function into the block, so the block no longer counts as open.
  std::optional<std::uint32_t> gaps;
};

namespace {

constexpr std::string_view memo_prefix = "ctx.undo:";

}  // namespace

// A repeated undo lies before the recorded blocks, and its success may lead past them.
undo_blocks::undo_blocks(const journal_copy& journal, const v1::JournalPage& page)
    : is_judged_(page.repeated_undo_number() != 0) {
  std::vector<const v1::JournalEntry*> closed = journal.entries();
  std::erase_if(closed, [](const v1::JournalEntry* entry) { return entry->number() == 0; });
  std::ranges::sort(closed, {}, [](const v1::JournalEntry* entry) { return entry->number(); });
  std::uint32_t place = 0;
  for (const v1::JournalEntry* entry : closed) {
    ++place;
    const std::string& name = entry->key().name();
    if (!entry->is_memo() || !name.starts_with(memo_prefix)) continue;
    memo_counts_[name] = entry->key().count();
    if (entry->is_copied()) continue;  // a rerun may begin before the block, with other code
    const auto memo = decode<undo_memo>(entry->value(), name);
    const std::uint32_t count = entry->number() - place <= memo.gaps.value_or(0) ? memo.open : 0;
    blocks_[{name, entry->digest()}] = {0, count, count};
    unsent_.insert({name, entry->digest()});
  }
  gaps_ = std::max(page.last_number(), journal.known_number()) - place;
}

void undo_blocks::enter(std::string_view undo, std::string_view arguments) {
  const block& entered =
      entered_.emplace_back(block{derived_name(memo_prefix, undo), digest_of(fingerprint_of(arguments), 0)});
  tally& counts = blocks_[entered];
  ++counts.open;
  counts.is_new = counts.recorded == 0;
  unsent_.insert(entered);
}

void undo_blocks::leave(bool is_past) {
  tally& counts = blocks_.at(entered_.back());
  --counts.open;
  if (counts.owed > 0 && !is_past) --counts.owed;
  if (counts.open == 0 && is_past) counts.is_new = false;
  unsent_.insert(std::move(entered_.back()));
  entered_.pop_back();
}

std::optional<std::string> undo_blocks::judge() {
  if (std::exchange(is_judged_, true)) return std::nullopt;
  const auto lost = std::ranges::find_if(blocks_, [](const auto& one) { return one.second.owed > one.second.open; });
  if (lost == blocks_.end()) return std::nullopt;
  const std::string undo = "the undo '" + lost->first.name.substr(memo_prefix.size()) + "'";
  const std::string advice = "; restore it, or guard the change with changed()";
  for (const auto& [other, counts] : blocks_) {
    if (other.name == lost->first.name && counts.is_new) return undo + " was added with other arguments" + advice;
  }
  return "the code has changed: the run owes " + undo + ", but this code lacks it or has left its block" + advice;
}

void undo_blocks::take_records(std::vector<v1::JournalRecord>& records) {
  for (const block& one : std::exchange(unsent_, {})) {
    tally& counts = blocks_.at(one);
    if (std::exchange(counts.recorded, counts.open) == counts.open) continue;
    const undo_memo value{counts.open, gaps_ > 0 ? std::optional{gaps_} : std::nullopt};
    v1::JournalRecord& memo = records.emplace_back(
        memo_record({v1::JournalKey::KIND_STEP, one.name, ++memo_counts_[one.name]}, encode(value)));
    memo.set_digest(one.digest);
  }
}

}  // namespace hive::durable
