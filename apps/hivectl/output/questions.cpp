#include "apps/hivectl/output/questions.hpp"

#include <algorithm>
#include <iostream>

#include "apps/hivectl/output/terminal_text.hpp"

namespace hive::hivectl {
namespace {

using clock = std::chrono::steady_clock;

constexpr const char* wait_type = "plan.wait";
constexpr std::size_t questions_shown_max = 10;
// Of the time in which a plan is followed, one part in so many goes into looking for questions.
constexpr int look_share = 10;

/// Spares the look at each step, where no step of any plan waits so.
bool may_ask(client& connection, const v1::Plan& plan) {
  const auto blocked_of = [](const auto& by_state) {
    return by_state.size() > v1::TASK_STATE_BLOCKED ? by_state.Get(v1::TASK_STATE_BLOCKED) : 0;
  };
  if (!plan.status().has_rules() || plan.status().finished_unix_ms() != 0) return false;
  const auto status = connection.status();
  return !status || std::any_of(status->tasks().begin(), status->tasks().end(), [&](const v1::TypeCounts& counts) {
    return counts.type() == wait_type && blocked_of(counts.by_state()) > 0;
  });
}

/// Adds the questions among the steps of a plan, or the items of an array, that `request` names.
result<void> add_questions(client& connection, v1::ListTasksRequest request, std::vector<v1::Task>& waiting) {
  request.add_states(v1::TASK_STATE_BLOCKED);
  request.add_states(v1::TASK_STATE_RUNNING);  // arrays
  request.set_type(wait_type);
  request.set_limit(1000);
  do {
    const auto page = connection.list_tasks(request);
    if (!page) return page.failure();
    for (const v1::Task& task : page->tasks()) {
      if (task.status().reason() == v1::REASON_WAITS_FOR_APPROVAL) waiting.push_back(task);
      if (task.status().reason() != v1::REASON_ITEMS) continue;
      v1::ListTasksRequest items;
      items.set_array_id(task.id());
      if (auto added = add_questions(connection, items, waiting); !added) return added;
    }
    request.set_page_token(page->next_page_token());
  } while (!request.page_token().empty());
  return {};
}

}  // namespace

result<std::vector<v1::Task>> find_questions(client& connection, plan_id plan) {
  std::vector<v1::Task> waiting;
  v1::ListTasksRequest request;
  request.set_plan_id(plan.value);
  if (auto added = add_questions(connection, request, waiting); !added) return added.failure();
  return waiting;
}

result<std::vector<v1::Task>> look_for_questions(client& connection, const v1::Plan& plan) {
  if (!may_ask(connection, plan)) return std::vector<v1::Task>{};
  return find_questions(connection, plan_id{plan.id()});
}

std::string describe_question(plan_id plan, task_id step, const std::string& name, const std::string& prompt) {
  return one_line(name) + " is waiting for approval: hivectl plan approve " + to_string(plan) + " " + to_string(step) +
         (prompt.empty() ? std::string{} : "  (" + one_line(prompt) + ")");
}

std::vector<std::string> describe_questions(plan_id plan, const std::vector<v1::Task>& questions) {
  std::vector<std::string> lines;
  for (std::size_t i = 0; i < std::min(questions.size(), questions_shown_max); ++i) {
    const v1::Task& step = questions[i];
    lines.push_back(describe_question(plan, task_id{step.id()}, step.step_name(), step.spec().title()));
  }
  if (questions.size() > questions_shown_max) {
    lines.push_back("and " + std::to_string(questions.size() - questions_shown_max) +
                    " more: hivectl plan status --steps " + to_string(plan));
  }
  return lines;
}

void question_notices::tell(client& connection, const v1::Plan& plan) {
  const clock::time_point begun = clock::now();
  if (begun < next_look_) return;
  const auto questions = look_for_questions(connection, plan);
  next_look_ = clock::now() + look_share * (clock::now() - begun);
  if (!questions) return;
  std::vector<v1::Task> news;
  for (const v1::Task& step : *questions) {
    if (told_.insert(step.id()).second) news.push_back(step);
  }
  for (const std::string& line : describe_questions(plan_id{plan.id()}, news)) std::cerr << line << std::endl;
}

}  // namespace hive::hivectl
