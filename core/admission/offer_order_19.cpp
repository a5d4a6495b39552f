// The order of offers at rules levels 5 and 19. It must not change: members of a cluster use it until all are upgraded.
#include <algorithm>
#include <list>
#include <map>
#include <queue>
#include <utility>

#include "core/admission/aging.hpp"
#include "core/admission/fair_lines.hpp"
#include "core/admission/lines.hpp"
#include "core/admission/offer_order.hpp"
#include "core/admission/queue_shares.hpp"

namespace hive::core {
namespace {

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
    if (signature != last_limited_) return;
    signature_table::entry& one = state_.signatures.change(signature);
    one.is_left_out = true;
    update_first(state_, one);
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
    std::optional<turn> next;
    if (is_fair) {
      next = find_first_turn(state_, signatures_.at(signature));
    } else if (const auto first = find_first_unkeyed(state_, signatures_.at(signature))) {
      next = make_turn(signatures_.at(first->signature), 0);
    }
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
  std::vector<ready_source> sources_;
  std::priority_queue<head, std::vector<head>, std::greater<>> heads_;
};

/// What a worker may take, in its order: of all queues together, or of one after the other once they have weights.
class offered_tasks final : public offer_order {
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

  std::optional<task_id> next() override {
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

  [[nodiscard]] std::uint32_t portion(std::uint32_t slots) const override {
    return last_->queue == nullptr ? slots : 1;
  }
  void go_on_with(task_id array) override { last_->array = array; }
  void leave_out(std::uint32_t signature) override {
    last_->ready->leave_out(signature);
    left_out_.push_back(signature);
  }
  void finish() override {
    for (const std::uint32_t id : left_out_) {
      signature_table::entry& one = on_.state.signatures.change(id);
      one.is_left_out = false;
      update_first(on_.state, one);
    }
  }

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
  std::vector<std::uint32_t> left_out_;
};

}  // namespace

std::unique_ptr<offer_order> order_offer_at_level_19(const context& on, const worker_entry& worker,
                                                     std::size_t wanted) {
  return std::make_unique<offered_tasks>(on, worker, wanted);
}

}  // namespace hive::core
