#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/resources.hpp"
#include "core/records/limit_table.hpp"
#include "core/records/line_shelves.hpp"
#include "core/records/ready_index.hpp"
#include "core/tables/counter_table.hpp"
#include "core/tables/table.hpp"
#include "hive/v1/command.pb.h"

namespace hive::core {

constexpr std::size_t task_state_count = 10;

/// The priority by which a ready task stands in line.
inline std::int32_t line_priority(const v1::TaskStatus& status) {
  return status.has_aged_priority() ? status.aged_priority() : status.priority();
}

/// True if a worker may take tasks of this signature: it has the type (or takes any), all capabilities
/// and all selected labels. The order of the worker's lists does not matter.
bool fits(const v1::Signature& signature, const v1::WorkerSpec& worker);
/// The same of its queue: a worker takes tasks of the queues that it names, or of all.
bool serves(const v1::WorkerSpec& worker, const v1::Signature& signature);
/// The same of its scope, if it has one.
bool is_in_scope_of(const v1::Worker& worker, const v1::Signature& signature);

/// The name of the counter of a type's array items that a worker could take now.
inline std::string items_counter(std::string_view type) { return "i" + std::string{type}; }
/// The name of the counter of a type's tasks with TaskStatus.is_retrying.
inline std::string retrying_counter(std::string_view type) { return "y" + std::string{type}; }

/// The interned signatures: what must be there for a task to start, as a small number. Ids are dense from 1. A
/// signature without tasks stays, so that it need not be matched with the workers again, until its number is needed for
/// another.
///
/// Most ask for a worker and a queue alone. A task that asks for limits has one of its own only while it is ready or
/// held, beside the one that asks for the same worker.
class signature_table {
 public:
  struct ask {
    limited_key* key = nullptr;
    std::uint32_t units = 1;  // that a start takes now: fewer than the record says while the task's plan lends some
  };
  /// The units of a key that a step's plan holds.
  struct loan {
    limited_key* key = nullptr;  // `used`: what the plan's running steps ask for
    int limit = 0;               // index in the record's limits
    std::uint32_t units = 0;     // that the plan holds
  };
  struct entry {
    v1::Signature record;
    std::vector<resource_request> needs;   // record.needs().variants(), parsed
    counter_table::cell* ready = nullptr;  // "r" | signature u32: its rows in table::ready
    counter_table::cell* tasks = nullptr;  // "s" | signature u32: its rows in table::task_status
    /// "t" | state | type, by TaskState; shared by the signatures of one type.
    std::array<counter_table::cell*, task_state_count> by_state{};

    std::vector<ask> asks;           // its queue, its limits, and its key of fairness: all must have room
    limited_key* unkeyed = nullptr;  // the fairness key that stands for its queue's tasks without one
    ready_rows rows;
    std::optional<ready_place> first;  // of `rows`; not set while an offer leaves the signature out
    // Of one without limits:
    bool has_room = true;    // its queue has
    bool is_paused = false;  // its type is
    /// Those with limits that ask for the same worker: the first of each open line. `fairs`: with a key of fairness.
    std::set<ready_head> limited;
    std::set<ready_head> fairs;
    std::set<turn> turns;              // those of `fairs` by their turns: see core/admission/fair_lines.hpp
    std::uint64_t limited_ready = 0;   // ready tasks in these lines
    std::uint64_t limited_queued = 0;  // the same with those in closed and shelved lines
    std::uint32_t limited_in_use = 0;  // those with limits that have tasks
    ready_index::listing listed;
    std::uint64_t held_up = 0;  // as counted for its type
    bool is_changed = false;    // `listed` and `held_up` are stale
    // Of one with limits:
    std::vector<loan> loans;
    limited_key* fair = nullptr;     // its key of fairness
    bool is_kept = false;            // people hold it, so that it does not wait for a turn of that key
    signature_line* line = nullptr;  // where it stands while it has ready tasks

    [[nodiscard]] limited_key& queue() const { return *asks.front().key; }
    [[nodiscard]] bool has_limits() const { return record.worker_signature_id() != 0; }
    /// Whether there is room now; for one with limits its queue does not matter, of which the one beside it knows.
    [[nodiscard]] bool find_room() const;
    /// What is_kept is to be now: its type is held, or a label.
    [[nodiscard]] bool find_hold(const limit_table& limits) const;
    /// Reservations do not apply: the units are reserved for it, it has its own already, or it is of a plan that cannot
    /// free its own until it ends.
    [[nodiscard]] bool is_exempt() const;
    /// Brings the units of `asks` up to date with its loans.
    void apply_loans();
    /// The units of `asks[index]` without any loan.
    [[nodiscard]] std::uint32_t full_units(std::size_t index) const;
    /// Of one without limits: the first task, of it or of those beside it, whose queue and line have room.
    [[nodiscard]] std::optional<ready_head> find_head() const;
    /// Of one with limits: the first that has no room, else the bounded one that most signatures share.
    [[nodiscard]] const ask& find_obstacle() const;
  };

