#include "core/admission/worker_reservations.hpp"

#include <algorithm>
#include <limits>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "core/admission/abandoned_grants.hpp"
#include "core/admission/holds.hpp"
#include "core/admission/key_state.hpp"
#include "core/admission/reservations.hpp"
#include "core/admission/resource_classes.hpp"
#include "core/records/ticket_rows.hpp"
#include "core/scope/array_rows.hpp"
#include "core/tables/scans.hpp"

namespace hive::core {
namespace {

/// The first so many overtaken classes without a reservation are candidates for one.
constexpr std::size_t overtaken_classes_max = 8;
/// So many tasks of one class can have reservations, and so many workers are compared for one.
constexpr std::size_t reserved_tasks_max = 64;
constexpr std::size_t compared_workers_max = 64;
/// Once so many workers are reserved, and also this part of all, tasks take turns.
constexpr std::size_t many_reserved_workers = 16;
constexpr std::size_t many_reserved_divisor = 4;
/// Tasks were queued together if less than this part of the queue's reserve_after lies between them.
constexpr std::int64_t together_divisor = 10;
constexpr std::int64_t never_blocked = std::numeric_limits<std::int64_t>::max();

bool shares_pool(const resource_request& left, const resource_request& right) {
  return std::ranges::find_first_of(left, right, {}, &resource_need::name, &resource_need::name) != left.end();
}

const v1::Reservation& reservation_of(const machine_state& state, std::uint64_t worker) {
  return state.workers.at(worker).reservation_row.reservation();
}

bool is_reservable(const context& on, const worker_entry& worker) {
  return worker.reserved_signature == 0 && worker.reservation_row.review_unix_ms() <= on.now;
}

bool are_many_reserved(const machine_state& state) {
  std::size_t count = 0;
  for (const auto& one : state.reserved_workers) count += one.second.size();
  return count >= std::max(many_reserved_workers, state.workers.size() / many_reserved_divisor);
}

/// The workers that are reserved for the task.
std::vector<std::uint64_t> workers_of(const machine_state& state, std::uint32_t signature, task_id id) {
  std::vector<std::uint64_t> found;
  const auto reserved = state.reserved_workers.find(signature);
  if (reserved == state.reserved_workers.end()) return found;
  for (const std::uint64_t worker : reserved->second) {
    if (reservation_of(state, worker).task_id() == id.value) found.push_back(worker);
  }
  return found;
}

/// The earliest time such that the attempts which started until then, and still run, leave no room for the class.
std::int64_t blocked_since(const worker_entry& worker, const signature_table::entry& waiter) {
  std::int64_t since = never_blocked;
  for (const resource_need& need : *worker.resources.find_holdable(waiter.needs)) {
    const std::uint64_t size = worker.resources.pools().at(need.name).size;
    std::uint64_t taken = need.is_all ? size : need.amount;
    if (worker.resources.has_room(need)) continue;
    std::int64_t last = 0;  // also right if only the fractions of items are in the way
    for (const auto& [start_unix_ms, amount] : worker.resources.holders(need.name)) {
      last = start_unix_ms;
      if ((taken += amount) > size) break;
    }
    since = std::min(since, last);
  }
  return since;
}

bool lacks_only_worker(const context& on, const worker_room& room, task_id id, std::uint32_t signature) {
  const signature_table::entry& own = on.state.signatures.at(signature);
  const signature_table::entry& beside = worker_signature_of(on.state, signature);
  // A queue that is merely full gets room when the worker's tasks end.
  if (beside.queue().bounds.is_paused || (own.has_limits() && !own.find_room())) return false;
  return fits_signature(room.worker(), beside.record.id()) && !room.outlasts(beside.record.needs().run_ms_min()) &&
         find_hold(on, id, beside.record.type()) == nullptr &&
         !is_kept_out_by_stuck(on, room.worker().record, beside.needs);
}

/// The reservations of one task.
struct reserved_task {
  std::size_t count = 0;
  std::int64_t first_unix_ms = std::numeric_limits<std::int64_t>::max();
  std::int64_t last_unix_ms = 0;
};

/// A task that is about to start on a worker, and those that it passes.
class overtaking {
 public:
  overtaking(context& on, const worker_room& room, task_id id, const v1::TaskStatus& status,
             const resource_request& request)
      : on_(on),
        room_(room),
        signature_(on.state.signatures.at(status.signature_id())),
        place_(present_place(
            on, signature_,
            {read_u32(key{}.inverted_priority(line_priority(status)), 0), id_in_line(on.tables, id.value, status)},
            /*is_plan=*/false)),
        queued_unix_ms_(status.queued_unix_ms()),
        request_(request) {}

