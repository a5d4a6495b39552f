#include "apps/hivectl/results/failure_report.hpp"

#include <functional>
#include <iostream>
#include <optional>
#include <string>
#include <utility>

#include "apps/hivectl/output/output.hpp"
#include "apps/hivectl/output/terminal_text.hpp"
#include "apps/hivectl/output/text_width.hpp"
#include "core/plan_validation/sub_plan_rules.hpp"

namespace hive::hivectl {
namespace {

constexpr std::uint32_t parts_page = 1'000;
constexpr std::uint32_t named_failed_items_max = 20;

result<v1::Task> read_bare_task(client& connection, std::uint64_t id) {
  return connection.get_task(task_id{id}, {/*with_payload=*/false, /*with_result=*/false});
}

/// Visits the items of an array, or the steps of the plan that the task stands for or has run.
result<void> visit_task_parts(client& connection, const v1::Task& task, bool only_failed,
                              const std::function<result<void>(const v1::Task&)>& visit) {
  v1::ListTasksRequest request;
  if (task.has_items()) {
    request.set_array_id(task.id());
  } else {
    request.set_plan_id(task.status().is_plan_parent() ? task.id() : task.status().sub_plan().plan_id());
    if (request.plan_id() == 0) return {};
  }
  if (only_failed) request.add_states(v1::TASK_STATE_FAILED);
  request.set_limit(parts_page);
  do {
    const auto page = connection.list_tasks(request);
    if (!page) return page.failure();
    for (const v1::Task& part : page->tasks()) {
      if (auto visited = visit(part); !visited) return visited;
    }
    request.set_page_token(page->next_page_token());
  } while (!request.page_token().empty());
  return {};
}

/// A step or item, with the steps whose sub-plans contain it.
struct nested_task {
  v1::Task task;
  std::string above;  // such as "sample[S1]/"

  [[nodiscard]] std::string name() const {
    if (!task.step_name().empty()) return above + task.step_name();
    return "item[" + (task.item_name().empty() ? std::to_string(task.item_index()) : task.item_name()) + "]";
  }
  [[nodiscard]] nested_task part(const v1::Task& inner) const {
    return {inner, task.has_items() || task.status().is_plan_parent() ? above : name() + "/"};
  }
  /// An index alone does not tell which sample an item is, so its value is shown too.
  [[nodiscard]] std::string failure() const {
    constexpr std::size_t item_width_max = 100;
    std::string text = name();
    if (task.item_name().empty() && !task.item().empty())
      text.append(" ").append(cut_to_width(task.item(), item_width_max));
    const v1::TaskStatus& status = task.status();
    return one_line(text +
                    " failed: " + (status.reason_text().empty() ? name_of(status.reason()) : status.reason_text()));
  }
};

/// Follows the earliest failure that was not allowed, as far down as it can be read.
nested_task find_first_failure(client& connection, nested_task at) {
  for (;;) {
    std::optional<v1::Task> first;
    const auto visited = visit_task_parts(connection, at.task, /*only_failed=*/true, [&](const v1::Task& part) {
      const bool is_earlier = !first || part.status().finished_unix_ms() < first->status().finished_unix_ms();
      if (is_earlier && !part.status().allows_failure()) first = part;
      return result<void>{};
    });
    if (!visited || !first) return at;
    at = at.part(*first);
  }
}

/// Warns of the failed items within a task. `count` is the number of those found so far.
result<void> warn_of_failed_items(client& connection, nested_task at, std::uint32_t& count) {
  const bool has_steps = at.task.status().is_plan_parent() || at.task.spec().type() == core::sub_plan_type;
  if (!has_steps && at.task.items().failed() == 0) return {};
  // A rerun copies the items of an array, but not the steps of a sub-plan.
  while (!at.task.has_items() && at.task.status().reused_task_id() != 0) {
    auto earlier = read_bare_task(connection, at.task.status().reused_task_id());
    if (!earlier) return earlier.failure().code == errc::not_found ? result<void>{} : earlier.failure();
    at.task = *std::move(earlier);
  }
  return visit_task_parts(connection, at.task, /*only_failed=*/!has_steps, [&](const v1::Task& part) {
    if (!at.task.has_items() || part.status().state() != v1::TASK_STATE_FAILED)
      return warn_of_failed_items(connection, at.part(part), count);
    if (++count <= named_failed_items_max)
      std::cerr << "warning: a result is missing, because " << at.part(part).failure() << "\n";
    return result<void>{};
  });
}

/// One request that usually saves one for each sub-plan.
bool may_have_failed_items(client& connection, const v1::Plan& plan) {
  if (plan.spec().rerun_of_plan_id() != 0) return true;
  v1::ListTasksRequest request;
  request.add_states(v1::TASK_STATE_FAILED);
  request.set_created_after_unix_ms(plan.status().created_unix_ms() - 1);
  request.set_newest_first(true);
  request.set_limit(1);
  const auto page = connection.list_tasks(request);
  return !page || !page->tasks().empty() || !page->next_page_token().empty();
}

}  // namespace

void report_first_failure(client& connection, task_id id) {
  const auto top = read_bare_task(connection, id.value);
  if (!top || top->status().state() != v1::TASK_STATE_FAILED) return;
  const bool is_plan = top->status().is_plan_parent();
  const nested_task cause = find_first_failure(connection, {*top, {}});
  if (cause.task.id() == id.value) {  // its own reason says why, as after a deadline
    if (is_plan) std::cerr << "next:  hivectl plan status --steps " << to_string(id) << "\n";
    return;
  }
  std::cerr << "cause: " << cause.failure() << "\n"
            << "next:  hivectl task " << (cause.task.status().log_bytes() == 0 ? "explain " : "logs ")
            << to_string(task_id{cause.task.id()}) << "\n"
            << "then:  hivectl " << (is_plan ? "plan rerun --failed " : "task retry ") << to_string(id)
            << (is_plan ? "  (after an edit, add --file or -p)" : "") << "\n";
}

void report_failed_items(client& connection, const v1::Plan& plan) {
  if (!may_have_failed_items(connection, plan)) return;
  std::uint32_t count = 0;
  const auto top = read_bare_task(connection, plan.id());
  const result<void> listed = top ? warn_of_failed_items(connection, {*top, {}}, count) : top.failure();
  if (count > named_failed_items_max)
    std::cerr << "warning: " << count
              << " items failed in all; list them with hivectl task list --state failed --newest\n";
  if (!listed) std::cerr << "warning: cannot tell which items failed: " << one_line(listed.failure().message) << "\n";
}

}  // namespace hive::hivectl
