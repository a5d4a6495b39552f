#include "apps/hive-worker/input_checks.hpp"

#include <algorithm>
#include <cstdint>
#include <filesystem>
#include <iterator>
#include <set>
#include <stop_token>
#include <utility>

#include <nlohmann/json.hpp>

#include "apps/hive-worker/input_fingerprints.hpp"
#include "apps/hive-worker/recent_checks.hpp"
#include "apps/hive-worker/sidecars.hpp"
#include "apps/hive-worker/step_warning.hpp"
#include "base/text.hpp"
#include "base/utf8.hpp"

namespace hive::apps {
namespace {

/// `state` lacks the content of a URL with `fingerprint: content`, which is read only if the stamp leaves doubt.
input_change find_change_after_step(const external_input& input, result<input_state> state,
                                    const std::stop_token& stop) {
  if (state && input.is_by_content && state->content.empty()) {
    if (input.stamp != no_fingerprint && stamp_of(input, *state) == input.stamp) return input_change::none;
    if (has_only_grown(input, *state)) return input_change::grown;
    state = read_whole_states({input}, stop).front();
  }
  // A signed URL may have expired while the command ran.
  return stop.stop_requested() || !state ? input_change::possible : find_change(input, *state);
}

/// Compares the URLs with their fingerprints after the task's command.
///
/// A listing of an S3 prefix can take a thousand requests, so the items of an array share a recent check. The last item
/// always lists. An item that misses a change is stored under a fingerprint that has the earlier times of the objects,
/// so no later run finds that result.
std::vector<input_change> find_changes_after_step(const task_context& task, const std::vector<external_input>& inputs) {
  static recent_checks<input_change> recent;
  const bool is_early_item = task.item_index() + 1 < task.item_count();
  const std::uint64_t array = task.id().value - task.item_index();
  std::vector<input_change> changes(inputs.size());
  std::vector<std::size_t> due;
  std::vector<external_input> unknown;
  for (std::size_t i = 0; i < inputs.size(); ++i) {
    if (const auto known = is_early_item ? recent.find({array, inputs[i].location}) : std::nullopt) {
      changes[i] = *known;
      continue;
    }
    due.push_back(i);
    unknown.push_back(inputs[i]);
  }
  auto states = read_states(unknown, task.cancel_token());
  for (std::size_t k = 0; k < due.size(); ++k) {
    const external_input& input = inputs[due[k]];
    const bool is_shared = is_early_item && is_s3_prefix(input.location) && states[k];
    const input_change change = changes[due[k]] =
        find_change_after_step(input, std::move(states[k]), task.cancel_token());
    // An item fails only by a listing of its own, and a canceled one has found nothing.
    if (is_shared && change != input_change::certain && !task.is_canceled())
      recent.add({array, input.location}, change);
  }
  return changes;
}

/// `state` has only metadata, and content is read only if that leaves doubt.
input_change find_path_change(const external_input& input, result<input_state> state, const std::stop_token& stop) {
  if (state && (content_stamp_of(*state) == input.stamp || fingerprint_of(*state) == input.fingerprint))
    return input_change::none;
  if (state && has_only_grown(input, *state)) return input_change::grown;
  if (state) state = read_whole_states({input}, stop).front();
  if (stop.stop_requested() || (!state && state.failure().code == errc::unavailable)) return input_change::possible;
  return state ? find_change(input, *state) : input_change::certain;
}

/// Has no result of the process, whose exit code 0 would let an exit rule complete the step.
task_failure fail_for_change(const external_input& input, const std::string& detail = {}) {
  std::error_code unknown;
  std::string advice = "If the plan writes there, set `cache: false` on the steps that use it";
  if (!is_url(input.location)) {
    advice = std::filesystem::is_regular_file(input.location, unknown)
                 ? "If a step edits the file, give it a private copy with `files: {PATH: FILE}`, and no `cwd`"
                 : "If a step writes there, let it write to an output instead";
  }
  return {"the input " + shown_location(input.location) + " has changed since the plan began" + detail +
              "; use hivectl plan rerun --failed. " + advice +
              ". If only the time or ETag varies, set `fingerprint: content`",
          false,
          {},
          {}};
}

/// The paths that only one of the two has, or whose versions differ.
std::set<std::string> differing_paths(const std::map<std::string, std::string>& before,
                                      const std::map<std::string, std::string>& now) {
  std::map<std::string, std::string> differing;
  std::ranges::set_symmetric_difference(before, now, std::inserter(differing, differing.end()));
  std::set<std::string> paths;
  for (const auto& one : differing) paths.insert(one.first);
  return paths;
}

}  // namespace

input_watch::input_watch(task_context& task) : task_(task) {
  for (external_input& input : read_input_list(task.spec().checked_inputs())) {
    if (input.fingerprint == no_fingerprint) continue;
    if (!is_url(input.location)) {
      paths_.push_back({input, !input.is_carried});
    } else {
      urls_.push_back(std::move(input));
    }
  }
}

std::optional<task_failure> input_watch::check_paths() {
  constexpr std::size_t shown_max = 5;
  const std::stop_token stop = task_.cancel_token();
  std::vector<external_input> by_metadata;
  for (const watched_path& path : paths_) by_metadata.push_back({path.input.location});
  auto states = read_states(by_metadata, stop);
  sidecar_finder finder;
  for (std::size_t i = 0; i < paths_.size(); ++i) {
    const external_input& input = paths_[i].input;
    if (states[i]) add_sidecar_states(finder.find(input.location), {}, stop, *states[i]);
    const auto now = states[i] ? states[i]->versions : input_state{}.versions;
    const auto before = std::exchange(paths_[i].versions, now);
    // A worker need not have the disk that an earlier step has read.
    if (before ? *before == now : input.is_carried && !states[i]) continue;
    const std::string newest = states[i] ? as_utf8(states[i]->newest_file) : "";
    const std::string detail = newest.empty() ? "" : " (its most recently changed file is " + newest + ")";
    const input_change change = find_path_change(input, std::move(states[i]), stop);
    if (change == input_change::certain && paths_[i].is_read_in_place && task_.spec().has_cache())
      return fail_for_change(input, detail);
    if (before) {
      doubts_[input.location] = join_first(differing_paths(*before, now), shown_max) +
                                " has changed, or was written to or replaced, while the step ran" + detail;
    } else if (change != input_change::none) {
      doubts_[input.location] = input.location + " or a sidecar of it has changed or cannot be reached" + detail;
    }
  }
  return std::nullopt;
}

std::optional<task_failure> input_watch::check_copies() {
  std::set<std::string> copied;
  std::string in_place = task_.payload();
  for (const v1::FileInput& file : task_.spec().input_files()) {
    std::error_code unknown;
    if (!file.is_derived() && std::filesystem::is_regular_file(file.external(), unknown)) {
      copied.insert(file.external());
    } else {
      in_place += '\n' + file.external();
    }
  }
  if (copied.empty()) return std::nullopt;
  auto failure = check_paths();
  in_place = without_quoting(in_place);
  for (watched_path& path : paths_) {
    if (copied.contains(path.input.location))
      path.is_read_in_place = in_place.find(without_quoting(path.input.location)) != std::string::npos;
  }
  return failure;
}

task_outcome input_watch::finish(task_outcome outcome) {
  auto* const output = std::get_if<task_output>(&outcome.value());
  if (output == nullptr) return outcome;
  if (auto failure = check_paths()) return *std::move(failure);
  const std::vector<input_change> changes = find_changes_after_step(task_, urls_);
  for (std::size_t i = 0; i < urls_.size(); ++i) {
    const input_change change = changes[i];
    if (change == input_change::certain && task_.spec().has_cache()) return fail_for_change(urls_[i]);
    const std::string shown = shown_location(urls_[i].location);
    if (change != input_change::none) doubts_[shown] = shown + " has changed or cannot be reached";
  }
  if (doubts_.empty()) return outcome;
  for (const auto& [location, note] : doubts_) log_note(task_, note + ", so the cache will not reuse this work");
  auto report = nlohmann::json::parse(output->payload);
  report[changed_input_member] = doubts_.rbegin()->first;
  output->payload = report.dump();
  return outcome;
}

}  // namespace hive::apps