  /// Makes one reservation, on this worker or on a better one. False if none is due.
  bool reserve_next() {
    return std::ranges::any_of(find_passed_tasks(), [this](const ready_place& head) { return reserve_in_class(head); });
  }

 private:
  [[nodiscard]] bool passes(const signature_table::entry& waiter, const ready_place& place) const {
    if (place < place_) return true;
    if (&waiter.queue() != &signature_.queue()) return on_.state.signatures.limits().has_weights();
    const bool has_keys = signature_.fair != nullptr || !waiter.fairs.empty();
    return has_keys && place.inverted_priority == place_.inverted_priority;
  }

  [[nodiscard]] bool keeps_out(const signature_table::entry& waiter) const {
    const worker_entry& worker = room_.worker();
    if (worker.resources.has_room(waiter.needs) || !fits_signature(worker, waiter.record.id())) return false;
    return !room_.outlasts(waiter.record.needs().run_ms_min()) &&
           shares_pool(*worker.resources.find_holdable(waiter.needs), request_);
  }

  /// The first tasks of the classes that are passed because the worker has no room for them. In order.
  std::vector<ready_place> find_passed_tasks() {
    // If weights or fairness keys chose the task, its place does not say whom it passes.
    const bool has_turns = on_.state.signatures.limits().has_weights() || signature_.fair != nullptr;
    std::vector<ready_place> found;
    for (const auto& [aging_ms, heads] : on_.state.signatures.current_index().requests_by_place()) {
      std::size_t unreserved = 0;
      for (auto head = heads.begin(); head != heads.end() && unreserved < overtaken_classes_max; ++head) {
        const signature_table::entry& waiter = on_.state.signatures.at(head->signature);
        const ready_place place = present_place(on_, waiter, head->place, /*is_plan=*/false);
        if ((place >= place_ && !has_turns) || found.size() == reserved_tasks_max) break;
        if (!passes(waiter, place) || !keeps_out(waiter)) continue;
        found.push_back(place);
        unreserved += on_.state.reserved_workers.contains(head->signature) ? 0U : 1U;
      }
    }
    std::ranges::sort(found);
    return found;
  }

  [[nodiscard]] std::map<std::uint64_t, reserved_task> reserved_tasks_of(std::uint32_t signature) const {
    std::map<std::uint64_t, reserved_task> tasks;
    const auto reserved = on_.state.reserved_workers.find(signature);
    if (reserved == on_.state.reserved_workers.end()) return tasks;
    for (const std::uint64_t worker : reserved->second) {
      const v1::Reservation& reservation = reservation_of(on_.state, worker);
      reserved_task& task = tasks[reservation.task_id()];
      ++task.count;
      task.first_unix_ms = std::min(task.first_unix_ms, reservation.since_unix_ms());
      task.last_unix_ms = std::max(task.last_unix_ms, reservation.since_unix_ms());
    }
    return tasks;
  }

  /// The first task of the signature that is passed and has no reservation.
  [[nodiscard]] std::optional<task_id> find_unreserved(std::uint32_t signature,
                                                       const std::map<std::uint64_t, reserved_task>& reserved) const {
    const signature_table::entry& beside = worker_signature_of(on_.state, signature);
    std::optional<task_id> found;
    scan_prefix(on_.tables, table::ready, key{}.u32(signature), [&](std::string_view at, std::string_view) {
      const ready_place place{read_u32(at, 4), read_u64(at, 8)};
      const task_id id{task_in_line(on_.tables, place.task)};
      if (reserved.contains(id.value)) return true;
      if (passes(beside, present_place(on_, beside, place, /*is_plan=*/false))) found = id;
      return false;
    });
    return found;
  }

