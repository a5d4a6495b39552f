#include "apps/hivectl/apply/apply_command.hpp"

#include <array>
#include <memory>
#include <string>

#include "apps/hivectl/apply/change_planner.hpp"
#include "apps/hivectl/apply/scheduled_files.hpp"
#include "apps/hivectl/output/advice.hpp"
#include "apps/hivectl/output/terminal_text.hpp"
#include "core/validation/apply_set_name.hpp"

namespace hive::hivectl {
namespace {

struct apply_options {
  std::string path;
  bool is_dry_run = false;
  bool follows_links = false;
  apply_scope scope;
};

/// Prints each change for people as it is made, and all of them at the end for scripts.
class change_report {
 public:
  change_report(const output& out, bool is_dry_run) : out_(out), is_dry_run_(is_dry_run) {}

  void add(const planned_change& change, const std::string& note) {
    constexpr std::array words{"unchanged", "created", "updated", "deleted"};
    const std::string word = words.at(static_cast<std::size_t>(change.what));
    changes_.push_back({{"kind", change.kind}, {"name", change.name}, {"change", word}});
    if (!note.empty()) changes_.back()["note"] = note;
    if (!out_.is_table()) return;
    const bool is_pending = is_dry_run_ && change.what != planned_change::action::keep;
    out_.print_line(one_line(change.kind + " " + change.name + "  " + (is_pending ? "would be " : "") + word +
                             (note.empty() ? "" : "; " + note)));
  }

  void finish() const {
    if (!out_.is_table()) out_.print_value({{"changes", changes_}, {"is_dry_run", is_dry_run_}});
  }

 private:
  const output& out_;
  bool is_dry_run_;
  nlohmann::ordered_json changes_ = nlohmann::ordered_json::array();
};

int apply_files(session& context, const apply_options& options) {
  local_files files{options.follows_links};
  auto state = read_wanted_state(options.path, files, /*allows_empty_folder=*/!options.scope.set.empty());
  if (!state) return fail(state.failure(), "fix the file; nothing was changed");
  options.scope.mark(*state);
  context.is_linearizable = true;  // a stale read could hide a change
  const auto connection = context.connection();
  if (!connection) return context.failed_status;
  if (const auto resolved = resolve_scheduled_files(*connection, *state, files); !resolved)
    return fail(context, resolved.failure());
  const auto plan = plan_changes(*connection, *state, options.scope);
  if (!plan) return fail(context, plan.failure());
  print_warnings(plan->warnings, plan->advice);
  for (const std::string& line : plan->limit_advice) advise("warning: ", line);
  if (const auto sent = options.is_dry_run ? result<void>{} : files.upload(*connection); !sent)
    return fail(context, sent.failure());
  change_report report{context.out, options.is_dry_run};
  for (const planned_change& change : plan->changes) {
    const auto note = change.make && !options.is_dry_run ? change.make() : result<std::string>{std::string{}};
    if (!note) {
      report.finish();
      const std::string what = (change.place.empty() ? "" : change.place + ": ") + change.kind + " " + change.name;
      return fail({note.failure().code, what + ": " + note.failure().message, note.failure().field},
                  "the changes before this one were made; run the command again to make the rest");
    }
    report.add(change, *note);
  }
  report.finish();
  return 0;
}

}  // namespace

void add_apply_command(CLI::App& app, session& context) {
  auto* command =
      app.add_subcommand("apply", "Make definitions, schedules, queues, limits and webhooks match a folder of files.");
  const auto options = std::make_shared<apply_options>();
  command->add_option("-f,--file", options->path, "Folder with YAML or JSON files, or one file")->required();
  command->add_flag("--dry-run", options->is_dry_run, "Only show what would change");
  command->add_flag("--prune", options->scope.is_pruning,
                    "Also delete what the files do not name: in the set, or else outside all sets and of the kinds "
                    "that they mention");
  auto* set = command->add_option("--set", options->scope.set,
                                  "Record this name on each entry, and prune only entries that have it");
  set->check([](const std::string& name) {
    const auto checked = core::check_name(name, core::apply_set_bytes_max, "name");
    return checked ? std::string{} : checked.failure().message;
  });
  command->add_flag("--take-over", options->scope.takes_over, "Move the named entries here if another set has them")
      ->needs(set);
  add_follow_links_option(*command, options->follows_links);
  command->footer("For the format of the files, see docs/use/configuration-as-code.md.");
  on_chosen(*command, context, apply_files, options);
}

}  // namespace hive::hivectl
