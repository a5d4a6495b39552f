#include "apps/hivectl/commands/plan_explanation.hpp"

#include <algorithm>

#include "apps/hivectl/arguments/id_arguments.hpp"
#include "apps/hivectl/output/terminal_text.hpp"
#include "apps/hivectl/tasks/task_actions.hpp"

namespace hive::hivectl {
namespace {

constexpr std::uint32_t explained_steps_page = 1000;
constexpr std::size_t steps_explained_max = 20;

struct explain_options {
  std::string plan;
  std::string step;
};

/// Whether the step itself is what the plan waits for, and not one before it.
bool is_in_front(const v1::StepView& step) {
  const bool is_over = step.state() >= v1::TASK_STATE_COMPLETED;
  return !is_over && step.unmet_needs() == 0;
}

struct chosen_steps {
  std::vector<std::string> steps;
  bool has_more = false;
  std::string failed_at = {};  // the first failed step of a failed plan; empty if some failures were tolerated
};

/// The one that is named, or those that the plan waits for.
result<chosen_steps> choose_steps(client& connection, plan_id plan, const std::string& name) {
  if (!name.empty()) return chosen_steps{{name}};
  chosen_steps chosen;
  std::uint32_t offset = 0;
  do {
    const auto page = connection.get_execution_plan_status(plan, true, offset, explained_steps_page);
    if (!page) return page.failure();
    const v1::PlanStatus& status = page->plan().status();
    const bool is_blamed = status.state() == v1::PLAN_STATE_FAILED && status.steps_tolerated() == 0;
    for (const v1::StepView& step : page->steps()) {
      if (is_blamed && chosen.failed_at.empty() && step.state() == v1::TASK_STATE_FAILED)
        chosen.failed_at = step.name();
      if (!is_in_front(step)) continue;
      chosen.has_more = chosen.steps.size() == steps_explained_max;
      if (chosen.has_more) return chosen;
      chosen.steps.push_back(step.name());
    }
    offset = page->next_steps_offset();
  } while (offset != 0);
  return chosen;
}

int explain(session& context, const explain_options& options) {
  const auto plan = read_plan_id(options.plan);
  if (!plan) return fail(context, plan.failure());
  const auto connection = context.connection();
  if (!connection) return context.failed_status;
  const auto chosen = choose_steps(*connection, *plan, options.step);
  if (!chosen) return fail(context, chosen.failure());
  if (chosen->steps.empty() && context.out.is_table()) {
    const std::string ending = chosen->failed_at.empty() ? " has no unfinished steps"
                                                         : " failed at step `" + one_line(chosen->failed_at) + "`";
    context.out.print_line(to_string(*plan) + ending + ": see hivectl plan status --steps " + to_string(*plan));
  }
  for (const std::string& step : chosen->steps) {
    const auto why = connection->explain_step(*plan, step);
    if (!why) return fail(context, why.failure());
    if (!context.out.is_table()) {
      context.out.print(*why);
      continue;
    }
    context.out.print_line("step " + one_line(step));
    print_explanation(context, task_id{why->task_id()}, *why);
  }
  if (chosen->has_more && context.out.is_table()) {
    context.out.print_line("more steps are not shown: name one, or see hivectl plan status --steps " +
                           to_string(*plan));
  }
  return 0;
}

}  // namespace

void add_explain(CLI::App& plans, session& context) {
  auto* command = plans.add_subcommand(
      "explain", "Explain what a plan is waiting for, with the current values of its steps' expressions.");
  auto options = std::make_shared<explain_options>();
  command->add_option("id", options->plan, "Plan")->required();
  command->add_option("step", options->step,
                      "Step name or id, or NAME[INDEX] for an item (default: the steps that the plan is waiting for)");
  on_chosen(*command, context, explain, options);
}

}  // namespace hive::hivectl