  bool reserve_in_class(const ready_place& head) {
    const task_id first{task_in_line(on_.tables, head.task)};
    const v1::TaskStatus status = load_status(on_, first).value();
    const auto reserved = reserved_tasks_of(status.signature_id());
    const auto own = reserved.find(first.value);
    if (own == reserved.end()) return reserve_first_worker(first, status);
    const std::int64_t since = blocked_since(room_.worker(), worker_signature_of(on_.state, status.signature_id()));
    for (const auto& [id, task] : reserved) {
      const bool is_stuck =
          since > task.last_unix_ms && on_.now - task.last_unix_ms >= task.last_unix_ms - task.first_unix_ms;
      if (!is_stuck) continue;
      const v1::TaskStatus stuck = load_status(on_, task_id{id}).value();
      // In a batch, the time counts from when the task was queued.
      if (is_together_with(stuck) && on_.now - task.last_unix_ms < task.last_unix_ms - stuck.queued_unix_ms()) continue;
      if (reserve(task_id{id}, stuck, /*is_first=*/false)) return true;
    }
    if (status.is_array()) {
      const std::size_t items = offered_items(read_array(on_.tables, status.array_id()));
      if (own->second.count < std::min(items, reserved_tasks_max)) return reserve_first_worker(first, status);
    }
    const auto next = reserved.size() < reserved_tasks_max ? find_unreserved(status.signature_id(), reserved)
                                                           : std::optional<task_id>{};
    return next && reserve_first_worker(*next, load_status(on_, *next).value());
  }

  [[nodiscard]] bool is_together_with(const v1::TaskStatus& waiter) const {
    const std::int64_t wait_ms = on_.state.signatures.at(waiter.signature_id()).queue().bounds.reserve_after_ms;
    return queued_unix_ms_ - waiter.queued_unix_ms() <= wait_ms / together_divisor;
  }

  /// Whether a worker that could run the class is reserved for a task of its queue, or such a task has just started.
  [[nodiscard]] bool has_to_take_turns(const signature_table::entry& waiter) const {
    if (waiter.queue().review_unix_ms > on_.now) return true;
    return std::ranges::any_of(on_.state.reserved_workers, [&](const auto& reserved) {
      return &on_.state.signatures.at(reserved.first).queue() == &waiter.queue() &&
             std::ranges::any_of(reserved.second, [&](std::uint64_t worker) {
               return fits_signature(on_.state.workers.at(worker), waiter.record.id());
             });
    });
  }

  bool reserve_first_worker(task_id id, const v1::TaskStatus& status) {
    const signature_table::entry& waiter = worker_signature_of(on_.state, status.signature_id());
    if (reservation_due(waiter.queue(), status) > on_.now) return false;
    const bool takes_turns = is_together_with(status) || are_many_reserved(on_.state);
    return !(takes_turns && has_to_take_turns(waiter)) && reserve(id, status, /*is_first=*/true);
  }

  /// This worker, unless an attempt in the way has run since before the task was queued, and may never end. Then the
  /// worker on which such attempts are youngest.
  [[nodiscard]] const worker_entry& choose_worker(task_id id, const v1::TaskStatus& status) const {
    const signature_table::entry& waiter = worker_signature_of(on_.state, status.signature_id());
    const worker_entry* best = &room_.worker();
    std::int64_t best_since = blocked_since(*best, waiter);
    std::size_t count = 0;
    for (const auto& one : on_.state.workers) {
      const worker_entry& worker = one.second;
      if (best_since > status.queued_unix_ms() || count == compared_workers_max) break;
      if (worker.record.state() != v1::WORKER_STATE_ACTIVE || !is_reservable(on_, worker) ||
          !lacks_only_worker(on_, worker_room{on_.state, worker, on_.now}, id, status.signature_id()))
        continue;
      ++count;
      // One with room lacks a slot or a connection.
      const std::int64_t since = blocked_since(worker, waiter);
      if (since == never_blocked || since <= best_since) continue;
      best = &worker;
      best_since = since;
    }
    return *best;
  }

  bool reserve(task_id id, v1::TaskStatus status, bool is_first) {
    // Other tasks get what is left beside the class, which must therefore be exact.
    if ((is_first && !make_class_exact(on_, id, status, require_spec_without_payload(on_, id))) ||
        !lacks_only_worker(on_, room_, id, status.signature_id()))
      return false;
    const worker_entry& worker = is_first ? choose_worker(id, status) : room_.worker();
    const signature_table::entry& waiter = worker_signature_of(on_.state, status.signature_id());
    // Attempts have started there later if the worker was reserved for another task, or not for this one.
    std::int64_t due = reservation_due(waiter.queue(), status);
    for (const resource_need& need : *worker.resources.find_holdable(waiter.needs)) {
      const auto& holders = worker.resources.holders(need.name);
      if (!holders.empty()) due = std::max(due, holders.rbegin()->first);
    }
    v1::Reservation reservation;
    reservation.set_worker_id(worker.record.id());
    reservation.set_due_unix_ms(due);
    begin_reservation(on_, worker_row(worker.record.id()), id, status.signature_id(), reservation);
    return true;
  }

