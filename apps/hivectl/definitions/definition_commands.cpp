#include "apps/hivectl/definitions/definition_commands.hpp"

#include <algorithm>
#include <functional>
#include <iostream>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "apps/hivectl/apply/apply_command.hpp"
#include "apps/hivectl/arguments/own_trace.hpp"
#include "apps/hivectl/arguments/plan_source.hpp"
#include "apps/hivectl/arguments/retention_options.hpp"
#include "apps/hivectl/definitions/definition_arguments.hpp"
#include "apps/hivectl/definitions/text_diff.hpp"
#include "apps/hivectl/files/file_arguments.hpp"
#include "apps/hivectl/limits/limit_settings.hpp"
#include "apps/hivectl/output/advice.hpp"
#include "apps/hivectl/output/progress.hpp"
#include "apps/hivectl/output/terminal_text.hpp"
#include "apps/hivectl/output/yaml_text.hpp"
#include "apps/hivectl/parameters/external_values.hpp"
#include "apps/hivectl/rerun/forecast_output.hpp"
#include "apps/hivectl/results/plan_outputs.hpp"
#include "base/text.hpp"
#include "core/plan_validation/definition_check.hpp"
#include "wire/schema/message_json.hpp"

namespace hive::hivectl {
namespace {

struct definition_options {
  std::string name;  // NAME[@VERSION], or the file of `define`
  std::string other;
  source_options source;
  parameter_options parameters;
  std::vector<std::string> targets;
  std::vector<std::string> no_cache;
  std::string title;
  retention_options retention;
  std::string key;
  std::string output_dir;
  std::uint32_t limit = 100;
  bool is_dry_run = false;
  bool is_waiting = false;
  bool is_watching = false;
  bool shows_source = false;
};

/// Returns the exit status, or the failure to print.
using definition_action = std::function<result<int>(session&, client&, const definition_options&)>;

std::string versioned_name_of(const v1::Definition& definition) {
  return versioned_name(definition.name(), definition.version());
}

template <class Source>
void print_warnings_of(const Source& source) {
  for (const std::string& line : source.warnings()) std::cerr << "warning: " << one_line(line) << "\n";
}

result<v1::GetDefinitionResponse> fetch_definition(client& connection, const std::string& text) {
  const auto call = parse_definition_name(text);
  if (!call) return call.failure();
  return connection.get_definition(call->name(), call->version());
}

std::string document_text(const v1::GetDefinitionResponse& stored) {
  return to_yaml(schema::to_json(stored.document()));
}

result<int> define_file(const session& context, client& connection, const definition_options& options) {
  local_files files{options.parameters.follows_links};
  const auto source = read_plan_source(options.name, options.source, files);
  if (!source) return source.failure();
  v1::DefinePlanRequest request = make_define_request(source->plan, options.name);
  if (auto fits = core::check_definition_document(request.document(), request.source()); !fits) return fits.failure();
  request.set_name(options.other);
  request.set_is_dry_run(options.is_dry_run);
  if (!options.is_dry_run) {
    if (const auto sent = files.upload(connection); !sent) return sent.failure();
    if (const auto provided = provide_locks(connection, source->locks); !provided) return provided.failure();
  }
  const auto defined = connection.define_plan(std::move(request));
  if (!defined) return defined.failure();
  // Only the file shows these, and the node gets a document.
  print_warnings(source->plan.warnings(), source->plan.advice());
  print_warnings_of(*defined);
  const char* const outcome = defined->is_unchanged() ? "unchanged"
                              : options.is_dry_run    ? "valid; nothing was stored"
                                                      : "defined";
  return print_outcome(context, *defined, one_line(versioned_name_of(defined->definition()) + "  " + outcome));
}

/// The plan that the node makes of this version of the definition.
result<packed_plan> plan_of_call(client& connection, const v1::DefinitionCall& call, std::uint32_t version,
                                 const definition_options& options) {
  auto stored = connection.get_definition(call.name(), version);
  if (!stored) return stored.failure();
  v1::PlanDocument& document = *stored->mutable_document();
  core::set_call_arguments(call, document);
  document.mutable_targets()->Assign(options.targets.begin(), options.targets.end());
  document.mutable_no_cache()->Add(options.no_cache.begin(), options.no_cache.end());
  return packed_plan{document};
}

/// Checks the definition's outputs against the folder, as `plan submit` does for a file.
result<plan_waiter> prepare_definition_waiter(client& connection, const v1::DefinitionCall& call,
                                              const std::string& output_dir) {
  if (output_dir.empty()) return plan_waiter{};
  const auto stored = connection.get_definition(call.name(), call.version());
  if (!stored) return stored.failure();
  packed_plan plan{stored->document()};
  plan.head().set_arguments(call.arguments());
  if (const auto checked = check_output_dir_is_no_input(output_dir, plan); !checked) return checked.failure();
  return plan_waiter::prepare(output_dir, &stored->document());
}

result<int> start_definition(session& context, client& connection, const definition_options& options) {
  local_files files{options.parameters.follows_links};
  const auto call = read_definition_call(connection, options.name, options.parameters, files);
  if (!call) return call.failure();
  if (const auto checked = files.check_output_dir(options.output_dir); !checked) return fail(checked.failure(), {});
  const auto waiter = prepare_definition_waiter(connection, *call, options.output_dir);
  if (!waiter) return fail(waiter.failure(), {});
  if (!options.is_dry_run) {
    if (const auto sent = files.upload(connection); !sent) return sent.failure();
  }
  v1::RunDefinitionRequest request;
  request.set_name(call->name());
  request.set_version(call->version());
  request.set_arguments(call->arguments());
  *request.mutable_number_spellings() = call->number_spellings();
  request.mutable_targets()->Assign(options.targets.begin(), options.targets.end());
  request.mutable_no_cache()->Assign(options.no_cache.begin(), options.no_cache.end());
  request.mutable_parent_spec()->set_title(options.title);
  request.mutable_parent_spec()->set_trace_parent(own_trace());
  request.mutable_parent_spec()->set_trace_state(own_trace_state());
  if (const auto set = set_retention(options.retention, *request.mutable_parent_spec()); !set) return set.failure();
  request.set_idempotency_key(options.key);
  request.set_is_dry_run(options.is_dry_run);
  const auto started = connection.run_definition(std::move(request));
  if (!started) return started.failure();
  print_warnings_of(*started);
  const std::string what =
      versioned_name(call->name(), started->version()) + "  " + std::to_string(started->step_count()) + " steps";
  if (options.is_dry_run) {
    const auto plan = plan_of_call(connection, *call, started->version(), options);
    if (!plan) return plan.failure();
    return print_with_forecast(context, schema::to_json(*started), one_line(what + ": valid; nothing was started"),
                               ask_for_forecast(context, *plan, files));
  }
  const plan_id id{started->plan_id()};
  if (!options.is_waiting && !options.is_watching) {
    const char* const replay = started->is_replay() ? "  (already started with this idempotency key)" : "";
    return print_outcome(context, *started, one_line(to_string(id) + "  " + what + replay));
  }
  return waiter->wait(context, connection, id, options.is_watching);
}

result<int> show_definition(const session& context, client& connection, const definition_options& options) {
  const auto stored = fetch_definition(connection, options.name);
  if (!stored) return stored.failure();
  if (options.shows_source) {
    std::cout << (stored->source().empty() ? document_text(*stored) : stored->source()) << std::flush;
    return 0;
  }
  if (!context.out.is_table()) return print_data(context, *stored);
  std::string parameters;
  for (const v1::PlanParameter& one : stored->parameters())
    parameters += (parameters.empty() ? "" : ", ") + one.name() + (one.is_required() ? " (required)" : "");
  context.out.print_fields({{"name", versioned_name_of(stored->definition())},
                            {"description", stored->definition().description()},
                            {"refused", stored->definition().refusal()},
                            {"parameters", parameters},
                            {"schedules", join(stored->schedules())}});
  table rows{{"VERSION", "STEPS", "DEFINED", "BY"}, {}};
  for (const v1::Definition& one : stored->versions()) {
    rows.rows.push_back({std::to_string(one.version()), std::to_string(one.step_count()),
                         short_time(one.created_unix_ms()), text_or_dash(one.created_by())});
  }
  context.out.print_line("");
  context.out.print(rows);
  return 0;
}

result<int> show_definitions(const session& context, client& connection, const definition_options& options) {
  if (!options.name.empty()) return show_definition(context, connection, options);
  const auto all = read_all_definitions(connection);
  if (!all) return all.failure();
  if (!context.out.is_table()) return print_data(context, *all);
  table rows{{"NAME", "VERSION", "STEPS", "DEFINED", "LAST RUN", "STATE"}, {}};
  for (const v1::Definition& one : all->definitions()) {
    rows.rows.push_back({one.name(), std::to_string(one.version()), std::to_string(one.step_count()),
                         short_time(one.created_unix_ms()), short_time(one.last_run().created_unix_ms()),
                         text_or_dash(name_of(one.last_run().state()))});
  }
  context.out.print(rows);
  for (const v1::Definition& one : all->definitions()) {
    if (!one.refusal().empty()) context.out.print_line("\nrefused: " + one_line(one.refusal()));
  }
  return 0;
}

result<int> show_definition_runs(const session& context, client& connection, const definition_options& options) {
  constexpr std::uint32_t page_max = 1000;
  const auto call = parse_definition_name(options.name);
  if (!call) return call.failure();
  v1::ListDefinitionRunsRequest request;
  request.set_name(call->name());
  request.set_version(call->version());
  v1::ListDefinitionRunsResponse all;
  do {
    request.set_limit(std::min(page_max, options.limit - static_cast<std::uint32_t>(all.runs_size())));
    request.set_before_id(all.next_before_id());
    const auto page = connection.list_definition_runs(request);
    if (!page) return page.failure();
    all.mutable_runs()->MergeFrom(page->runs());
    all.set_next_before_id(page->next_before_id());
  } while (all.next_before_id() != 0 && static_cast<std::uint32_t>(all.runs_size()) < options.limit);
  if (!context.out.is_table()) return print_data(context, all);
  table rows{{"ID", "STATE", "VERSION", "TOOK", "CREATED", "BY"}, {}};
  for (const v1::DefinitionRun& run : all.runs()) {
    rows.rows.push_back({to_string(plan_id{run.plan_id()}), name_of(run.state()), std::to_string(run.version()),
                         elapsed(run.created_unix_ms(), run.finished_unix_ms()), short_time(run.created_unix_ms()),
                         text_or_dash(run.created_by())});
  }
  context.out.print(rows);
  return 0;
}

result<v1::GetDefinitionResponse> fetch_previous(client& connection, const v1::GetDefinitionResponse& stored) {
  for (const v1::Definition& one : stored.versions()) {
    if (one.version() < stored.definition().version()) return connection.get_definition(one.name(), one.version());
  }
  return error{errc::not_found, versioned_name_of(stored.definition()) + " has no earlier version", "name"};
}

result<int> diff_definitions(const session& context, client& connection, const definition_options& options) {
  const auto after = fetch_definition(connection, options.other.empty() ? options.name : options.other);
  if (!after) return after.failure();
  const auto before =
      options.other.empty() ? fetch_previous(connection, *after) : fetch_definition(connection, options.name);
  if (!before) return before.failure();
  // A file's text does not show what has changed in the files that it includes.
  const auto is_whole = [](const v1::GetDefinitionResponse& one) {
    return !one.source().empty() && one.document().sub_plans().empty();
  };
  std::vector<std::string> lines;
  if (is_whole(*before) && is_whole(*after)) lines = unified_diff(before->source(), after->source());
  if (lines.empty()) lines = unified_diff(document_text(*before), document_text(*after));
  const std::string old_name = versioned_name_of(before->definition());
  const std::string new_name = versioned_name_of(after->definition());
  if (!context.out.is_table()) return print_data(context, {{"old", old_name}, {"new", new_name}, {"lines", lines}});
  if (!lines.empty()) lines.insert(lines.begin(), {"--- " + old_name, "+++ " + new_name});
  for (const std::string& line : lines) context.out.print_line(one_line(line));
  return 0;
}

result<int> undefine(const session& context, client& connection, const definition_options& options) {
  if (options.name.find('@') != std::string::npos)
    return error{errc::invalid_argument, "a single version cannot be deleted: give the name alone", "name"};
  const auto deleted = connection.delete_definition(options.name);
  if (!deleted) return deleted.failure();
  return print_outcome(context, *deleted, one_line(options.name + "  deleted; its runs are kept"));
}

struct definition_command {
  CLI::App& command;
  definition_options& options;
};

definition_command add_definition_command(CLI::App& plans, session& context, const char* name, const char* about,
                                          const definition_action& action) {
  auto* command = plans.add_subcommand(name, about);
  const auto options = std::make_shared<definition_options>();
  command->callback([&context, options, action] {
    context.action = [&context, options, action] {
      const auto connection = context.connection();
      if (!connection) return context.failed_status;
      const result<int> status = action(context, *connection, *options);
      return status ? *status : fail(context, status.failure());
    };
  });
  return {*command, *options};
}

void add_define(CLI::App& plans, session& context) {
  const auto [command, options] = add_definition_command(
      plans, context, "define", "Store a plan file as the next version of a definition.", define_file);
  command.add_option("file", options.name, "Plan file in YAML or JSON, or - for standard input")->required();
  command.add_option("--name", options.other, "Name of the definition (default: the plan's name)");
  add_source_options(command, options.source);
  add_follow_links_option(command, options.parameters.follows_links);
  command.add_flag("--dry-run", options.is_dry_run, "Only validate the file, and show whether it has changed");
}

void add_run(CLI::App& plans, session& context) {
  const auto [command, options] = add_definition_command(
      plans, context, "run", "Start a plan from a definition and print the plan's id.", start_definition);
  command.add_option("name", options.name, "Definition, as NAME or NAME@VERSION")->required();
  add_parameter_options(command, options.parameters);
  command
      .add_option("--target", options.targets,
                  "Run only this step, its dependencies and the `finally` steps; repeatable")
      ->allow_extra_args(false);
  add_no_cache_option(command, options.no_cache);
  command.add_option("--title", options.title, "Title of the plan's task");
  add_retention_options(command, options.retention);
  command.add_option("--key", options.key, "Idempotency key: a repeat returns the original plan");
  auto* dry_run =
      command.add_flag("--dry-run", options.is_dry_run, "Only validate the parameters, and predict cache hits");
  command.add_flag("--wait", options.is_waiting, "Wait for the plan to finish; exit with 3 if it did not complete")
      ->excludes(dry_run);
  command.add_flag("--watch", options.is_watching, "Like --wait, with live progress")->excludes(dry_run);
  add_output_dir_option(command, options.output_dir, options.is_waiting)->excludes(dry_run);
}

}  // namespace

result<v1::ListDefinitionsResponse> read_all_definitions(client& connection) {
  v1::ListDefinitionsRequest request;
  request.set_limit(1000);
  return read_all_names(
      request, [&](const auto& page) { return connection.list_definitions(page); },
      [](auto& page) { return page.mutable_definitions(); });
}

void add_definition_commands(CLI::App& app, session& context) {
  CLI::App& plans = *app.get_subcommand("plan");
  add_define(plans, context);
  add_run(plans, context);

  const auto list = add_definition_command(plans, context, "definitions",
                                           "List definitions, or show one with its versions.", show_definitions);
  auto* name = list.command.add_option("name", list.options.name, "Definition, as NAME or NAME@VERSION");
  list.command.add_flag("--source", list.options.shows_source, "Print the definition's plan file")->needs(name);

  const auto runs = add_definition_command(plans, context, "runs", "List the runs of a definition, newest first.",
                                           show_definition_runs);
  runs.command.add_option("name", runs.options.name, "Definition, as NAME or NAME@VERSION")->required();
  runs.command.add_option("--limit", runs.options.limit, "Maximum number of runs to list (default 100)")
      ->check(CLI::Range(1, 1'000'000));

  const auto diff =
      add_definition_command(plans, context, "diff", "Compare two versions of definitions.", diff_definitions);
  diff.command
      .add_option("old", diff.options.name, "NAME[@VERSION]; by itself, it is compared with the version before it")
      ->required();
  diff.command.add_option("new", diff.options.other, "NAME[@VERSION]");

  const auto removal = add_definition_command(plans, context, "undefine",
                                              "Delete all versions of a definition. Its runs are kept.", undefine);
  removal.command.add_option("name", removal.options.name, "Definition")->required();
  add_apply_command(app, context);
}

}  // namespace hive::hivectl
