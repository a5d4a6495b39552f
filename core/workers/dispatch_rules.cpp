#include <algorithm>
#include <list>
#include <map>
#include <queue>
#include <utility>

#include "core/admission/aging.hpp"
#include "core/admission/holds.hpp"
#include "core/admission/lines.hpp"
#include "core/admission/queue_shares.hpp"
#include "core/arrays/arrays.hpp"
#include "core/machine/rules.hpp"
#include "core/plans/plan_rules.hpp"
#include "core/workers/assignment_size.hpp"
#include "core/workers/isolation.hpp"

namespace hive::core {
namespace {

constexpr std::uint64_t expression_work_max = 1'000'000;
constexpr std::uint32_t holds_met_max = 2'000;  // tasks that one offer sends to wait at holds

/// The ready rows of one signature, read ahead in small runs.
class ready_source {
 public:
  ready_source(const table_reader& tables, std::uint32_t signature, std::size_t run_length)
      : tables_(&tables), signature_(signature), run_length_(run_length) {
    read_on(key{}.u32(signature));
  }

  [[nodiscard]] bool is_empty() const { return next_ == rows_.size(); }
  [[nodiscard]] const ready_place& front() const { return rows_[next_]; }
  [[nodiscard]] std::uint32_t signature() const { return signature_; }
  void pop() {
    const ready_place last = rows_[next_++];
    if (next_ < rows_.size() || rows_.size() < run_length_) return;
    read_on(key{}.u32(signature_).u32(last.inverted_priority).u64(last.task).u8(0));
  }

 private:
  void read_on(std::string_view from) {
    rows_.clear();
    next_ = 0;
    tables_->scan(table::ready, from, [this](std::string_view at, std::string_view) {
      if (read_u32(at, 0) != signature_) return false;
      rows_.push_back({read_u32(at, 4), read_u64(at, 8)});
      return rows_.size() < run_length_;
    });
  }

  const table_reader* tables_;
  std::uint32_t signature_;
  std::size_t run_length_;
  std::vector<ready_place> rows_;
  std::size_t next_ = 0;
};

/// The best ready tasks over these signatures, as far as they have room: priority first, then id. Those that ask for
/// limits are looked up one by one, since each lease may leave no room for the next; the others are read ahead.
class ready_merge {
 public:
  ready_merge(const context& on, const std::vector<std::uint32_t>& signatures, std::size_t wanted)
      : state_(on.state), now_(on.now), signatures_(on.state.signatures) {
    std::vector<std::uint32_t> with_tasks;
    for (const std::uint32_t id : signatures) {
      const auto& one = signatures_.at(id);
      if (!one.is_startable()) continue;
      if (one.ready->value > 0) with_tasks.push_back(id);
      if (!one.limited.empty() || !one.fairs.empty()) with_limits_.push_back(&one);
    }
    // One queue after the other.
    std::sort(with_limits_.begin(), with_limits_.end(), [](const auto* left, const auto* right) {
      return left->asks.front().key->row < right->asks.front().key->row;
    });
    constexpr std::size_t run_length_min = 4;
    const std::size_t run_length = with_tasks.size() == 1 ? wanted : std::min(wanted, run_length_min);
    sources_.reserve(with_tasks.size());
    for (const std::uint32_t id : with_tasks) {
      sources_.emplace_back(on.tables, id, run_length);
      add_head(sources_.size() - 1);
    }
  }

  std::optional<task_id> next() {
    const auto limited = first_limited();
    while (!heads_.empty()) {
      const auto [best, source] = heads_.top();
      if (limited && limited->place() < best) break;
      heads_.pop();
      if (!signatures_.at(sources_[source].signature()).has_room) continue;  // the queue is full since
      sources_[source].pop();
      add_head(source);
      return task_id{best.task};
    }
    if (!limited) return std::nullopt;
    last_limited_ = limited->signature;
    return task_id{limited->task};
  }

  /// The array that came last starts nothing more now: this offer looks at its signature no more.
  void leave_out(std::uint32_t signature) {
    if (signature == last_limited_) left_out_.push_back(signature);
  }

 private:
  using head = std::pair<ready_place, std::size_t>;

  void add_head(std::size_t source) {
    if (sources_[source].is_empty()) return;
    ready_place place = sources_[source].front();
    place.inverted_priority = present_priority(sources_[source].signature(), place.inverted_priority);
    heads_.emplace(place, source);
  }
  /// As of now, if its queue has aging.
  [[nodiscard]] std::uint32_t present_priority(std::uint32_t signature, std::uint32_t inverted_priority) const {
    const std::int64_t aging_ms = signatures_.at(signature).asks.front().key->bounds.aging_ms;
    return core::present_priority(inverted_priority, aging_ms, now_);
  }
  [[nodiscard]] std::optional<turn> find_next_turn(std::uint32_t signature, bool is_fair) {
    auto next = core::find_next_turn(state_, signature, is_fair, left_out_);
    if (next) next->inverted_priority = present_priority(signature, next->inverted_priority);
    return next;
  }

