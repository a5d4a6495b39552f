#include "core/records/wait_cycle.hpp"

#include <algorithm>
#include <set>
#include <utility>

#include "core/records/ask_rows.hpp"
#include "core/records/record_reader.hpp"

namespace hive::core {
namespace {

/// Part of the rules.
constexpr int walked_entries_max = 1'000;

/// Follows the waits of suspended tasks, depth first.
class wait_walk {
 public:
  wait_walk(const table_reader& tables, cycle_kind kind) : tables_(tables), kind_(kind) {}

  std::vector<task_wait> find_cycle(task_id first) {
    std::vector<task_wait> path;
    std::vector<task_wait> cycle;
    visit(first);
    while (!pending_.empty() && !is_in_vain()) {
      while (!path.empty() && path.back().awaited != pending_.back().waiter) path.pop_back();
      path.push_back(std::move(pending_.back()));
      pending_.pop_back();
      const task_id next = path.back().awaited;
      if (cycle.empty()) cycle.assign(std::ranges::find(path, next, &task_wait::waiter), path.end());
      if (!visit(next)) path.pop_back();
    }
    return is_in_vain() ? std::vector<task_wait>{} : cycle;
  }

 private:
  [[nodiscard]] bool is_in_vain() const { return kind_ == cycle_kind::deadlock && may_move_; }

  /// False if the task has been visited before.
  bool visit(task_id id) {
    if (!visited_.insert(id.value).second) return false;
    const v1::TaskStatus status = views::read_status(tables_, id.value).value_or(v1::TaskStatus{});
    const journal_id journal = journal_of(id.value, status);
    scan_index(tables_, journal, journal_part::open, {}, [&](std::string_view at, std::string_view mark) {
      if (++entries_ > walked_entries_max) {
        may_move_ = true;
        return false;
      }
      if (open_mark::of(mark).attempt == status.attempt())
        add_wait(id, require_entry(tables_, journal, unpack_key(at)));
      return !is_in_vain();
    });
    return true;
  }

  void add_wait(task_id waiter, v1::JournalEntry entry) {
    task_id awaited{entry.child_task_id()};
    if (entry.key().kind() == v1::JournalKey::KIND_ASK) {
      const auto request = read_sender(tables_, request_row_of(entry));
      if (request && is_reply_expected(tables_, *request)) awaited = task_id{request->journal.task};
    }
    const auto status = awaited.is_set() ? views::read_status(tables_, awaited.value) : std::nullopt;
    const bool is_waiting = status && status->reason() == v1::REASON_SUSPENDED;
    may_move_ = may_move_ || !is_waiting || entry.due_unix_ms() != 0 || entry.is_withdrawing();
    if (is_waiting) pending_.push_back({waiter, awaited, std::move(entry)});
  }

  const table_reader& tables_;
  cycle_kind kind_;
  std::vector<task_wait> pending_;
  std::set<std::uint64_t> visited_;
  int entries_ = 0;
  bool may_move_ = false;
};

}  // namespace

std::vector<task_wait> find_wait_cycle(const table_reader& tables, task_id id, cycle_kind kind) {
  return wait_walk{tables, kind}.find_cycle(id);
}

}  // namespace hive::core
