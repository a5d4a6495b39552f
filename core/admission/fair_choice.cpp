#include "core/admission/fair_choice.hpp"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>

#include "core/admission/fair_lines.hpp"
#include "core/admission/lines.hpp"

namespace hive::core {
namespace {

/// A queue with at most so many worker signatures needs no turn_index.
constexpr std::size_t compared_signatures_max = 8;

void keep_earlier(std::optional<turn>& first, const std::optional<turn>& other) {
  if (other && (!first || *other < *first)) first = other;
}

/// Looks at each signature of the queue that the worker fits.
std::optional<turn> compare_turns(machine_state& state, const worker_search& search, const limited_key& queue) {
  std::optional<turn> first;
  search.for_each_in(queue, [&](const signature_table::entry& beside) {
    const std::uint64_t unkeyed_use = beside.unkeyed->next_turn();
    if (beside.first) keep_earlier(first, make_turn(beside, unkeyed_use));
    if (const auto head = find_first_unkeyed(state, beside))
      keep_earlier(first, make_turn(state.signatures.at(head->signature), unkeyed_use));
    unshelve_groups(state, beside);
    keep_earlier(first, find_first_turn(state, beside));
  });
  return first;
}

/// Follows a turn_index. It gives up once it has passed as many entries as the worker has signatures, because comparing
/// those is cheaper from then on.
class turn_search {
 public:
  turn_search(machine_state& state, const worker_search& search, const turn_index& index)
      : state_(state), search_(search), index_(index), steps_left_(search.own().size()) {}

  /// Nothing if it has given up.
  std::optional<turn> find_first() {
    auto first = first_unkeyed();
    keep_earlier(first, first_keyed());
    return has_given_up_ ? std::nullopt : first;
  }

 private:
  /// Whether the worker fits this signature. If not, that counts as a step.
  bool fits_or_passes(std::uint32_t signature) {
    if (search_.is_own(worker_signature_of(state_, signature).record.id())) return true;
    has_given_up_ = has_given_up_ || steps_left_-- == 0;
    return false;
  }

  template <class Head>
  std::optional<Head> first_fitting(const std::set<Head>& heads) {
    state_.signatures.current_index();
    for (auto head = heads.begin(); head != heads.end() && !has_given_up_; ++head) {
      if (fits_or_passes(head->signature)) return *head;
    }
    return std::nullopt;
  }

  std::optional<turn> first_unkeyed() {
    while (const auto head = first_fitting(index_.unkeyed)) {
      signature_table::entry& one = state_.signatures.change(head->signature);
      if (!one.has_limits() || one.find_room()) return make_turn(one, one.unkeyed->next_turn());
      stand_anew(state_, one);
    }
    return std::nullopt;
  }

  std::optional<turn> first_keyed() {
    while (!has_given_up_) {
      const auto listed = first_fitting(index_.keyed);
      const auto shelved = first_of(index_.shelved);
      if (shelved && (!listed || *shelved < *listed)) {
        const signature_table::entry& one = state_.signatures.at(shelved->signature);
        fits_or_passes(shelved->signature);
        unshelve_group(state_, *one.fair, one.record.worker_signature_id());
      } else if (!listed || find_first_turn(state_, worker_signature_of(state_, listed->signature)) == listed) {
        return listed;
      }
    }
    return std::nullopt;
  }

  machine_state& state_;
  const worker_search& search_;
  const turn_index& index_;
  std::size_t steps_left_;
  bool has_given_up_ = false;
};

}  // namespace

signature_table::entry& first_by_fairness(machine_state& state, const worker_search& search,
                                          const signature_table::entry& listed) {
  signature_table& signatures = state.signatures;
  const limited_key& queue = listed.queue();
  std::optional<turn_index>& index = listed.unkeyed->rivals->turns;
  if (!index && queue.signatures.size() > compared_signatures_max) {
    index.emplace();
    for (const std::uint32_t id : queue.signatures) signatures.note_change(signatures.change(id));
  }
  unshelve_lines(state, queue);
  signatures.current_index();
  std::optional<turn> first;
  // Reservations of workers read which requests are listed, so each start must still bring all of those up to date.
  if (index && index->requests.empty()) {
    first = turn_search{state, search, *index}.find_first();
    signatures.current_index();
  }
  if (!first) first = compare_turns(state, search, queue);
  return signatures.change(first.value().signature);
}

}  // namespace hive::core