  context& on_;
  const worker_room& room_;
  const signature_table::entry& signature_;
  ready_place place_;
  std::int64_t queued_unix_ms_;
  const resource_request& request_;
};

}  // namespace

bool reserve_worker_for_overtaken(context& on, const worker_room& room, task_id id, const v1::TaskStatus& status,
                                  const resource_request& request) {
  if (!is_reservable(on, room.worker())) return false;
  overtaking start{on, room, id, status, request};
  for (std::size_t count = 0; count < compared_workers_max && start.reserve_next(); ++count) {
    if (room.worker().reserved_signature != 0) return true;
  }
  return false;
}

void use_worker_reservation(context& on, const worker_entry& worker, task_id id, std::uint32_t signature) {
  if (!on.state.reserved_workers.contains(signature)) return;
  const limited_key& queue = on.state.signatures.at(signature).queue();
  store_reservation(on, queue.row, nullptr, end_of_pause(on, queue));
  if (worker.reserved_signature != signature) return;
  const std::uint64_t owner = worker.reservation_row.reservation().task_id();
  if (owner != id.value) {
    // A task of the same size has come first. The two swap their workers, if it has any.
    const auto others = workers_of(on.state, signature, id);
    if (others.empty()) return;
    for (const std::uint64_t other : others) {
      v1::LimitKey row = on.state.workers.at(other).reservation_row;
      row.mutable_reservation()->set_task_id(owner);
      store_reservation(on, worker_row(other), &row.reservation(), row.review_unix_ms());
    }
  }
  store_reservation(on, worker_row(worker.record.id()), nullptr, end_of_pause(on, queue));
}

void cancel_worker_reservations(context& on, std::uint32_t signature, task_id id) {
  for (const std::uint64_t worker : workers_of(on.state, signature, id)) cancel_worker_reservation(on, {worker});
}

void cancel_worker_reservation(context& on, worker_id worker) {
  const auto found = on.state.workers.find(worker.value);
  // This also ends a pause, which a worker that registers again would not know of.
  if (found != on.state.workers.end() && found->second.reservation_row.review_unix_ms() != 0)
    store_reservation(on, worker_row(worker.value), nullptr, 0);
}

bool is_worker_reservation_needed(const context& on, const v1::Reservation& reservation) {
  const worker_room room{on.state, on.state.workers.at(reservation.worker_id()), on.now};
  // Once the worker has room, waiting for a queue that is full elsewhere or out of its rate only keeps it idle.
  const signature_table::entry& waiter = worker_signature_of(on.state, reservation.signature_id());
  if (!waiter.has_room && room.worker().resources.has_room(waiter.needs)) return false;
  return lacks_only_worker(on, room, task_id{reservation.task_id()}, reservation.signature_id());
}

void note_worker_reservation(machine_state& state, const std::string& row, const v1::LimitKey& stored) {
  const auto found = state.workers.find(std::stoull(std::string{key_part(row)}));
  if (found == state.workers.end()) return;
  worker_entry& worker = found->second;
  worker.reservation_row = stored;
  const std::uint32_t before = std::exchange(worker.reserved_signature, stored.reservation().signature_id());
  if (before == worker.reserved_signature) return;
  if (worker.reserved_signature != 0) state.reserved_workers[worker.reserved_signature].insert(found->first);
  if (before == 0) return;
  state.changed_workers.push_back({found->first});
  state.reserved_workers[before].erase(found->first);
  if (state.reserved_workers[before].empty()) state.reserved_workers.erase(before);
}

void load_worker_reservations(machine_state& state, const table_reader& tables) {
  state.reserved_workers.clear();
  tables.scan(table::limit_key, std::string(1, worker_mark), [&](std::string_view row, std::string_view) {
    v1::LimitKey stored;
    if (row.front() != worker_mark || !read_message(tables, table::limit_key, row, stored)) return false;
    note_worker_reservation(state, std::string{row}, stored);
    return true;
  });
}

}  // namespace hive::core
