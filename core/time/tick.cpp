// Which of the due timers a tick fires, and in what order.
#include <algorithm>
#include <bit>
#include <utility>
#include <vector>

#include "core/records/retention_rows.hpp"
#include "core/state/retention.hpp"
#include "core/state/row_budget.hpp"
#include "core/time/timer_rules.hpp"

namespace hive::core {
namespace {

constexpr std::uint32_t timers_max = 10'000;
constexpr std::uint64_t tick_work_max = 1'000'000;  // of expressions; what is over waits for the next tick

std::vector<due_timer> collect_due(const context& on, std::size_t count_max) {
  std::vector<due_timer> due;
  on.tables.scan(table::timer, {}, [&](std::string_view row, std::string_view value) {
    if (read_u64(row, 0) > static_cast<std::uint64_t>(on.now)) return false;
    due.push_back({std::string{row}, std::string{value}});
    return due.size() < count_max;
  });
  return due;
}

bool is_tick_spent(const context& on) { return on.work_done >= tick_work_max || is_budget_spent(on); }

/// How many timers one purge counts as. The tasks of a whole second are due together, so a tick of 1,000 timers purges
/// only 100, and requests get in between. Purges that are late go at full speed, or they might never catch up.
std::size_t purge_weight(const context& on, std::int64_t due_unix_ms) {
  constexpr std::size_t paced_weight = 10;
  return on.now - due_unix_ms < retention_step_ms ? paced_weight : 1;
}

/// Fires the tasks of a row of timer_kind::retention as timers of their own, so that the budget can end between two.
std::size_t fire_retention(context& on, const due_timer& timer, std::size_t count_max) {
  std::size_t fired = 0;
  const auto value = on.tables.get(table::timer, timer.row);  // an earlier timer may have changed it
  if (!value) return 0;
  const std::vector<std::uint64_t> ids = retained_tasks(timer.row, *value);
  // A task that this tick has added waits for the next one: if its purge threw, the undo would hide it from its row.
  const std::vector<std::uint64_t> collected = retained_tasks(timer.row, timer.value);
  const std::int64_t due = due_of_timer(timer.row);
  on.tables.erase(table::timer, timer.row);
  for (const std::uint64_t id : ids) {
    const bool is_added = !std::binary_search(collected.begin(), collected.end(), id);
    if (is_added || fired == count_max || (fired > 0 && is_budget_spent(on))) {
      arm_retention(on, due, task_id{id});
    } else {
      on.state.timer_at_work = timer_key(due, timer_kind::retention, id).view();
      fire_timer(on, {on.state.timer_at_work, {}});
      fired = std::min(count_max, fired + purge_weight(on, due));
    }
  }
  return fired;
}

/// Returns how many timers the row counts as, at most `count_max`.
std::size_t fire_row(context& on, const due_timer& timer, std::size_t count_max) {
  if (kind_of_timer(timer.row) == timer_kind::retention) return fire_retention(on, timer, count_max);
  if (take_timer(on, timer)) fire_timer(on, timer);  // else it went with what an earlier timer purged
  return 1;
}

/// Fires timers by due time until the command's budget is spent; the others stay in the table. Returns how many it has
/// popped.
std::size_t fire_within_budget(context& on, const std::vector<due_timer>& due, std::size_t count_max) {
  std::size_t popped = 0;
  for (const due_timer& timer : due) {
    if (popped >= count_max || is_tick_spent(on)) {
      store_lane_cursors(on, {});  // the rest takes turns
      break;
    }
    popped += fire_row(on, timer, count_max - popped);
  }
  return popped;
}

/// A tick under load. The lanes of each class take turns. Deadlines go first with half of the budget,
/// then background work, and then deadlines again with what is left.
class lane_tick {
 public:
  lane_tick(context& on, std::size_t count_max) : on_(on), count_max_(count_max), cursors_(load_lane_cursors(on)) {}

