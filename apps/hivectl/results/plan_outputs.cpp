#include "apps/hivectl/results/plan_outputs.hpp"

#include <algorithm>
#include <iostream>
#include <memory>
#include <utility>

#include "apps/hivectl/arguments/id_arguments.hpp"
#include "apps/hivectl/output/progress.hpp"
#include "apps/hivectl/output/terminal_text.hpp"
#include "apps/hivectl/results/failure_report.hpp"

namespace hive::hivectl {
namespace {

struct plan_outputs_options {
  std::string plan;
  std::string output_dir;
};

/// Whether --target or --only has left out steps of a finished plan.
result<bool> is_partial_plan(client& connection, const v1::Plan& plan) {
  if (plan.status().steps_skipped() == 0) return false;
  v1::GetPlanStatusRequest request;
  request.set_plan_id(plan.id());
  request.set_with_steps(true);
  for (;;) {
    const auto page = connection.get_execution_plan_status(request);
    if (!page) return page.failure();
    if (std::ranges::any_of(page->steps(), [](const auto& step) { return step.reason() == v1::REASON_NOT_TARGETED; }))
      return true;
    if (page->next_steps_offset() == 0) return false;
    request.set_steps_offset(page->next_steps_offset());
  }
}

/// A partial plan cannot tell whether the earlier results of its missing outputs are current.
result<void> check_partial_plan(client& connection, const v1::Plan& plan, const v1::TaskResult& outputs,
                                const output_folder& folder) {
  const auto is_partial = is_partial_plan(connection, plan);
  if (!is_partial) return is_partial.failure();
  return *is_partial ? folder.check_partial(outputs) : result<void>{};
}

bool has_completed(const v1::Plan& plan) { return plan.status().state() == v1::PLAN_STATE_COMPLETED; }

/// A failed plan keeps the outputs of those sub-plans of an array that have completed.
bool has_stored_outputs(client& connection, const v1::Plan& plan) {
  if (plan.status().state() != v1::PLAN_STATE_FAILED) return has_completed(plan);
  const auto task = connection.get_task(task_id{plan.id()}, {/*with_payload=*/false, /*with_result=*/true});
  return task && std::ranges::any_of(task->result().files(), [](const auto& one) { return !one.name().empty(); });
}

/// The result of a plan that has stored outputs. Says which outputs and items it lacks.
result<v1::TaskResult> read_plan_outputs(client& connection, const v1::Plan& plan) {
  if (plan.spec().outputs().empty() && plan.spec().rerun_of_plan_id() != 0) {
    const auto is_partial = is_partial_plan(connection, plan);
    if (!is_partial) return is_partial.failure();
    if (*is_partial) {
      const std::string id = to_string(plan_id{plan.id()});
      return error{
          errc::failed_precondition,
          "this rerun left steps out, and has no outputs; after --only, run the rest with hivectl plan rerun " + id +
              " --failed, or see its steps' files with hivectl file list " + id,
          {}};
    }
  }
  const auto task = connection.get_task(task_id{plan.id()}, {/*with_payload=*/false, /*with_result=*/true});
  if (!task) return task.failure();
  if (task->status().state() != (has_completed(plan) ? v1::TASK_STATE_COMPLETED : v1::TASK_STATE_FAILED))
    return error{errc::failed_precondition, "the plan is running again; wait until it has completed", {}};
  for (const v1::Label& output : plan.spec().outputs()) {
    if (std::ranges::none_of(task->result().files(), [&](const auto& one) { return one.name() == output.key(); }))
      std::cerr << "note: the output '" << one_line(output.key())
                << (has_completed(plan) ? "' is null, and is left out\n" : "' was not produced\n");
  }
  report_failed_items(connection, plan);
  if (!has_completed(plan)) std::cerr << "warning: the outputs are incomplete, because the plan failed\n";
  return task->result();
}

std::string describe_update(const std::string& output_dir, const update_counts& counts) {
  return one_line(output_dir) + ": " + std::to_string(counts.written) + " written, " +
         std::to_string(counts.unchanged) + " unchanged, " + std::to_string(counts.removed) + " removed";
}

void list_plan_outputs(const session& context, const v1::TaskResult& outputs) {
  auto list = nlohmann::ordered_json::array();
  table rows{{"NAME", "SIZE", "FILE"}, {}};
  for (const v1::NamedFile& one : outputs.files()) {
    if (one.name().empty()) continue;
    list.push_back({{"name", one.name()}, {"$file", one.file().tree()}, {"bytes", one.file().bytes()}});
    rows.rows.push_back({one.name(), byte_count(one.file().bytes()), one.file().tree()});
  }
  context.out.is_table() ? context.out.print(rows) : context.out.print_value(list);
}

result<update_counts> write_plan_outputs(client& connection, const v1::Plan& plan, const v1::TaskResult& outputs,
                                         const std::string& output_dir) {
  if (const auto checked = check_output_names(plan.spec().outputs()); !checked) return checked.failure();
  const auto folder = output_folder::open(output_dir);
  if (!folder) return folder.failure();
  if (const auto checked = check_partial_plan(connection, plan, outputs, *folder); !checked) return checked.failure();
  if (const auto announced = folder->announce(plan); !announced) return announced.failure();
  return folder->write(connection, plan, outputs);
}

int show_plan_outputs(const session& context, client& connection, const plan_outputs_options& options) {
  const auto id = read_plan_id(options.plan);
  if (!id) return fail(context, id.failure());
  const auto status = connection.get_execution_plan_status(*id, false);
  if (!status) return fail(context, status.failure());
  const v1::Plan& plan = status->plan();
  if (!has_stored_outputs(connection, plan)) {
    std::cerr << "error: only a completed plan has outputs, and this one's state is " << name_of(plan.status().state())
              << "\nnext:  hivectl file list " << to_string(*id) << " shows the files of its steps\n";
    return exit_not_completed;
  }
  const auto outputs = read_plan_outputs(connection, plan);
  if (!outputs) return fail(context, outputs.failure());
  print_cache_warnings(plan.status().cache_warnings());
  const int exit_code = has_completed(plan) ? 0 : exit_not_completed;
  if (options.output_dir.empty()) {
    list_plan_outputs(context, *outputs);
    return exit_code;
  }
  const auto counts = write_plan_outputs(connection, plan, *outputs, options.output_dir);
  if (!counts) return fail(counts.failure(), {});
  print_outcome(context, {{"written", counts->written}, {"unchanged", counts->unchanged}, {"removed", counts->removed}},
                describe_update(options.output_dir, *counts));
  return exit_code;
}

}  // namespace

void add_plan_outputs(CLI::App& plans, session& context) {
  auto* command = plans.add_subcommand("outputs", "List the outputs of a completed plan, or write them to a folder.");
  const auto options = std::make_shared<plan_outputs_options>();
  command->add_option("id", options->plan, "Plan")->required();
  command->add_option("--output-dir", options->output_dir,
                      "Write the outputs to this folder under their names, updating only what has changed");
  command->footer("The exit status is 3 if the plan has not completed.");
  on_chosen(*command, context, show_plan_outputs, options);
}

CLI::Option* add_output_dir_option(CLI::App& command, std::string& output_dir, bool& is_waiting) {
  return command
      .add_option("--output-dir", output_dir,
                  "Write the plan's outputs to this folder, updating only what has changed; implies --wait")
      ->each([&is_waiting](const std::string&) { is_waiting = true; });
}

result<plan_waiter> plan_waiter::prepare(const std::string& output_dir, const v1::PlanDocument* document) {
  plan_waiter waiter;
  if (output_dir.empty()) return waiter;
  result<void> checked = document != nullptr ? check_output_names(document->outputs()) : result<void>{};
  if (!checked) return checked.failure();
  auto folder = output_folder::open(output_dir);
  if (!folder) return folder.failure();
  if (document != nullptr) checked = folder->check(document->name(), document->outputs());
  if (!checked) return checked.failure();
  waiter.output_dir_ = output_dir;
  waiter.folder_ = std::move(*folder);
  return waiter;
}

int plan_waiter::wait(const session& context, client& connection, plan_id id, bool is_shown) const {
  if (folder_) {
    const auto started = connection.get_execution_plan_status(id, false);
    const result<void> announced = started ? folder_->announce(started->plan()) : started.failure();
    if (!announced) return fail(announced.failure(), "the plan was started: hivectl plan status " + to_string(id));
  }
  const auto plan = watch_plan(connection, id, 0, is_shown);
  if (!plan) return fail(context, plan.failure());
  if (context.out.is_table() || !folder_) {
    print_plan(context.out, connection, *plan);
    return conclude(connection, *plan);
  }
  // JSON comes last, so that it has the advice about the folder.
  const int status = conclude(connection, *plan);
  print_plan(context.out, connection, *plan);
  return status;
}

int plan_waiter::conclude(client& connection, const v1::Plan& plan) const {
  if (has_completed(plan) && !folder_) report_failed_items(connection, plan);
  if (has_completed(plan)) return folder_ ? write_outputs(connection, plan) : 0;
  report_first_failure(connection, plan_id{plan.id()});
  if (folder_ && has_stored_outputs(connection, plan)) {
    write_outputs(connection, plan);
  } else if (folder_) {
    std::cerr << "warning: " << one_line(output_dir_) << " is out of date: the plan did not complete\n";
  }
  return exit_not_completed;
}

int plan_waiter::write_outputs(client& connection, const v1::Plan& plan) const {
  const plan_id id{plan.id()};
  const auto outputs = read_plan_outputs(connection, plan);
  if (const auto checked = outputs ? check_partial_plan(connection, plan, *outputs, *folder_) : result<void>{};
      !checked)
    return fail(checked.failure(), "hivectl plan outputs " + to_string(id) + " --output-dir OTHER_FOLDER");
  const auto counts = outputs ? folder_->write(connection, plan, *outputs) : result<update_counts>{outputs.failure()};
  if (!counts)
    return fail(counts.failure(), "hivectl plan outputs " + to_string(id) + " --output-dir " + one_line(output_dir_));
  std::cerr << describe_update(output_dir_, *counts) << "\n";
  return 0;
}

}  // namespace hive::hivectl
