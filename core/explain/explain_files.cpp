#include "core/explain/explain_files.hpp"

#include <algorithm>
#include <iterator>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "base/text.hpp"
#include "core/explain/worker_fit.hpp"
#include "core/records/file_rows.hpp"
#include "core/scope/array_rows.hpp"
#include "core/scope/fingerprints.hpp"
#include "core/scope/needed_runs.hpp"
#include "core/scope/nested_work.hpp"
#include "core/scope/step_references.hpp"

namespace hive::core {
namespace {

void explain_needed_runs(const table_reader& tables, task_id id, const v1::TaskStatus& status,
                         v1::ExplainTaskResponse& answer) {
  constexpr std::size_t names_max = 10;
  const std::uint64_t step = is_item(status) ? read_array(tables, status.array_id()).task_id() : id.value;
  std::vector<std::string> names;
  for (const unreferenced_need& need : unreferenced_needs(tables, step)) names.push_back("'" + need.name + "'");
  if (names.size() > names_max) {
    names.resize(names_max);
    names.emplace_back("others");
  }
  const auto plan = views::read_plan(tables, status.plan_id());
  if (plan && !runs_above(tables, *plan).empty()) names.emplace_back("a need of the step that runs this sub-plan");
  if (names.empty()) return;
  answer.add_details(
      "The step runs again after each run of " + views::join_with_and(names) +
      ", from which it takes no file. To avoid that, pass it the data as a file, or cache what it needs.");
}

using contents_by_path = std::map<std::string, std::string>;

contents_by_path contents_of_inputs(const v1::TaskSpec& spec) {
  contents_by_path contents;
  for (const v1::FileInput& input : spec.input_files()) contents[input.path()] = input.file().tree() + input.external();
  return contents;
}

/// Empty unless the tree is a stored folder with a listing of its own.
contents_by_path contents_of_folder(const table_reader& tables, const std::string& tree) {
  contents_by_path contents;
  const v1::TreeListing listing = read_tree(tables, tree) ? require_listing(tables, tree) : v1::TreeListing{};
  for (const v1::TreeEntry& entry : listing.entries()) {
    if (!entry.path().empty()) contents[entry.path()] = entry.SerializeAsString();
  }
  return contents;
}

/// The paths that were added or changed, and then those that were removed.
std::vector<std::string> differing_paths(contents_by_path before, const contents_by_path& now) {
  std::vector<std::string> paths;
  for (const auto& [path, content] : now) {
    if (before[path] != content) paths.push_back(path);
    before.erase(path);
  }
  for (const auto& removed : before) paths.push_back(removed.first);
  return paths;
}

/// Names the input files that differ from those of an earlier task, unless that one has been purged.
void explain_changed_files(const table_reader& tables, task_id id, task_id earlier, v1::ExplainTaskResponse& answer) {
  constexpr std::size_t names_max = 5;
  const auto earlier_spec = views::read_spec_without_payload(tables, earlier.value);
  const auto spec = views::read_spec_without_payload(tables, id.value);
  if (!earlier_spec || !spec) return;
  contents_by_path before = contents_of_inputs(*earlier_spec);
  contents_by_path now = contents_of_inputs(*spec);
  const std::vector<std::string> inputs = differing_paths(before, now);
  const auto describe = [&](const std::string& input) {
    const contents_by_path was = contents_of_folder(tables, before[input]);
    const contents_by_path is = contents_of_folder(tables, now[input]);
    return was.empty() || is.empty() ? input : input + " (" + join_first(differing_paths(was, is), names_max) + ")";
  };
  if (!inputs.empty()) answer.add_details("These input files differ: " + join_first(inputs, names_max, describe) + ".");
}

/// The inputs of all work that a step needs, directly or not, also in the plans above it. Reads up to 10,000 tasks.
input_list inputs_of_needs(const table_reader& tables, task_id id) {
  std::size_t tasks_left = 10'000;
  input_list inputs;
  const auto collect = [&](task_id one, const v1::TaskStatus& status) {
    std::ranges::move(inputs_of_stored_task(tables, one, status), std::back_inserter(inputs));
    return --tasks_left == 0;
  };
  std::set<std::uint64_t> seen;
  for (std::vector<std::uint64_t> open{id.value}; !open.empty() && tasks_left != 0;) {
    const v1::TaskStatus status = views::read_status(tables, open.back()).value_or(v1::TaskStatus{});
    open.pop_back();
    const auto plan = views::read_plan(tables, status.plan_id());
    const auto step = views::read_step(tables, status.plan_id(), status.step_index());
    if (!plan || !step) continue;
    if (seen.insert(plan->parent_step_id()).second) open.push_back(plan->parent_step_id());
    for (const std::uint32_t index : step->needs()) {
      const std::uint64_t need = plan->first_step_task_id() + index;
      if (tasks_left != 0 && seen.insert(need).second && !has_task_within(tables, task_id{need}, collect))
        open.push_back(need);
    }
  }
  sort_inputs(inputs);
  return inputs;
}

/// Names the external inputs whose fingerprints differ from those in the plan of an earlier task, unless that plan has
/// been purged. If the task's own are the same, the change came through a need.
void explain_changed_inputs(const table_reader& tables, task_id id, const v1::TaskStatus& status, task_id earlier,
                            v1::ExplainTaskResponse& answer) {
  constexpr std::size_t names_max = 5;
  constexpr std::size_t own_digits = fingerprint_digits / 2;  // the others also cover sidecars and names
  const known_inputs before{tables, views::read_status(tables, earlier.value).value_or(v1::TaskStatus{}).plan_id()};
  const auto name_changes = [&before](const input_list& inputs) {
    std::vector<std::string> names;
    for (const external_input& now : inputs) {
      const external_input* const was = before.at(now.location);
      if (was == nullptr || was->fingerprint == now.fingerprint) continue;
      const bool is_beside = was->fingerprint.starts_with(now.fingerprint.substr(0, own_digits));
      names.push_back(shown_location(now.location) + (is_beside ? " (only a sidecar or a name)" : ""));
    }
    return join_first(names, names_max);
  };
  if (const std::string own = name_changes(inputs_of_stored_task(tables, id, status)); !own.empty()) {
    answer.add_details("These external inputs have changed: " + own + ".");
  } else if (const std::string needed = name_changes(inputs_of_needs(tables, id)); !needed.empty()) {
    answer.add_details("These external inputs of the steps that it needs have changed: " + needed + ".");
  } else if (const std::string any = name_changes(all_inputs(tables, status.plan_id())); !any.empty()) {
    answer.add_details("Earlier steps pass their external inputs on. These inputs of the plan have changed: " + any +
                       ".");
  }
}

void explain_cache(const table_reader& tables, task_id id, const v1::TaskStatus& status, bool has_scope,
                   v1::ExplainTaskResponse& answer) {
  const v1::CacheStatus& cache = status.cache();
  if (status.reason() == v1::REASON_SAME_KEY_RUNNING) {
    const std::uint64_t runner = read_cache_runner(tables, cache.key());
    answer.clear_details();
    answer.set_summary("Waiting for " + to_string(task_id{runner != 0 ? runner : cache.source_task_id()}) +
                       ", which does the same work.");
    answer.add_details("If that task completes, this step takes its result. Otherwise the next waiting step runs.");
  } else if (status.reason() == v1::REASON_CACHED) {
    answer.set_summary("Completed from the cache, with the result of " + to_string(task_id{cache.source_task_id()}) +
                       ".");
  } else if (cache.is_forced()) {
    answer.add_details("The cache was not used, because the plan was submitted with --no-cache.");
  } else if (cache.changed().empty()) {
    answer.add_details("The cache had no current entry for this step.");
  } else {
    answer.add_details("The cache missed. Compared with the last entry of this step, the key differs in: " +
                       views::join_with_and({cache.changed().begin(), cache.changed().end()}) + ".");
    // The earlier task may lie outside the caller's scope.
    if (!has_scope) explain_changed_files(tables, id, task_id{cache.compared_task_id()}, answer);
    if (!has_scope && std::ranges::count(cache.changed(), "external inputs") != 0)
      explain_changed_inputs(tables, id, status, task_id{cache.compared_task_id()}, answer);
  }
  if (std::find(cache.changed().begin(), cache.changed().end(), needed_runs_part) != cache.changed().end())
    explain_needed_runs(tables, id, status, answer);
  if (const auto& withheld = cache.withheld_variables(); !withheld.empty() && status.failures() != 0) {
    answer.add_details("The step gets no real value for " + views::join_with_and({withheld.begin(), withheld.end()}) +
                       ", which its cache key does not cover. If a script reads such a variable, name it in the "
                       "step's command, for example as an argument.");
  }
  if (cache.has_other_source()) {
    answer.add_details(
        "The result is not stored in the cache, because the worker's function has another source or version than the "
        "submitted one, or the worker did not report its source. Run the same code on both sides. For a stub or an "
        "older worker, set cache.version.");
    answer.add_details("The values in the function's closure and its defaults must also be the same on both sides.");
    if (!cache.withheld_variables().empty())
      answer.add_details("Even with a version, the worker must have the feature 'guarded_steps'.");
    if (is_item(status)) {
      answer.add_details(
          "The same happens if an item reads `inputs` where the plan builder cannot see it. In that case, set "
          "cache.item_only to false.");
    }
  }
  if (!cache.unverified_input().empty())
    answer.add_details("The cache is not used, because there is no fingerprint from " +
                       shown_location(cache.unverified_input()) + ".");
  if (!cache.changed_input().empty())
    answer.add_details("The result is not stored in the cache, because " + shown_location(cache.changed_input()) +
                       " changed meanwhile, or could not be checked.");
  if (cache.has_changed_needs())
    answer.add_details("The result is not stored in the cache, because a step that it needs was retried meanwhile.");
  if (!cache.warning().empty()) answer.add_details("Warning: " + cache.warning() + ".");
  answer.add_details("Cache key: " + cache.key());
}

}  // namespace

void explain_files(const table_reader& tables, task_id id, const v1::TaskStatus& status, bool has_scope,
                   v1::ExplainTaskResponse& answer) {
  if (status.has_cache() && status.reason() != v1::REASON_DEPENDENCIES)
    explain_cache(tables, id, status, has_scope, answer);
  if (status.state() == v1::TASK_STATE_COMPLETED) return;
  const v1::TaskSpec spec = views::read_spec_without_payload(tables, id.value).value_or(v1::TaskSpec{});
  for (const v1::FileInput& input : spec.input_files()) {
    const auto tree = read_tree(tables, input.file().tree());
    if (!tree || tree->pieces_missing() == 0) continue;
    const std::string maker = has_scope ? "the task that made it." : tree->made_by() + ", which made it.";
    answer.add_details("The input '" + input.path() + "' has lost a piece. " +
                       (tree->made_by().empty() ? "Upload it again." : "Rerun " + maker));
  }
}

}  // namespace hive::core
