#include "apps/hivectl/commands/plan_answers.hpp"

#include <algorithm>

#include <nlohmann/json.hpp>

#include "apps/hivectl/arguments/id_arguments.hpp"
#include "apps/hivectl/arguments/payload_argument.hpp"
#include "apps/hivectl/output/questions.hpp"
#include "apps/hivectl/output/terminal_text.hpp"

namespace hive::hivectl {
namespace {

struct answer_options {
  std::string plan;
  std::string step;
  std::string data;
  std::string message;
  std::string answered_as;
  bool is_rejected = false;
};

std::string names_of(const std::vector<v1::Task>& tasks) {
  constexpr std::size_t shown_max = 10;
  std::string names;
  for (std::size_t i = 0; i < std::min(tasks.size(), shown_max); ++i) {
    names += (i == 0 ? "" : ", ") + one_line(tasks[i].step_name());
  }
  return names + (tasks.size() > shown_max ? ", ..." : "");
}

/// The id of the only step that waits for an answer.
result<std::string> only_question(client& connection, plan_id plan) {
  const auto waiting = find_questions(connection, plan);
  if (!waiting) return waiting.failure();
  if (waiting->size() == 1) return to_string(task_id{waiting->front().id()});
  if (waiting->empty()) return error{errc::failed_precondition, "no step of the plan is waiting for approval", {}};
  return error{errc::invalid_argument, "several steps are waiting for approval: " + names_of(*waiting) + "; name one",
               "step"};
}

int answer(session& context, const answer_options& options) {
  const auto plan = read_plan_id(options.plan);
  if (!plan) return fail(context, plan.failure());
  const auto data = read_payload(options.data);
  if (!data) return fail(context, {data.failure().code, data.failure().message, "--data"});
  if (!data->empty() && !nlohmann::json::accept(*data)) {
    return fail(context, {errc::invalid_argument, "is not valid JSON; write a string '\"like this\"'", "--data"});
  }
  const auto connection = context.connection();
  if (!connection) return context.failed_status;
  const auto step = options.step.empty() ? only_question(*connection, *plan) : options.step;
  if (!step) return fail(context, step.failure());
  v1::AnswerStepRequest request;
  request.set_plan_id(plan->value);
  request.set_step(*step);
  request.set_is_rejected(options.is_rejected);
  request.set_data(*data);
  request.set_message(options.message);
  request.set_answered_as(options.answered_as);
  const auto answered = connection->answer_step(request);
  if (!answered) return fail(context, answered.failure());
  const std::string id = to_string(task_id{answered->task_id()});
  return print_outcome(context, {{"plan_id", to_string(*plan)}, {"task_id", id}, {"state", name_of(answered->state())}},
                       id + "  " + (options.is_rejected ? "rejected" : "approved") +
                           (answered->state() == v1::TASK_STATE_BLOCKED ? ", effective when the step is reached" : ""));
}

}  // namespace

void add_approve(CLI::App& plans, session& context) {
  auto* command = plans.add_subcommand("approve", "Approve or reject a step that is waiting for approval.");
  auto options = std::make_shared<answer_options>();
  command->add_option("id", options->plan, "Plan")->required();
  command->add_option("step", options->step,
                      "Step name or id, or NAME[INDEX] for an item; optional if only one is waiting");
  command->add_flag("--reject", options->is_rejected, "Reject the step, which makes it fail");
  command->add_option("--data", options->data, "JSON to pass to later steps: text, @FILE, or - for standard input");
  command->add_option("--message", options->message, "Reason, stored with the step");
  command->add_option("--as", options->answered_as, "Person on whose behalf you answer; recorded with your own name");
  on_chosen(*command, context, answer, options);
}

}  // namespace hive::hivectl