  /// Keys of fairness take turns within their queue; else age decides.
  [[nodiscard]] std::optional<turn> first_limited() {
    std::optional<turn> first;
    std::optional<turn> next_of_queue;
    const auto consider = [&first](const std::optional<turn>& one) {
      if (one && (!first || one->place() < first->place())) first = one;
    };
    const limited_key* queue = nullptr;
    for (const auto* const one : with_limits_) {
      if (one->asks.front().key != queue) {
        consider(std::exchange(next_of_queue, std::nullopt));
        queue = one->asks.front().key;
      }
      if (!one->has_room) continue;
      consider(find_next_turn(one->record.id(), /*is_fair=*/false));
      const auto fair = find_next_turn(one->record.id(), /*is_fair=*/true);
      if (fair && (!next_of_queue || *fair < *next_of_queue)) next_of_queue = fair;
    }
    consider(next_of_queue);
    return first;
  }

  machine_state& state_;
  std::int64_t now_;
  const signature_table& signatures_;
  std::vector<const signature_table::entry*> with_limits_;
  std::uint32_t last_limited_ = 0;
  std::vector<std::uint32_t> left_out_;
  std::vector<ready_source> sources_;
  std::priority_queue<head, std::vector<head>, std::greater<>> heads_;
};

/// What a worker may take, in its order: of all queues together, or of one after the other once they have weights.
class offered_tasks {
 public:
  offered_tasks(const context& on, const worker_entry& worker, std::size_t wanted) : on_(on), wanted_(wanted) {
    const signature_table& signatures = on.state.signatures;
    if (!signatures.limits().has_weights()) {
      lines_.push_back({nullptr, worker.signatures, {}, {}});
      return;
    }
    std::map<std::string_view, std::vector<std::uint32_t>> by_queue;
    for (const std::uint32_t id : worker.signatures) {
      if (signatures.at(id).is_startable()) by_queue[signatures.at(id).asks.front().key->row].push_back(id);
    }
    for (auto& [row, of_queue] : by_queue) {
      const limited_key* const queue = signatures.at(of_queue.front()).asks.front().key;
      lines_.push_back({queue, std::move(of_queue), {}, {}});
    }
  }

  std::optional<task_id> next() {
    const limit_table& limits = on_.state.signatures.limits();
    while (!lines_.empty()) {
      last_ = std::min_element(lines_.begin(), lines_.end(), [&](const line& left, const line& right) {
        return right.queue != nullptr && turn_of_queue(limits, *left.queue) < turn_of_queue(limits, *right.queue);
      });
      if (last_->array) return std::exchange(last_->array, std::nullopt);
      if (!last_->ready) last_->ready.emplace(on_, last_->signatures, wanted_);
      if (const auto found = last_->ready->next()) return found;
      lines_.erase(last_);
    }
    return std::nullopt;
  }

  /// How many items of an array may start before it is the turn of another queue.
  [[nodiscard]] std::uint32_t portion(std::uint32_t slots) const { return last_->queue == nullptr ? slots : 1; }
  /// The array that came last has started its portion, and may have more.
  void go_on_with(task_id array) { last_->array = array; }
  /// See ready_merge.
  void leave_out(std::uint32_t signature) { last_->ready->leave_out(signature); }

 private:
  struct line {
    const limited_key* queue = nullptr;  // nullptr: all of them
    std::vector<std::uint32_t> signatures;
    std::optional<ready_merge> ready;  // read when its turn comes
    std::optional<task_id> array;      // comes before the others
  };
  const context& on_;
  std::size_t wanted_;
  std::list<line> lines_;
  std::list<line>::iterator last_;
};

/// All that does not depend on the lease. `before`: see fill_step_inputs.
v1::TaskAssignment describe(const context& on, task_id id, const v1::TaskStatus& status,
                            const v1::TaskAssignment* before) {
  v1::TaskAssignment message;
  *message.mutable_spec() = require_spec(on, id);
  task_id step = id;
  if (is_item(status)) {
    const item_of_array item = read_item(on, id, status);
    name_item(item.array, item.value, item.index, message);
    step = task_id{item.array.task_id()};
  }
  if (status.plan_id() != 0) fill_step_inputs(on, step, status, message, before);
  return message;
}

/// The worker that an offer leases to, and the size of what it has got by this offer.
struct receiver {
  const v1::Worker& worker;
  std::uint64_t bytes = 0;

