#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <vector>

#include "core/admission/aging.hpp"
#include "core/admission/worker_room.hpp"

namespace hive::core {

/// Searches the ready index for one worker. Each search follows the index, and turns to the worker's own signatures
/// once it has passed as many entries as the worker has. So a worker that serves everything looks at the first entry
/// only, and one that serves little never looks at more than twice its own.
class worker_search {
 public:
  worker_search(const signature_table& signatures, const worker_room& room)
      : signatures_(signatures), room_(room), own_(room.worker().signatures) {}

  [[nodiscard]] const std::vector<std::uint32_t>& own() const { return own_; }
  /// Whether the worker has room for tasks that ask for no resources.
  [[nodiscard]] bool has_slot() const { return room_.has_free_slot && !room_.is_prefetching; }
  /// Whether the worker fits this worker signature and has room for it.
  [[nodiscard]] bool is_own(std::uint32_t signature) const {
    return room_.admits(signatures_.at(signature)) && std::binary_search(own_.begin(), own_.end(), signature);
  }

  [[nodiscard]] bool has_any_in(const ready_index::place_sets& sets) const {
    return std::any_of(sets.begin(), sets.end(), [this](const auto& one) { return first_in(one.second).has_value(); });
  }

  [[nodiscard]] std::optional<ready_head> first_in(const std::set<ready_head>& heads) const {
    std::size_t steps_left = own_.size();
    for (const ready_head& head : heads) {
      if (is_own(head.signature)) return head;
      if (steps_left-- == 0) return first_own_in(heads);
    }
    return std::nullopt;
  }

  /// By priority and age, over all queues.
  [[nodiscard]] std::optional<ready_head> first_by_place(const ready_index& index, std::int64_t now_unix_ms) const {
    std::optional<ready_head> first;
    const auto look_in = [&](const ready_index::place_sets& sets) {
      for (const auto& [aging_ms, heads] : sets) {
        auto head = first_in(heads);
        if (!head) continue;
        head->place.inverted_priority = present_priority(head->place.inverted_priority, aging_ms, now_unix_ms);
        if (!first || *head < *first) first = head;
      }
    };
    look_in(index.by_place());
    if (!room_.skips_requests) look_in(index.requests_by_place());
    return first;
  }

  /// By priority and age, in the queue whose turn it is.
  [[nodiscard]] std::optional<ready_head> first_by_turn(const ready_index& index) const {
    std::size_t steps_left = own_.size();
    for (const queue_turn& next : index.by_turn()) {
      if (const auto head = first_in(next.queue->heads)) return head;
      if (steps_left-- == 0) return first_own_by_turn();
    }
    return std::nullopt;
  }

  /// Calls `visit` with each listed signature of the queue that the worker fits.
  template <class Visitor>
  void for_each_in(const limited_key& queue, const Visitor& visit) const {
    if (queue.heads.size() <= own_.size()) {
      for (const ready_head& head : queue.heads) {
        if (is_own(head.signature)) visit(signatures_.at(head.signature));
      }
      return;
    }
    for (const std::uint32_t id : own_) {
      const signature_table::entry& one = signatures_.at(id);
      if (one.listed.head && &one.queue() == &queue && room_.admits(one)) visit(one);
    }
  }

 private:
  [[nodiscard]] std::optional<ready_head> first_own_in(const std::set<ready_head>& heads) const {
    std::optional<ready_head> first;
    for (const std::uint32_t id : own_) {
      const signature_table::entry& one = signatures_.at(id);
      const auto& head = one.listed.head;
      if (head && (!first || *head < *first) && heads.contains(*head) && room_.admits(one)) first = head;
    }
    return first;
  }

  [[nodiscard]] std::optional<ready_head> first_own_by_turn() const {
    const limited_key* first = nullptr;
    for (const std::uint32_t id : own_) {
      const signature_table::entry& one = signatures_.at(id);
      if (!one.listed.head || !room_.admits(one)) continue;
      if (first == nullptr || one.queue().listed_turn < first->listed_turn) first = &one.queue();
    }
    return first == nullptr ? std::nullopt : first_in(first->heads);
  }

  const signature_table& signatures_;
  const worker_room& room_;
  const std::vector<std::uint32_t>& own_;
};

}  // namespace hive::core
