#include "core/views/type_counts.hpp"

#include <algorithm>
#include <cstdint>
#include <tuple>
#include <utility>
#include <vector>

#include "core/records/record_reader.hpp"

namespace hive::core {
namespace {

constexpr const char* other_type = "other";

struct ranked_type {
  std::uint64_t unfinished = 0;
  std::uint64_t total = 0;
  int index = 0;
};

ranked_type rank_type(const v1::TypeCounts& counts, int index) {
  ranked_type ranked{.index = index};
  for (int state = 0; state < counts.by_state_size(); ++state) {
    ranked.total += counts.by_state(state);
    if (!views::is_final_state(static_cast<v1::TaskState>(state))) ranked.unfinished += counts.by_state(state);
  }
  return ranked;
}

void add_counts(const v1::TypeCounts& from, v1::TypeCounts& to) {
  to.mutable_by_state()->Resize(std::max(to.by_state_size(), from.by_state_size()), 0);
  for (int state = 0; state < from.by_state_size(); ++state)
    to.set_by_state(state, to.by_state(state) + from.by_state(state));
  to.set_held_up(to.held_up() + from.held_up());
}

}  // namespace

void combine_rare_types(v1::StatusResponse& status, std::size_t count_max) {
  if (std::cmp_less_equal(status.tasks_size(), count_max)) return;
  std::vector<ranked_type> ranking;
  ranking.reserve(static_cast<std::size_t>(status.tasks_size()));
  for (int i = 0; i < status.tasks_size(); ++i) ranking.push_back(rank_type(status.tasks(i), i));
  std::ranges::sort(ranking, [](const ranked_type& left, const ranked_type& right) {
    return std::tie(right.unfinished, right.total, left.index) < std::tie(left.unfinished, left.total, right.index);
  });
  std::vector<v1::TypeCounts> kept;
  v1::TypeCounts other;
  other.set_type(other_type);
  for (const ranked_type& ranked : ranking) {
    v1::TypeCounts& counts = *status.mutable_tasks(ranked.index);
    if (kept.size() < count_max && counts.type() != other_type) {
      kept.push_back(std::move(counts));
    } else {
      add_counts(counts, other);
    }
  }
  kept.push_back(std::move(other));
  std::ranges::sort(kept, {}, &v1::TypeCounts::type);
  status.mutable_tasks()->Assign(kept.begin(), kept.end());
}

}  // namespace hive::core
