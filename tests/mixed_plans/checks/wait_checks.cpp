#include "tests/mixed_plans/checks/wait_checks.hpp"

#include <algorithm>
#include <string>
#include <vector>

#include "core/records/file_rows.hpp"
#include "core/records/record_reader.hpp"

namespace hive::test::mixed {
namespace {

constexpr std::int64_t quiet_ms = 15 * minute_ms;

struct explained_task {
  std::uint64_t id = 0;
  v1::TaskStatus status;
  std::string text;

  [[nodiscard]] bool says(const std::string& words) const { return text.find(words) != std::string::npos; }
};

std::vector<explained_task> explain_unfinished(const world& on, const simulated_workers& workers) {
  std::vector<explained_task> all;
  for (const auto& [id, status] : on.node.tasks()) {
    if (core::views::is_final_state(status.state())) continue;
    const v1::ExplainTaskResponse answer =
        core::explain_task(on.node.tables(), task_id{id}, on.node.now(), [&](worker_id worker) {
          return workers.liveness(worker);
        }).value();
    std::string text = answer.summary();
    for (const std::string& detail : answer.details()) text += " " + detail;
    all.push_back({id, status, std::move(text)});
  }
  return all;
}

/// Nothing has happened for a long time, so nothing can be imminent.
void check_not_imminent(const explained_task& task) {
  for (const char* words : {"About to be assigned", "is about to", "is starting its sub-plan", "Starts when the"}) {
    if (task.says(words)) throw check_failure{id_text(task.id) + " hangs, and explain says: " + task.text};
  }
}

/// Follows the advice for a task that waits for space, without making room.
bool end_without_space(world& on, simulated_operator& person, const explained_task& task) {
  if (!task.says("it waits for disk space")) return false;
  on.log.count("wait for space");
  if (task.says("hivectl task cancel " + id_text(task.id))) return person.cancel_task(task.id);
  return std::ranges::any_of(on.node.tasks(), [&](const simulated_node::task_row& plan) {
    return task.says("hivectl plan cancel --all " + id_text(plan.id)) &&
           person.control_plan(plan.id, v1::ControlPlan::ACTION_CANCEL_ALL);
  });
}

/// Lifting the limit would end such a wait, and so hide it.
void check_keeper_goes_first(const explained_task& task) {
  const bool waits = task.says(R"(Waiting for limit "db")") || task.status.reason() == v1::REASON_PLAN_PARALLEL ||
                     task.status.reason() == v1::REASON_THROTTLED;
  if (task.status.has_kept_units() && waits)
    throw check_failure{id_text(task.id) + " keeps units, and yet waits for room: " + task.text};
}

bool answer_approvals(const world& on, simulated_operator& person, std::uint64_t task) {
  const v1::JournalPage journal = on.node.journal(task);
  bool has_answered = false;
  for (const v1::JournalEntry& entry : journal.entries()) {
    if (entry.key().kind() != v1::JournalKey::KIND_APPROVAL || entry.number() != 0) continue;
    has_answered = person.answer_function(task, entry.id()) || has_answered;
  }
  return has_answered;
}

/// What only a person can give.
bool provide_answer(const world& on, simulated_operator& person, const explained_task& task) {
  const std::uint64_t plan = task.status.plan_id();
  if (task.says("hivectl plan approve " + id_text(plan) + " " + id_text(task.id))) return person.answer_step(task.id);
  if (task.says("hivectl task approve " + id_text(task.id))) return answer_approvals(on, person, task.id);
  if (task.says("hivectl task signal " + id_text(task.id) + " go")) return person.signal(task.id);
  if (task.says("hivectl task signal " + id_text(plan) + " go")) return person.signal(plan);
  if (task.says("To continue it, run hivectl task retry " + id_text(task.id))) return person.retry_task(task.id);
  if (task.says("The plan is paused")) return person.control_plan(task.id, v1::ControlPlan::ACTION_RESUME);
  if (task.says("hivectl hold release")) return person.set_label_held(false);
  return task.says("hivectl queue resume") && person.set_queue_paused(false);
}

bool provide_worker(simulated_workers& workers, simulated_operator& person, const explained_task& task) {
  const bool lacks_worker = task.says("No registered worker") || task.says("No matching worker") ||
                            task.says("No worker") || task.says("It must run on");
  return lacks_worker && (workers.upgrade() || person.cancel_task(task.id));
}

/// A generated function can call work that needs the limit, or the cache key, that it or its plan holds.
bool break_deadlock(const world& on, simulated_operator& person, const explained_task& task) {
  if (task.says(R"(Waiting for limit "db")")) return person.lift_limits();
  if (task.status.reason() != v1::REASON_SAME_KEY_RUNNING) return false;
  const std::uint64_t runner = core::read_cache_runner(on.node.tables(), task.status.cache().key());
  const auto status = core::views::read_status(on.node.tables(), runner);
  return status && status->reason() == v1::REASON_SUSPENDED && task.says(id_text(runner)) &&
         person.cancel_task(task.id);
}

}  // namespace

void run_until_quiet(world& on, simulated_workers& workers) {
  simulated_node& node = on.node;
  for (const std::int64_t start = node.now(); std::min(node.now() - start, node.idle_ms()) < quiet_ms;) {
    const bool has_worked = workers.work();
    node.step(node.now() + (has_worked ? 1 : quiet_ms));
    if (node.idle_ms() >= quiet_ms) workers.work();  // the last tick may have opened a limit
  }
}

bool provide_what_explain_names(world& on, simulated_workers& workers, simulated_operator& person) {
  const std::vector<explained_task> waiting = explain_unfinished(on, workers);
  if (waiting.empty()) return false;
  const auto is_ended = [&](const explained_task& task) { return end_without_space(on, person, task); };
  if (on.node.is_space_short() && std::ranges::any_of(waiting, is_ended)) return true;
  std::ranges::for_each(waiting, check_not_imminent);
  std::ranges::for_each(waiting, check_keeper_goes_first);
  bool has_helped = false;
  for (const explained_task& task : waiting) has_helped = provide_answer(on, person, task) || has_helped;
  for (const explained_task& task : waiting) has_helped = has_helped || provide_worker(workers, person, task);
  for (const explained_task& task : waiting) has_helped = has_helped || break_deadlock(on, person, task);
  if (has_helped) {
    on.log.count("wait named by explain");
    return true;
  }
  for (const explained_task& task : waiting) on.node.note("explain " + id_text(task.id) + ": " + task.text);
  throw check_failure{"tasks hang, and explain names nothing that would help; of the last one it says: " +
                      waiting.back().text};
}

}  // namespace hive::test::mixed
