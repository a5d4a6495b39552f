#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <iostream>

#include "apps/hivectl/arguments/id_arguments.hpp"
#include "apps/hivectl/arguments/limit_arguments.hpp"
#include "apps/hivectl/arguments/list_options.hpp"
#include "apps/hivectl/arguments/own_trace.hpp"
#include "apps/hivectl/arguments/plan_source.hpp"
#include "apps/hivectl/arguments/retention_options.hpp"
#include "apps/hivectl/commands/plan_answers.hpp"
#include "apps/hivectl/commands/plan_explanation.hpp"
#include "apps/hivectl/files/file_arguments.hpp"
#include "apps/hivectl/output/advice.hpp"
#include "apps/hivectl/output/progress.hpp"
#include "apps/hivectl/output/questions.hpp"
#include "apps/hivectl/output/terminal_text.hpp"
#include "apps/hivectl/parameters/external_values.hpp"
#include "apps/hivectl/parameters/parameter_options.hpp"
#include "apps/hivectl/rerun/forecast_output.hpp"
#include "apps/hivectl/rerun/rerun_command.hpp"
#include "apps/hivectl/results/failure_report.hpp"
#include "apps/hivectl/results/plan_outputs.hpp"
#include "base/duration.hpp"
#include "base/normal_word.hpp"
#include "base/text.hpp"
#include "core/plan_validation/plan_validator.hpp"
#include "core/validation/limits.hpp"
#include "plan_files/plan_files.hpp"

