#include "core/admission/offer_order.hpp"

#include <cstddef>
#include <set>
#include <utility>

#include "core/admission/fair_choice.hpp"
#include "core/admission/fairness.hpp"
#include "core/admission/lines.hpp"
#include "core/admission/queue_shares.hpp"
#include "core/admission/reservations.hpp"
#include "core/admission/worker_search.hpp"
#include "core/records/ticket_rows.hpp"

namespace hive::core {
namespace {

using entry = signature_table::entry;

/// Keys and queues that catch up before one task is chosen.
constexpr int catch_ups_max = 8;

/// Brings back the shelved lines that come before the worker's first listed task, which `find_listed` ranks. Like
/// worker_search, it turns to the worker's own signatures once it has passed as many lines as the worker has.
template <class Search>
void unshelve_ahead(machine_state& state, const worker_search& search, std::int64_t aging_ms,
                    const Search& find_listed) {
  signature_table& signatures = state.signatures;
  std::optional<line_rank> listed = find_listed(signatures.current_index(), aging_ms);
  std::size_t steps_left = search.own().size();
  while (const auto first = signatures.shelves().first_open(aging_ms)) {
    if (listed && *listed < *first) return;
    if (steps_left-- == 0) {
      for (const std::uint32_t id : search.own()) unshelve_lines(state, signatures.at(id).queue(), id);
      return;
    }
    signature_line& line = *signatures.at(first->head.signature).line;
    unshelve_line(state, line);
    if (search.is_own(line.id.worker_signature)) listed = find_listed(signatures.current_index(), aging_ms);
  }
}

/// Brings back enough lines that the ready index has the worker's first task.
void unshelve_first(machine_state& state, const worker_search& search) {
  signature_table& signatures = state.signatures;
  line_shelves& shelves = signatures.shelves();
  const bool is_by_turn = signatures.limits().has_weights();
  if (shelves.is_by_turn() != is_by_turn) {
    for (signature_line* const line : shelves.all_lines()) unshelve_line(state, *line);
    shelves.set_by_turn(is_by_turn);
  }
  if (shelves.is_empty() || !search.has_slot()) return;
  const auto find_listed = [&](const ready_index& index, std::int64_t aging_ms) -> std::optional<line_rank> {
    if (is_by_turn) {
      const auto head = search.first_by_turn(index);
      if (!head) return std::nullopt;
      const limited_key& queue = signatures.at(head->signature).queue();
      return line_rank{queue.next_turn(), queue.row, *head};
    }
    const auto heads = index.by_place().find(aging_ms);
    const auto head = heads == index.by_place().end() ? std::nullopt : search.first_in(heads->second);
    return head ? std::optional{line_rank{0, {}, *head}} : std::nullopt;
  };
  for (const std::int64_t aging_ms : shelves.open_agings()) unshelve_ahead(state, search, aging_ms, find_listed);
}

class indexed_order final : public offer_order {
 public:
  indexed_order(context& on, const worker_room& room)
      : on_(on), signatures_(on.state.signatures), search_(signatures_, room) {}

  std::optional<task_id> next() override {
    skip_last();
    int catch_ups_left = catch_ups_max;
    while (entry* chosen = first_with_room()) {
      const bool has_keys = has_fair_keys(*chosen);
      is_taking_turns_ = has_keys || signatures_.limits().has_weights();
      if (has_keys) chosen = &first_by_fairness(on_.state, search_, *chosen);
      if (catch_ups_left > 0 && catch_up_first(*chosen)) {
        --catch_ups_left;
      } else if (!reserve_for_overtaken(on_, *chosen, ready_place{*chosen->first}, /*is_plan=*/false)) {
        last_ = ready_head{*chosen->first, chosen->record.id()};
        return task_id{task_in_line(on_.tables, last_->place.task)};
      }
    }
    return std::nullopt;
  }

  [[nodiscard]] std::uint32_t portion(std::uint32_t slots) const override { return is_taking_turns_ ? 1 : slots; }
  void go_on_with(task_id /*array*/) override { last_.reset(); }
  void leave_out(std::uint32_t /*signature*/) override {}  // next() skips the array

  void finish() override {
    for (const std::uint32_t id : skipped_) {
      entry& one = signatures_.change(id);
      one.rows.load(on_.tables, id);
      update_first(on_.state, one);
    }
  }

 private:
  /// The task that came last would come again if it is still the first of its signature.
  void skip_last() {
    const auto last = std::exchange(last_, std::nullopt);
    if (!last) return;
    entry& one = signatures_.change(last->signature);
    if (one.first != last->place) return;
    one.rows.skip_first(on_.tables, last->signature);
    update_first(on_.state, one);
    skipped_.insert(last->signature);
  }

  /// The signature of the first task that may start, in the queue that is served next.
  entry* first_with_room() {
    while (true) {
      unshelve_first(on_.state, search_);
      const ready_index& index = signatures_.current_index();
      const auto listed =
          signatures_.limits().has_weights() ? search_.first_by_turn(index) : search_.first_by_place(index, on_.now);
      if (!listed) return nullptr;
      entry& one = signatures_.change(signatures_.at(listed->signature).find_head()->signature);
      if (!one.has_limits() || one.find_room()) return &one;
      stand_anew(on_.state, one);
    }
  }

  /// A queue or key that was passed over may come first only for that reason. One without running tasks would come
  /// first after catching up, too, and does so when it starts.
  bool catch_up_first(const entry& chosen) {
    if (signatures_.limits().has_weights() && catch_up_queue(on_, chosen.queue())) return true;
    return has_fair_keys(chosen) && fair_key_of(chosen).advance != 0 && catch_up_key(on_, fair_key_of(chosen));
  }

  context& on_;
  signature_table& signatures_;
  worker_search search_;
  std::optional<ready_head> last_;
  bool is_taking_turns_ = false;
  std::set<std::uint32_t> skipped_;  // signatures
};

}  // namespace

std::unique_ptr<offer_order> order_offer(context& on, const worker_room& room) {
  return std::make_unique<indexed_order>(on, room);
}

bool has_startable_task(machine_state& state, const worker_entry& worker) {
  const worker_room room{state, worker, state.meta.applied_time};
  const worker_search search{state.signatures, room};
  const auto find_any = [&search](const ready_index& index, std::int64_t /*aging_ms*/) {
    return search.has_any_in(index.by_place()) ? std::optional{line_rank{}} : std::nullopt;
  };
  if (search.has_slot()) {
    for (const std::int64_t aging_ms : state.signatures.shelves().open_agings())
      unshelve_ahead(state, search, aging_ms, find_any);
  }
  return search.has_any_in(state.signatures.current_index().by_place());
}

bool has_startable_request(machine_state& state, const worker_room& room) {
  return worker_search{state.signatures, room}.has_any_in(state.signatures.current_index().requests_by_place());
}

}  // namespace hive::core