  [[nodiscard]] bool takes_more(const context& on) const { return bytes < offer_bytes_max || !on.has_level_19(); }
};

void lease(context& on, task_id id, v1::TaskStatus& status, receiver& to, v1::TaskAssignment&& described) {
  const v1::Worker& worker = to.worker;
  assignment& made = on.out.assignments.emplace_back();
  made.worker = worker_id{worker.id()};
  v1::TaskAssignment& message = made.message;
  message = std::move(described);
  to.bytes += size_of(made);
  message.set_must_confirm_start(status.reason() == v1::REASON_WORKER_LOST || status.workers_lost() > 0);
  take_lease(on, id, status, made.worker, v1::TASK_STATE_LEASED, v1::REASON_ASSIGNED);
  message.set_task_id(id.value);
  message.set_attempt(status.attempt());
  message.set_session(worker.session());
  if (status.has_timeouts()) {
    arm_run_timeout(on, id, status, message.spec());
    const run_limit limit = run_limit_of(status, message.spec());
    // At least 1: 0 says that there is none.
    if (limit.due_unix_ms != run_limit{}.due_unix_ms) {
      message.set_run_limit_ms(std::max<std::int64_t>(1, limit.due_unix_ms - on.now));
      message.set_run_deadline_unix_ms(on.now + message.run_limit_ms());
    }
  }
  emit_task(on, "task.leased", id, status, {.wait_ms = on.now - status.queued_unix_ms()});
}

std::uint32_t lease_items(context& on, task_id id, const v1::TaskStatus& array, receiver& to, std::uint32_t count_max) {
  if (!admit_array(on, id, array)) return 0;
  item_source items{on, array};
  std::uint32_t count = 0;
  for (; count < count_max && to.takes_more(on) && on.state.signatures.has_room(array.signature_id()); ++count) {
    // The templates of each item are expressions: one command evaluates only so many.
    if (count > 0 && on.work_done >= expression_work_max) break;
    auto item = items.start_next();
    if (!item) break;
    lease(on, item->id, item->status, to, std::move(item->message));
  }
  items.store();
  return count;
}

}  // namespace

void arm_run_timeout(context& on, task_id id, const v1::TaskStatus& status, const v1::TaskSpec& spec) {
  const std::int64_t run_ms = spec.timeouts().run_ms();
  if (run_ms > 0) arm_timer(on, due_after(status.leased_unix_ms(), run_ms), timer_kind::run_timeout, id.value);
}

v1::Outcome apply_offer_slots(context& on, const v1::OfferSlots& command) {
  const worker_id id{command.worker_id()};
  const auto found = on.state.workers.find(id.value);
  if (found == on.state.workers.end()) {
    return refuse(errc::failed_precondition, to_string(id) + " is not registered now", "worker_id");
  }
  const v1::Worker& worker = found->second.record;
  if (worker.state() != v1::WORKER_STATE_ACTIVE) {
    return refuse(errc::failed_precondition, to_string(id) + " is draining", "worker_id");
  }
  if (worker.session() != command.session()) {
    return refuse(errc::failed_precondition,
                  to_string(id) + " is in session " + std::to_string(worker.session()) + ", not " +
                      std::to_string(command.session()),
                  "session");
  }
  v1::Outcome outcome;
  outcome.set_id(id.value);
  const std::uint32_t slots = std::min(command.slots(), on.state.limits.slots_max);
  if (slots == 0 || !takes_tasks(on, found->second)) return outcome;
  offered_tasks ready(on, found->second, slots);
  // Steps that their plan holds back are moved away at once, but only so many in one command.
  std::uint32_t held_back_left = on.state.limits.sweep_steps_max;
  std::uint32_t holds_left = holds_met_max;
  const std::size_t made_before = on.out.assignments.size();
  receiver to{worker};
  while (outcome.count() < slots && to.takes_more(on) && held_back_left > 0 && holds_left > 0 &&
         !is_isolated(found->second)) {
    const auto task = ready.next();
    if (!task) break;
    auto status = load_status(on, *task);
    if (status && stop_at_holds(on, *task, *status)) {
      --holds_left;
      continue;
    }
    if (status && status->is_array() && status->state() == v1::TASK_STATE_RUNNING) {
      const std::uint32_t portion = ready.portion(slots - outcome.count());
      const std::uint32_t count = lease_items(on, *task, *status, to, portion);
      if (count == 0) --held_back_left;
      if (count == 0 || on.work_done >= expression_work_max) {
        ready.leave_out(status->signature_id());
      } else if (count == portion) {
        ready.go_on_with(*task);
      }
      outcome.set_count(outcome.count() + count);
      continue;
    }
    // Holding one step back may have moved others that were read ahead.
    if (!status || status->state() != v1::TASK_STATE_QUEUED) {
      --held_back_left;
      continue;
    }
    if (!admit_task(on, *task, *status) || !admit_suspect(on, found->second, *task, *status)) {
      --held_back_left;
      continue;
    }
    const bool is_first = on.out.assignments.size() == made_before;
    lease(on, *task, *status, to,
          describe(on, *task, *status, is_first ? nullptr : &on.out.assignments.back().message));
    outcome.set_count(outcome.count() + 1);
  }
  return outcome;
}

}  // namespace hive::core