  /// The bytes that decide: specs with equal ones share a signature.
  static std::string canonical(const v1::TaskSpec& spec);

  [[nodiscard]] std::optional<std::uint32_t> find(const std::string& canonical) const;
  /// It is known and has tasks, so it needs no room.
  [[nodiscard]] bool has_tasks(const std::string& canonical) const;
  /// Signatures without limits that have tasks.
  [[nodiscard]] std::size_t in_use() const { return without_limits_ - idle_.size(); }
  /// Finds it, or adds it and writes its row: in the place of one that has no tasks if there are `count_max`. The
  /// caller has checked in_use() against that.
  std::uint32_t intern(const v1::TaskSpec& spec, std::uint32_t count_max, counter_table& counters,
                       table_transaction& tables, bool& is_new);
  /// The same for a changed copy of the record of one without limits.
  std::uint32_t intern_changed(v1::Signature record, std::uint32_t count_max, counter_table& counters,
                               table_transaction& tables, bool& is_new);
  /// The one that asks for the same worker as `id`, and for the limits and the fairness of `spec`. There may be any
  /// number of them. `holds`: those that its labels have met. `plan`: the signature of the task's plan, if that holds
  /// limits. With `has_kept_units`, it asks each limit for 0 units.
  std::uint32_t intern_limited(std::uint32_t id, const v1::TaskSpec& spec, const std::vector<std::string>& holds,
                               const v1::Signature* plan, bool has_kept_units, counter_table& counters,
                               table_transaction& tables);
  /// A limit has a total for all its keys now: who asks for some of them asks for that, too; or there is none any more.
  void ask_for_total(std::uint32_t id, const std::string& limit, const table_reader& tables);
  void forget_total(std::uint32_t id, const std::string& limit);
  /// A task of this signature is written (1) or erased (-1).
  void count_task(std::uint32_t id, std::int64_t delta, counter_table& counters);
  /// broken_invariant for an id that was never handed out.
  [[nodiscard]] const entry& at(std::uint32_t id) const;
  /// A task of it may start as far as limits and queues go.
  [[nodiscard]] bool has_room(std::uint32_t id) const {
    const entry& one = at(id);
    return one.has_limits() ? at(one.record.worker_signature_id()).has_room && one.find_room() : one.has_room;
  }
  /// For core/admission, which keeps what an entry says of the present.
  [[nodiscard]] entry& change(std::uint32_t id);
  [[nodiscard]] limit_table& limits() { return limits_; }
  [[nodiscard]] const limit_table& limits() const { return limits_; }
  [[nodiscard]] line_shelves& shelves() { return shelves_; }
  [[nodiscard]] std::uint32_t size() const { return static_cast<std::uint32_t>(entries_.size()); }

  /// Counts the look-ups of signatures, as a measure of work in memory.
  [[nodiscard]] std::uint64_t visits() const { return visits_; }

  /// Call when the ready tasks or the room of a signature without limits, or of those beside it, have changed.
  void note_change(entry& one) {
    if (!std::exchange(one.is_changed, true)) changed_.push_back(&one);
  }
  /// The index, with all changes so far.
  const ready_index& current_index();
  /// The signatures with needs that have got a startable task, after having none. The leader takes them out once it has
  /// looked for a worker; no rule reads them. Current after current_index().
  [[nodiscard]] std::set<std::uint32_t>& newly_listed() { return newly_listed_; }
  /// The listed signatures that prefer some workers.
  [[nodiscard]] const std::set<std::uint32_t>& preferring() const { return preferring_; }
  void update_turn(limited_key& queue) { index_.update_turn(queue); }
  /// The figures that have changed since the last call; after load(), all of them.
  usage_changes take_usage();

  void clear();
  /// After the counters were loaded.
  void load(const table_reader& tables, counter_table& counters);

 private:
  void put(v1::Signature record, std::string canonical, counter_table& counters, const table_reader& tables);
  /// Numbers and stores a new signature without limits.
  std::uint32_t add(v1::Signature record, std::string canonical, std::uint32_t count_max, counter_table& counters,
                    table_transaction& tables);
  void give_up(entry& old, counter_table& counters);
  void note_use(std::uint32_t id);
  void note_listing(const entry& one, bool is_listed);
  void apply_changes();

  limit_table limits_;
  std::deque<entry> entries_;  // by id - 1
  std::map<std::string, std::uint32_t> ids_;
  std::size_t without_limits_ = 0;
  std::set<std::uint32_t> idle_;  // of those without limits: have no tasks, nor do those with limits beside them
  std::set<std::uint32_t> idle_limited_;  // of those with limits

  ready_index index_;
  line_shelves shelves_;
  std::vector<entry*> changed_;
  std::set<std::uint32_t> newly_listed_;
  std::set<std::uint32_t> preferring_;
  std::map<std::string, std::uint64_t> held_up_;  // by type
  std::set<std::string> changed_types_;
  bool is_usage_taken_ = false;
  mutable std::uint64_t visits_ = 0;
};

}  // namespace hive::core