  std::size_t run() {
    sort_due_timers(on_, cursors_);
    retention_ = collect_due(on_, count_max_);
    std::erase_if(retention_, [](const due_timer& one) { return kind_of_timer(one.row) != timer_kind::retention; });
    const std::uint64_t half_rows = (on_.state.undo.rows() + command_budget_rows) / 2;
    serve(timer_class::deadline, {(count_max_ + 1) / 2, half_rows});
    serve(timer_class::background, {count_max_, command_budget_rows});
    if (!is_tick_spent(on_)) serve(timer_class::deadline, {count_max_, command_budget_rows});
    store_lane_cursors(on_, cursors_);
    return popped_;
  }

 private:
  struct share {
    std::size_t timers;
    std::uint64_t rows;
  };
  // What a lane gets before the next one has its turn. Part of the rules.
  static constexpr share deadline_turn{25, 250};
  static constexpr share background_turn{250, 2'000};
  /// The retention timers at the front of table::timer take turns as the background lane of this owner.
  static constexpr std::uint64_t retention_owner = 0;

  [[nodiscard]] bool has_reached(const share& end) const {
    return popped_ >= end.timers || on_.state.undo.rows() >= end.rows || on_.work_done >= tick_work_max;
  }

  /// The timers of the lane whose turn it is: the first one from `owner` on, going round.
  std::vector<due_timer> next_turn(timer_class of, std::uint64_t owner) {
    const std::size_t count = (of == timer_class::deadline ? deadline_turn : background_turn).timers;
    std::vector<due_timer> timers;
    if (owner != retention_owner) timers = read_lane(on_, of, owner, count);
    if (timers.empty() && of == timer_class::background) timers = std::exchange(retention_, {});
    return timers.empty() ? read_lane(on_, of, 0, count) : timers;
  }

  /// Gives turns until the tick's totals reach `end`. Fires at least one timer, so that neither class can starve.
  void serve(timer_class of, const share& end) {
    const share& turn = of == timer_class::deadline ? deadline_turn : background_turn;
    std::uint64_t& cursor = of == timer_class::deadline ? cursors_.deadline_owner : cursors_.background_owner;
    for (bool is_first = true; popped_ < end.timers && (is_first || !has_reached(end)); is_first = false) {
      const std::vector<due_timer> timers = next_turn(of, cursor);
      if (timers.empty()) return;
      const std::uint64_t owner = timers.front().lane.empty() ? retention_owner : owner_of_lane(timers.front().lane);
      const share turn_end{popped_ + turn.timers, on_.state.undo.rows() + turn.rows};
      auto next = timers.begin();
      do {
        popped_ += fire_row(on_, *next++, end.timers - popped_);
      } while (next != timers.end() && !has_reached(end) && !has_reached(turn_end));
      if (owner == retention_owner) retention_.assign(next, timers.end());
      // A lane that only got the last scraps of this tick goes first in the next one.
      cursor = !is_first && has_reached(end) && !has_reached(turn_end) ? owner : owner + 1;
    }
  }

  context& on_;
  std::size_t count_max_;
  lane_cursors cursors_;
  std::vector<due_timer> retention_;
  std::size_t popped_ = 0;
};

/// How much of a tick's limit these rows need.
std::size_t weight_of_rows(const context& on, const std::vector<due_timer>& due) {
  std::size_t weight = 0;
  for (const due_timer& timer : due) {
    if (kind_of_timer(timer.row) == timer_kind::retention) {
      const auto tasks = static_cast<std::size_t>(std::popcount(retention_bits(timer.value)));
      weight += tasks * purge_weight(on, due_of_timer(timer.row));
    } else {
      ++weight;
    }
  }
  return weight;
}

std::size_t fire_due(context& on, std::size_t count_max) {
  // Timers are collected or sorted first: what they arm for now waits for the next tick, so that a tick stays bounded.
  if (!has_timer_backlog(on)) {
    const std::vector<due_timer> due = collect_due(on, count_max + 1);
    if (weight_of_rows(on, due) <= count_max) return fire_within_budget(on, due, count_max);
  }
  return lane_tick{on, count_max}.run();
}

}  // namespace

v1::Outcome apply_tick(context& on, const v1::Tick& command) {
  if (command.limit() == 0) return refuse(errc::invalid_argument, "must be at least 1", "limit");
  v1::Outcome outcome;
  outcome.set_count(static_cast<std::uint32_t>(fire_due(on, std::min(command.limit(), timers_max))));
  return outcome;
}

}  // namespace hive::core
