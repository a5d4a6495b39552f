#pragma once

#include <compare>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <tuple>
#include <utility>
#include <vector>

#include "actors/context/worker_health.hpp"
#include "base/ids.hpp"
#include "core/machine/machine.hpp"

namespace hive {

/// Who has free slots. Credit is slots and prefetch, minus leases held and slots stopping. Slots and leases are asked
/// from core whenever they are needed; the book keeps only what the tables do not know. The leases that a worker
/// lists in heartbeats are not used: they are older than what the log says.
///
/// A lease that did not end by its worker's word (a timeout, say) leaves the slot taken: the handler still works until
/// it has noticed. Such a slot is stopping, and free when the worker says that the attempt has ended, or that it
/// is hung and gives its slot back. A worker that says that it is blocked has no credit.
///
/// A worker has no credit while `unstarted_bytes_max` of large assignments are on their way to it, or wait there: until
/// it reports on them they may take the memory of this node.
///
/// Changes between begin() and rollback() can be undone, as a batch that fails to commit must leave no trace.
/// Single-threaded: owned by the entry_maker.
class credit_book {
 public:
  struct offer {
    worker_id worker;
    session_number session;
    std::uint32_t slots = 0;

    friend auto operator<=>(const offer&, const offer&) = default;
  };
  using lease = std::pair<task_id, attempt>;
  struct figures {
    std::uint32_t used = 0;  // leases, and the slots that are stopping; at least all slots of a blocked worker
    std::set<lease> stopping;
    worker_health_ptr health;
  };
  /// What a worker that accepts tasks can be sent.
  struct spare {
    session_number session;
    std::uint32_t slots = 0;  // its credit
    std::uint32_t prefetch = 0;
    bool has_idle_slot = false;  // a task would start at once
  };
  /// Slots that are offered to a worker before the next one has its turn.
  static constexpr std::uint32_t turn_slots = 32;
  static constexpr std::uint64_t unstarted_bytes_max = 32ULL << 20;
  /// Smaller assignments are bounded by the worker's slots alone.
  static constexpr std::uint64_t large_bytes_min = 16ULL << 10;

  explicit credit_book(std::function<core::worker_capacity(worker_id)> capacity_of)
      : capacity_of_(std::move(capacity_of)) {}

  /// Forgets what could be undone.
  void begin() { undo_.clear(); }
  /// Back to the state at begin(). Once core is there, too, comes update_all().
  void rollback();
  /// Workers touched since begin(), in order of id.
  [[nodiscard]] std::vector<worker_id> touched() const;

  /// Core says something else of this worker than before. Ignored for workers without a session, as all below.
  void update(worker_id worker);
  /// The same of any worker.
  void update_all();

  /// A session begins, with these slots stopping. Replaces an older session.
  void open(worker_id worker, session_number session, std::set<lease> stopping = {});
  /// Nothing is offered to this worker until open().
  void close(worker_id worker);
  /// How many tasks the worker may hold beyond its slots; they are offered only when no fitting worker has a slot free.
  /// 0 when a session begins. Ignored for another session than the current one.
  void set_prefetch(worker_id worker, session_number session, std::uint32_t tasks);
  /// Null when a session begins. Ignored for another session than the current one.
  void set_health(worker_id worker, session_number session, worker_health_ptr health);
  /// It was offered slots: among equals it is the last one now.
  void note_served(worker_id worker);
  /// It was leased a task whose assignment has this size.
  void add_unstarted(worker_id worker, lease assigned, std::uint64_t bytes);
  /// It has reported on this lease, or the lease has ended. Ignored if that is not unstarted.
  void free_unstarted(worker_id worker, lease assigned);
  /// This lease ended without the worker's word: its slot is stopping.
  void add_stopping(worker_id worker, lease ended);
  /// The worker does not work on this attempt any more. Ignored if that is not stopping.
  void free_stopping(worker_id worker, lease ended);

  /// Spreads at most `tasks` tasks over the workers that `is_wanted`, the least loaded first and among equals the one
  /// that was served longest ago; no worker gets more than its credit or than `turn_slots`. In order of id.
  [[nodiscard]] std::vector<offer> plan(std::uint64_t tasks, const std::function<bool(worker_id)>& is_wanted) const;

  [[nodiscard]] std::optional<figures> find(worker_id worker) const;
  /// Not set if the worker accepts no tasks now, not even those that take no slot.
  [[nodiscard]] std::optional<spare> find_spare(worker_id worker) const;
  /// False: the worker has another session than this one.
  [[nodiscard]] bool is_current(worker_id worker, session_number session) const;

 private:
  // Load in permille, then who was served longest ago.
  using rank = std::tuple<std::uint32_t, std::uint64_t, worker_id>;
  struct entry {
    session_number session;
    std::uint32_t prefetch = 0;
    std::set<lease> stopping;
    worker_health_ptr health = {};
    std::map<lease, std::uint64_t> unstarted = {};  // the large ones, with their bytes
    std::uint64_t unstarted_bytes = 0;              // their sum, which every change of the worker asks for
    std::uint64_t served_at = 0;                    // place in the order of service, not a time
    rank listed = {};                               // as it stands in available_, if it does

    [[nodiscard]] bool is_blocked() const { return health && health->is_blocked; }
    [[nodiscard]] bool takes_tasks() const { return unstarted_bytes < unstarted_bytes_max && !is_blocked(); }
  };
  struct credit {
    std::uint32_t slots = 0;
    std::uint32_t used = 0;
    std::uint32_t free = 0;
    rank place;
  };

  [[nodiscard]] credit credit_of(worker_id worker, const entry& value) const;
  void list(worker_id worker, entry& value);
  template <class Change>
  void change(worker_id worker, const Change& apply);

  std::function<core::worker_capacity(worker_id)> capacity_of_;
  std::map<worker_id, entry> entries_;
  std::set<rank> available_;  // exactly those with credit
  std::map<worker_id, std::optional<entry>> undo_;
  std::uint64_t served_count_ = 0;
};

}  // namespace hive