namespace hive::hivectl {
namespace {

constexpr std::uint32_t steps_page = 1000;

struct submit_options {
  std::string file;
  source_options source;
  std::string parent;
  std::string title;
  std::string key;
  std::string output_dir;
  unique_options unique;
  retention_options retention;
  std::vector<std::string> limits;
  parameter_options parameters;
  std::vector<std::string> no_cache;
  std::vector<std::string> targets;
  bool is_dry_run = false;
  bool is_waiting = false;
  bool is_watching = false;
};

/// Where there is no such plan but a task of that id, what was meant.
error explain_plan(client& connection, plan_id id, const error& failure) {
  if (failure.code != errc::not_found) return failure;
  const auto task = connection.get_task(id);
  if (!task) return failure;
  const task_id plan{task->spec().plan_id()};
  return {failure.code,
          to_string(id) + (plan.is_set() ? " is a step of the plan " + to_string(plan) + ": see hivectl plan status " +
                                               to_string(plan)
                                         : " is a task without a plan: see hivectl task get " + to_string(id)),
          failure.field};
}

/// Parses the plan's id, connects and prints what `body(connection, id)` answers: the exit status, or the failure.
template <class Body>
int with_plan(session& context, const std::string& text, Body body) {
  const auto id = read_plan_id(text);
  if (!id) return fail(context, id.failure());
  const auto connection = context.connection();
  if (!connection) return context.failed_status;
  const result<int> status = body(*connection, *id);
  return status ? *status : fail(context, explain_plan(*connection, *id, status.failure()));
}

/// What a node with the default limits would say, as far as that can be told without one. Needs and expressions were
/// looked at when the file was read.
int check_document(session& context, const packed_plan& plan, const local_files& files) {
  const core::core_limits limits;
  const std::string& name = plan.head().name();
  const std::size_t steps = plan.size();
  std::size_t needs = 0;
  if (const auto checked = core::check_head(plan.head(), limits); !checked) return fail(context, checked.failure());
  v1::PlanStepSpec step;
  for (std::size_t i = 0; i < steps; ++i) {
    const std::string path = "steps[" + std::to_string(i) + "].";
    plan.read_step(i, step);
    needs += static_cast<std::size_t>(step.needs_size());
    if (needs > limits.plan_edges_max) {
      return fail(context,
                  {errc::invalid_argument,
                   "a plan has at most " + std::to_string(limits.plan_edges_max) + " needs in total", path + "needs"});
    }
    if (const auto checked = core::check_step(step, limits); !checked) {
      return fail(context, {checked.failure().code, checked.failure().message, path + checked.failure().field});
    }
  }
  return print_with_forecast(context,
                             {{"name", name}, {"step_count", steps}, {"need_count", needs}, {"is_dry_run", true}},
                             one_line(name) + "  " + std::to_string(steps) + " steps, " + std::to_string(needs) +
                                 " needs: valid; nothing was submitted",
                             ask_for_forecast(context, plan, files));
}

result<v1::CreatePlanResponse> send_plan(client& connection, packed_plan plan, task_id parent,
                                         const submit_options& options) {
  if (!options.parent.empty())
    return connection.create_planned_subtasks_from_plan(parent, std::move(plan), options.key);
  plan_options asked;
  asked.parent_spec.set_title(options.title);
  asked.parent_spec.set_trace_parent(own_trace());
  asked.parent_spec.set_trace_state(own_trace_state());
  if (const auto set = set_unique(options.unique, asked.parent_spec); !set) return set.failure();
  if (const auto set = set_retention(options.retention, asked.parent_spec); !set) return set.failure();
  asked.idempotency_key = options.key;
  return connection.submit_plan(std::move(plan), std::move(asked));
}

int submit(session& context, const submit_options& options) {
  local_files files{options.parameters.follows_links};
  auto source = read_plan_source(options.file, options.source, files);
  if (!source) return fail(context, source.failure());
  packed_plan* const document = &source->plan;
  const std::vector<std::string> warned = print_plan_warnings(*document, options.source);
  const bool has_values = !options.is_dry_run || !options.parameters.empty();
  if (const auto set = set_no_cache(options.no_cache, *document); !set) return fail(context, set.failure());
  if (const auto set = has_values ? set_plan_arguments(options.parameters, files, *document) : result<void>{}; !set) {
    return fail(context, set.failure());
  }
  if (const auto checked = files.check_output_dir(options.output_dir); !checked) return fail(checked.failure(), {});
  if (const auto checked = check_output_dir_is_no_input(options.output_dir, *document); !checked)
    return fail(checked.failure(), {});
  const auto waiter = plan_waiter::prepare(options.output_dir, &document->head());
  if (!waiter) return fail(waiter.failure(), {});
  for (const std::string& target : options.targets) document->head().add_targets(target);
  for (const std::string& text : options.limits) {
    const auto use = parse_limit_option(text);
    if (!use) return fail(context, use.failure());
    *document->head().add_limits() = *use;
  }
  if (const auto checked = files.check_links(*document); !checked) return fail(context, checked.failure());
  result<task_id> parent{task_id{}};
  if (!options.parent.empty()) parent = read_task_id(options.parent, "--parent");
  if (!parent) return fail(context, parent.failure());
  if (options.is_dry_run) return check_document(context, *document, files);
  const auto connection = context.connection();
  if (!connection) return context.failed_status;
  if (const auto sent = files.upload(*connection); !sent) return fail(sent.failure(), {});
  if (const auto provided = provide_locks(*connection, source->locks); !provided)
    return fail(context, provided.failure());
  const auto created = send_plan(*connection, std::move(*document), *parent, options);
  if (!created) return fail(context, created.failure());
  for (int i = 0; const std::string& line : created->warnings()) {
    const auto kind = warning_code_of(*created, i++).kind();
    // A node of another release can find other mistakes in the file.
    const bool is_new = options.source.from == "hive" && std::ranges::find(warned, line) == warned.end();
    if (is_new || kind == v1::WarningCode::KIND_RESOURCES) std::cerr << "warning: " << one_line(line) << "\n";
  }
  const plan_id id{created->plan_id()};
  if (options.is_watching || options.is_waiting) return waiter->wait(context, *connection, id, options.is_watching);
  if (context.out.is_table()) {
    context.out.print_line(to_string(id) + "  " + std::to_string(created->step_count()) + " steps" +
                           (created->is_replay() ? "  (already submitted with this idempotency key)" : ""));
    std::cerr << "follow it: hivectl plan status --watch " << to_string(id) << "\n";
  } else {
    context.out.print(*created);
  }
  return 0;
}

/// All steps, page by page.
result<std::vector<v1::StepView>> read_steps(client& connection, plan_id id) {
  std::vector<v1::StepView> steps;
  std::uint32_t offset = 0;
  do {
    const auto page = connection.get_execution_plan_status(id, true, offset, steps_page);
    if (!page) return page.failure();
    steps.insert(steps.end(), page->steps().begin(), page->steps().end());
    offset = page->next_steps_offset();
  } while (offset != 0);
  return steps;
}

std::string describe_reason(const v1::StepView& step) {
  if (step.reason() == v1::REASON_WAITS_FOR_APPROVAL && !step.title().empty()) return "asks: " + step.title();
  if (step.reason() == v1::REASON_WAITS_FOR_SIGNAL) return "waits for signal " + step.signal();
  if (step.reason() == v1::REASON_SUB_PLAN && step.sub_plan_id() != 0)
    return "sub-plan " + to_string(plan_id{step.sub_plan_id()});
  if (step.has_items() && !is_final(step.state())) return describe_items(step.items());
  if (const std::uint32_t cached = step.items().cached(); cached != 0 && step.state() != v1::TASK_STATE_CANCELED) {
    return step.reason_text().empty() ? describe_items(step.items())
                                      : step.reason_text() + "; " + std::to_string(cached) + " cached";
  }
  // These texts, a condition and the counts of items, do not say why it has ended.
  const bool is_stopped_array =
      step.has_items() && step.state() == v1::TASK_STATE_CANCELED && !step.reason_text().empty();
  if (step.reason() == v1::REASON_CONDITION_FALSE || is_stopped_array)
    return name_of(step.reason()) + ": " + step.reason_text();
  return step.reason_text().empty() ? name_of(step.reason()) : step.reason_text();
}

int show_status(session& context, const std::string& text, bool with_steps, bool is_watching) {
  return with_plan(context, text, [&](client& connection, plan_id id) -> result<int> {
    if (is_watching) {
      const auto plan = watch_plan(connection, id, 0, true);
      if (!plan) return plan.failure();
      print_plan(context.out, connection, *plan);
      report_first_failure(connection, id);
      return plan->status().state() == v1::PLAN_STATE_COMPLETED ? 0 : exit_not_completed;
    }
    auto status = connection.get_execution_plan_status(id, false);
    if (!status) return status.failure();
    if (!with_steps) {
      print_plan(context.out, connection, status->plan());
      if (!context.out.is_table()) return 0;
      const auto questions = look_for_questions(connection, status->plan());
      if (!questions) return questions.failure();
      for (const std::string& line : describe_questions(id, *questions)) context.out.print_line(line);
      return 0;
    }
    const auto steps = read_steps(connection, id);
    if (!steps) return steps.failure();
    if (!context.out.is_table()) {
      status->mutable_steps()->Assign(steps->begin(), steps->end());
      context.out.print(*status);
      return 0;
    }
    print_plan(context.out, connection, status->plan());
    table rows{{"STEP", "STATE", "TASK", "TRY", "RAN", "WAITS FOR", "REASON"}, {}};
    for (const v1::StepView& step : *steps) {
      rows.rows.push_back({step.name(), name_of(step.state()), to_string(task_id{step.task_id()}),
                           std::to_string(step.attempt()), run_time(step),
                           step.unmet_needs() > 0 && !is_final(step.state())
                               ? std::to_string(step.unmet_needs()) + (step.unmet_needs() == 1 ? " step" : " steps")
                               : "",
                           describe_reason(step)});
    }
    context.out.print_line("");
    context.out.print(rows);
    return 0;
  });
}

struct list_plans_options {
  std::vector<std::string> states;
  std::string name_contains;
  life_options life;
  std::uint32_t limit = 100;
  bool is_oldest_first = false;
};

int list_plans(session& context, const list_plans_options& options) {
  v1::ListPlansRequest request;
  request.set_name_contains(options.name_contains);
  request.set_oldest_first(options.is_oldest_first);
  if (const auto life = set_life(options.life, request); !life) return fail(context, life.failure());
  for (const std::string& given : options.states) {
    const std::string name = to_upper(normal_word(given));
    v1::PlanState state = v1::PLAN_STATE_UNSPECIFIED;
    if (!v1::PlanState_Parse("PLAN_STATE_" + name, &state) || state == v1::PLAN_STATE_UNSPECIFIED) {
      return fail(context, {errc::invalid_argument,
                            "there is no state '" + given +
                                "'; the states are running, paused, failing, canceling, completed, failed, canceled",
                            "--state"});
    }
    request.add_states(state);
  }
  const auto connection = context.connection();
  if (!connection) return context.failed_status;
  constexpr std::uint32_t page_max = 1000;
  v1::ListPlansResponse all;
  while (static_cast<std::uint32_t>(all.plans_size()) < options.limit) {
    request.set_limit(std::min(page_max, options.limit - static_cast<std::uint32_t>(all.plans_size())));
    const auto page = connection->list_plans(request);
    if (!page) return fail(context, page.failure());
    all.mutable_plans()->MergeFrom(page->plans());
    all.set_next_before_id(page->next_before_id());
    if (page->next_before_id() == 0) break;
    request.set_before_id(page->next_before_id());
  }
  if (!context.out.is_table()) return print_data(context, all);
  table rows{{"ID", "STATE", "NAME", "STEPS", "DONE", "FAILED", "TOOK", "CREATED"}, {}};
  for (const v1::Plan& plan : all.plans()) {
    const v1::PlanStatus& status = plan.status();
    rows.rows.push_back({to_string(task_id{plan.id()}), name_of(status.state()), plan.spec().name(),
                         std::to_string(plan.spec().step_count()), std::to_string(status.steps_completed()),
                         std::to_string(status.steps_failed()),
                         elapsed(status.created_unix_ms(), status.finished_unix_ms()),
                         short_time(status.created_unix_ms())});
  }
  context.out.print(rows);
  return 0;
}

int print_graph(const session& context, const std::string& format, const std::string& name,
                const std::vector<plan_files::graph_node>& nodes) {
  const std::string text = format == "mermaid" ? plan_files::to_mermaid(nodes) : plan_files::to_dot(name, nodes);
  std::cout << text << std::flush;
  return context.failed_status;
}

/// Of a plan that the node has (with the steps' states), or of a plan file.
int show_graph(session& context, const std::string& plan, const std::string& format, const source_options& source) {
  if (std::filesystem::exists(plan) || plan == "-") {
    local_files files;
    const auto read = read_plan_source(plan, source, files);
    if (!read) return fail(context, read.failure());
    return print_graph(context, format, read->plan.head().name(), plan_files::graph_of(read->plan));
  }
  return with_plan(context, plan, [&](client& connection, plan_id id) -> result<int> {
    const auto status = connection.get_execution_plan_status(id, false);
    if (!status) return status.failure();
    const auto steps = read_steps(connection, id);
    if (!steps) return steps.failure();
    std::vector<plan_files::graph_node> nodes;
    for (const v1::StepView& step : *steps) {
      const std::string items = step.has_items() ? std::to_string(step.items().total()) + " items" : std::string{};
      nodes.push_back({step.name(),
                       {step.needs().begin(), step.needs().end()},
                       step.state(),
                       plan_files::describe_rules(step.condition(), step.trigger(), items)});
      if (step.needs_omitted() > 0) {
        std::cerr << "warning: " << step.needs_omitted() << " needs of step " << one_line(step.name())
                  << " are left out\n";
      }
    }
    return print_graph(context, format, status->plan().spec().name(), nodes);
  });
}

using plan_change = result<v1::PlanState> (client::*)(plan_id, std::string, std::string);

/// A retry keeps completed steps, although the `finally` steps may have undone their work.
void note_kept_set_up(client& connection, plan_id plan) {
  const auto found = connection.get_execution_plan_status(plan, false);
  if (!found || found->plan().status().finally_steps() == 0) return;
  std::cerr << "note: completed steps do not run again. If `finally` removed what one of them set up, use: "
            << "hivectl plan rerun " << to_string(plan) << " --from STEP\n";
}

/// `whole`: the same with --all, if there is such a thing.
void add_change(CLI::App& plans, session& context, const char* name, const char* about, plan_change change,
                plan_change whole = nullptr) {
  auto* command = plans.add_subcommand(name, about);
  auto id = std::make_shared<std::string>();
  auto message = std::make_shared<std::string>();
  auto revision = std::make_shared<std::string>();
  command->add_option("id", *id, "Plan id, such as task-0000000000001 or plan-0000000000001")->required();
  command->add_option("--message", *message, "Reason, stored with the plan");
  add_revision_option(*command, *revision);
  auto is_whole = std::make_shared<bool>(false);
  if (whole != nullptr) {
    command->add_flag("--all", *is_whole, "Also cancel cleanup steps, such as those under `finally`");
  }
  command->callback([&context, id, message, revision, change, whole, is_whole] {
    context.action = [&context, id, message, revision, change = *is_whole ? whole : change] {
      return with_plan(context, *id, [&](client& connection, plan_id plan) -> result<int> {
        const auto state = (connection.*change)(plan, *message, *revision);
        if (!state) return state.failure();
        if (context.out.is_table()) {
          context.out.print_line(to_string(plan) + "  " + context.out.colored_state(name_of(*state)));
          if (change == &client::retry_plan) note_kept_set_up(connection, plan);
        } else {
          v1::Plan changed;
          changed.set_id(plan.value);
          changed.mutable_status()->set_state(*state);
          context.out.print(changed);
        }
        return 0;
      });
    };
  });
}

void add_submit(CLI::App& plans, session& context) {
  auto* command = plans.add_subcommand("submit", "Submit a plan file and print the plan's id.");
  auto options = std::make_shared<submit_options>();
  command->add_option("file", options->file, "Plan file in YAML or JSON, or - for standard input")->required();
  add_source_options(*command, options->source);
  auto* parent = command->add_option("--parent", options->parent, "Use this existing task as the plan's parent task");
  command->add_option("--title", options->title, "Title of the new parent task")->excludes(parent);
  add_parameter_options(*command, options->parameters);
  add_no_cache_option(*command, options->no_cache);
  command
      ->add_option("--target", options->targets,
                   "Run only this step, its dependencies and the `finally` steps; repeatable")
      ->allow_extra_args(false);
  command->add_option("--limit", options->limits, "Hold a limit for the whole plan, as NAME[:KEY][=UNITS]; repeatable")
      ->excludes(parent)
      ->allow_extra_args(false);
  add_retention_options(*command, options->retention, parent);
  auto* unique = command->add_option("--unique", options->unique.key,
                                     "Uniqueness key: only one plan with this key runs at a time");
  unique->excludes(parent);
  command
      ->add_option("--on-conflict", options->unique.on_conflict,
                   "If another plan has the --unique key: return it (default), reject this one, or restart\n"
                   "(cancel the other, then start this one)")
      ->check(CLI::IsMember({"return", "reject", "restart"}))
      ->needs(unique);
  command->add_option("--key", options->key,
                      "Idempotency key: a repeat returns the original plan; a different plan is rejected");
  auto* dry_run = command->add_flag(
      "--dry-run", options->is_dry_run,
      "Only validate the file, which needs no node; with a node, also list the steps that would hit the cache");
  command->add_flag("--wait", options->is_waiting, "Wait for the plan to finish; exit with 3 if it did not complete")
      ->excludes(dry_run);
  command->add_flag("--watch", options->is_watching, "Like --wait, with live progress")->excludes(dry_run);
  add_output_dir_option(*command, options->output_dir, options->is_waiting)->excludes(dry_run);
  on_chosen(*command, context, submit, options);
}

void add_status(CLI::App& plans, session& context) {
  auto* command = plans.add_subcommand("status", "Show a plan's state, step counts and critical path.");
  struct status_options {
    std::string id;
    bool with_steps = false;
    bool is_watching = false;
  };
  auto options = std::make_shared<status_options>();
  command->add_option("id", options->id, "Plan")->required();
  command->add_flag("--steps", options->with_steps, "List every step with its state");
  command->add_flag("--watch", options->is_watching,
                    "Show live progress until the plan finishes; exit with 3 if it did not complete");
  command->callback([&context, options] {
    context.action = [&context, options] {
      return show_status(context, options->id, options->with_steps, options->is_watching);
    };
  });
}

void add_list(CLI::App& plans, session& context) {
  auto* command = plans.add_subcommand("list", "List plans, newest first.");
  auto options = std::make_shared<list_plans_options>();
  command
      ->add_option(
          "--state", options->states,
          "Only these states, comma-separated: running, paused, failing, canceling, completed, failed, canceled")
      ->delimiter(',')
      ->allow_extra_args(false);
  command->add_option("--name-contains", options->name_contains, "Only plans whose name contains this text");
  add_life_options(*command, options->life);
  command->add_option("--limit", options->limit, "Maximum number of plans to list (default 100)")
      ->check(CLI::Range(1, 1'000'000));
  command->add_flag("--oldest", options->is_oldest_first, "Oldest first");
  on_chosen(*command, context, list_plans, options);
}

void add_graph(CLI::App& plans, session& context) {
  auto* command =
      plans.add_subcommand("graph", "Print the graph of a plan file, or of a submitted plan with its step states.");
  auto plan = std::make_shared<std::string>();
  auto format = std::make_shared<std::string>("dot");
  auto source = std::make_shared<source_options>();
  command->add_option("plan", *plan, "Plan id, or a plan file")->required();
  command->add_option("-o,--output", *format, "dot (Graphviz) or mermaid")->check(CLI::IsMember({"dot", "mermaid"}));
  add_source_options(*command, *source);
  on_chosen(*command, context, show_graph, plan, format, source);
}

}  // namespace

void add_plan_commands(CLI::App& app, session& context) {
  auto* plans = app.add_subcommand("plan", "Submit, follow and change plans.");
  plans->require_subcommand(1);
  add_submit(*plans, context);
  add_status(*plans, context);
  add_list(*plans, context);
  add_graph(*plans, context);
  add_explain(*plans, context);
  add_approve(*plans, context);
  add_change(*plans, context, "cancel", "Cancel a plan. Running steps are asked to stop.", &client::cancel_plan,
             &client::cancel_whole_plan);
  add_change(*plans, context, "pause", "Pause a plan. Running steps finish, and no new ones start.",
             &client::pause_plan);
  add_change(*plans, context, "resume", "Resume a paused plan.", &client::resume_plan);
  add_change(*plans, context, "retry",
             "Retry the failed steps of a failed or canceled plan. Completed steps keep their results.",
             &client::retry_plan);
  add_plan_rerun(*plans, context);
  add_plan_outputs(*plans, context);
}

}  // namespace hive::hivectl
