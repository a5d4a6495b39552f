#include "persistence/recent/open_copies.hpp"

#include <algorithm>

namespace hive::persistence {
namespace {

/// Its reader may be gone, so no work waits for it.
bool has_stalled(const lmdb_copy& copy) {
  constexpr std::chrono::seconds pause_max{20};
  return lmdb_copy::clock::now() - copy.advanced_at() > pause_max;
}

}  // namespace

result<std::shared_ptr<store_copy>> open_copies::open() {
  const auto copy = std::make_shared<lmdb_copy>(file_.context());
  const auto is_whole = copy->start();
  if (!is_whole) return is_whole.failure();
  if (!*is_whole) return std::shared_ptr<store_copy>{};
  const entry made{copy, file_.context().pages.freed, file_.used_bytes() + pinned_bytes()};
  const std::lock_guard lock(mutex_);
  entries_.push_back(made);
  has_entries_ = true;
  // It ends with its last reader, although this list still has it.
  return std::shared_ptr<store_copy>{copy.get(), [copy](const store_copy*) { copy->end({}); }};
}

std::vector<open_copies::entry> open_copies::pinning() const {
  if (!has_entries_) return {};
  const std::lock_guard lock(mutex_);
  std::erase_if(entries_, [](const entry& one) { return !one.copy->is_pinning(); });
  has_entries_ = !entries_.empty();
  return entries_;
}

std::uint64_t open_copies::pinned_bytes() const {
  const auto copies = pinning();
  return copies.empty() ? 0 : (file_.context().pages.freed - copies.front().freed_pages) * file_.page_bytes();
}

bool open_copies::is_outpaced(std::uint64_t taken_bytes, std::uint64_t limit_bytes) const {
  const auto copies = pinning();
  return std::any_of(copies.begin(), copies.end(), [&](const entry& one) {
    const auto left = static_cast<double>(limit_bytes - std::min(limit_bytes, one.taken_bytes));
    const auto withheld = static_cast<std::uint64_t>(left / 2 * (1 - one.copy->progress()));
    return taken_bytes + withheld > limit_bytes && one.copy->has_begun() && !has_stalled(*one.copy);
  });
}

void open_copies::end_for_room(choice which) {
  for (const entry& one : pinning()) {
    if (which == choice::stalled && !has_stalled(*one.copy)) continue;
    // With a field, clients do not repeat the read.
    one.copy->end({errc::resource_exhausted,
                   "the copy was ended because running work needed the room that it pinned: try again when the node is "
                   "less busy, or give it more room",
                   "storage"});
    ++ended_for_room_;
  }
}

void open_copies::end_all(const error& why) const {
  for (const entry& one : pinning()) one.copy->end(why);
}

}  // namespace hive::persistence
