#include "apps/hive-worker/input_checks.hpp"

#include <fnmatch.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <filesystem>
#include <optional>
#include <stop_token>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <nlohmann/json.hpp>

#include "apps/hive-worker/path_state.hpp"
#include "apps/hive-worker/sidecars.hpp"
#include "apps/hive-worker/url_state.hpp"
#include "base/external_inputs.hpp"
#include "base/file_tree.hpp"
#include "base/text.hpp"
#include "base/utf8.hpp"

namespace hive::apps {
namespace {

/// Reads several inputs at a time, because each may wait for a server.
std::vector<result<input_state>> read_states(const std::vector<external_input>& inputs, const std::stop_token& stop) {
  constexpr std::size_t threads_max = 16;
  std::optional<url_reader> urls;
  if (std::ranges::any_of(inputs, is_url, &external_input::location)) urls.emplace();
  const std::stop_callback on_stop{stop, [&urls] {
                                     if (urls) urls->abort();
                                   }};
  std::vector<result<input_state>> states(inputs.size(), input_state{});
  std::atomic<std::size_t> next = 0;
  const auto work = [&] {
    for (std::size_t i = next++; i < inputs.size() && !stop.stop_requested(); i = next++) {
      const external_input& input = inputs[i];
      states[i] = urls && is_url(input.location) ? urls->read(input.location, input.is_by_content)
                                                 : read_path_state(input.location, input.is_by_content, stop);
    }
  };
  std::vector<std::jthread> threads;
  while (threads.size() + 1 < std::min(inputs.size(), threads_max)) threads.emplace_back(work);
  work();
  threads.clear();
  return states;
}

std::string short_hash_of(const std::string& state, std::size_t digits) {
  return state.empty() ? no_fingerprint : sha256_hex(state).substr(0, digits);
}

/// The first half of a fingerprint leaves out sidecars and empty folders, which steps may create while the plan runs.
constexpr std::size_t own_digits = fingerprint_digits / 2;

std::string fingerprint_of(const external_input& input, const input_state& state, const std::string& sidecars) {
  const std::string& own = input.is_by_content ? state.content : state.metadata;
  return own.empty() ? no_fingerprint
                     : short_hash_of(own, own_digits) + short_hash_of(own + '+' + state.names + sidecars, own_digits);
}

bool has_same_data(const external_input& input, const input_state& state) {
  return input.fingerprint.substr(0, own_digits) == fingerprint_of(input, state, {}).substr(0, own_digits);
}

enum class input_change : std::uint8_t {
  none,
  possible,  // a folder has gained files, or the input cannot be reached
  certain,
};

/// `state` has only the metadata.
input_change find_change(const external_input& input, result<input_state> state, const std::stop_token& stop) {
  const auto is_stamped = [&input](const std::string& text) {
    return short_hash_of(text, stamp_digits) == input.stamp;
  };
  if (state && is_stamped(state->metadata)) return input_change::none;
  if (state && std::ranges::any_of(state->before_additions, is_stamped)) return input_change::possible;
  if (state && input.is_by_content) state = read_states({input}, stop).front();
  // A signed URL may have expired while the command ran.
  const bool is_out_of_reach = !state && (is_url(input.location) || state.failure().code == errc::unavailable);
  if (stop.stop_requested() || is_out_of_reach) return input_change::possible;
  return state && has_same_data(input, *state) ? input_change::none : input_change::certain;
}

void log_input_note(task_context& task, const std::string& text) {
  task.log(v1::TaskLogChunk::STREAM_STDERR, "[hive: " + text + "]\n");
}

/// The message has the first lines, and the log has all.
task_failure fail_for_inputs(task_context& task, const std::string& summary, std::vector<std::string> lines,
                             bool is_retryable) {
  constexpr std::size_t shown_max = 5;
  if (lines.size() > shown_max) {
    task.log(v1::TaskLogChunk::STREAM_STDERR, join(lines, "\n") + '\n');
    lines.resize(shown_max);
    lines.emplace_back("the step's log has the rest");
  }
  return {as_utf8(summary + ": " + join(lines, "; ")), is_retryable, {}, {}};
}

/// Programs do not count: no key covers those.
bool is_data_file(const std::string& path) {
  std::error_code unknown;
  return std::filesystem::is_regular_file(path, unknown) && ::access(path.c_str(), X_OK) != 0;
}

bool has_wildcard(std::string_view text) { return text.find_first_of("*?[") != std::string_view::npos; }

/// The distinct absolute paths and glob patterns in a command.
std::vector<std::string> paths_in_command(std::string_view payload) {
  constexpr std::size_t paths_max = 100;
  const std::string text = without_quoting(payload);
  std::vector<std::string> paths;
  // Brackets may enclose a list of paths, or be part of a pattern.
  for (const char* const separators : {" =:,;|&<>(){}[]", " =:,;|&<>(){}"}) {
    for (std::string_view word : split_words(text, separators)) {
      if (word.ends_with(']') && std::ranges::count(word, ']') > std::ranges::count(word, '[')) word.remove_suffix(1);
      if (!word.starts_with('/') || word.starts_with("/dev/") || word.starts_with("/proc/")) continue;
      // A pattern for the root folder is the start of a comment, or follows a variable.
      if (has_wildcard(word.substr(0, word.find('/', word.find_first_not_of('/'))))) continue;
      if (paths.size() < paths_max && std::ranges::count(paths, word) == 0) paths.emplace_back(word);
    }
  }
  return paths;
}

/// Unlike glob(3), reads at most `entries_left` entries of folders. The paths need not exist.
std::vector<std::filesystem::path> expand_pattern(const std::filesystem::path& pattern, std::size_t& entries_left) {
  std::vector<std::filesystem::path> paths(1);
  for (const std::filesystem::path& part : pattern) {
    for (const std::filesystem::path& folder : std::exchange(paths, {})) {
      if (!has_wildcard(part.native())) {
        paths.push_back(folder / part);
        continue;
      }
      std::error_code unknown;
      for (std::filesystem::directory_iterator entry{folder, unknown}, end; entry != end && entries_left != 0;
           entry.increment(unknown), --entries_left) {
        if (::fnmatch(part.c_str(), entry->path().filename().c_str(), FNM_PERIOD) == 0) paths.push_back(entry->path());
      }
    }
  }
  return paths;
}

/// Whether the path is an input, lies within one, or is the sidecar of one.
bool is_declared_path(const std::vector<external_input>& inputs, const std::string& path) {
  return std::ranges::any_of(inputs, [&path](const external_input& one) {
    const std::string stem = sidecar_stem(one.location).string() + '.';
    return one.contains(path) || (path.starts_with(stem) && path.find('/', stem.size()) == std::string::npos);
  });
}

}  // namespace

task_outcome take_fingerprints(task_context& task) {
  std::vector<external_input> inputs = read_input_list(task.payload());
  const auto states = read_states(inputs, task.cancel_token());
  const auto sidecars = read_sidecars(inputs, task.cancel_token());
  if (task.is_canceled()) return task_canceled{};
  std::vector<std::string> unreadable;
  std::vector<std::string> changed;
  bool may_pass = true;
  for (std::size_t i = 0; i < inputs.size(); ++i) {
    external_input& input = inputs[i];
    const result<input_state>& state = states[i];
    if (!state) {
      unreadable.push_back(input.location + " (" + state.failure().message + ")");
      may_pass = may_pass && state.failure().code == errc::unavailable;
      continue;
    }
    const std::string now = fingerprint_of(input, *state, sidecars[i]);
    if (!input.fingerprint.empty() && !has_same_data(input, *state)) changed.push_back(input.location);
    if (now == no_fingerprint)
      log_input_note(task, input.location + " has no fingerprint, so its steps are not cached");
    input.fingerprint = now;
    input.stamp = short_hash_of(state->metadata, stamp_digits);
  }
  if (!unreadable.empty())
    return fail_for_inputs(task, "cannot read " + plural(unreadable.size(), "input"), unreadable, may_pass);
  if (changed.empty()) return task_output{write_fingerprints(inputs), "text/plain"};
  return fail_for_inputs(task,
                         "a retry would mix results of old and new data, so use hivectl plan rerun --failed. Changed "
                         "since the plan began",
                         changed, /*is_retryable=*/false);
}

task_outcome with_checked_inputs(task_context& task, task_outcome outcome) {
  auto* const output = std::get_if<task_output>(&outcome.value());
  if (output == nullptr || task.spec().checked_inputs().empty()) return outcome;
  std::vector<external_input> inputs = read_input_list(task.spec().checked_inputs());
  std::erase_if(inputs, [](const external_input& one) { return one.stamp == no_fingerprint; });
  std::vector<external_input> by_metadata = inputs;
  for (external_input& input : by_metadata) input.is_by_content = false;
  auto states = read_states(by_metadata, task.cancel_token());
  for (std::size_t i = 0; i < inputs.size(); ++i) {
    const input_change change = find_change(inputs[i], std::move(states[i]), task.cancel_token());
    if (change == input_change::none) continue;
    // Without the process's result, whose exit code 0 would let an exit rule complete the step.
    if (change == input_change::certain && task.spec().has_cache()) {
      return task_failure{
          "the input " + inputs[i].location +
              " has changed since the plan began; use hivectl plan rerun --failed. If the plan writes there, "
              "set `cache: false` on the steps that use it. If only the time or ETag varies, set `fingerprint: "
              "content`",
          false,
          {},
          {}};
    }
    log_input_note(task,
                   inputs[i].location + " has changed or cannot be reached, so the cache will not reuse this work");
    auto report = nlohmann::json::parse(output->payload);
    report[changed_input_member] = inputs[i].location;
    output->payload = report.dump();
  }
  return outcome;
}

std::string warn_of_undeclared_file(const task_context& task) {
  constexpr std::size_t shown_max = 5;
  constexpr std::size_t entries_max = 10'000;
  const std::vector<external_input> inputs = read_input_list(task.spec().checked_inputs());
  const auto is_undeclared = [&inputs](const std::filesystem::path& path) {
    return is_data_file(path.native()) && !is_declared_path(inputs, path.native());
  };
  std::size_t entries_left = entries_max;
  std::vector<std::string> paths;
  for (const std::string& path : paths_in_command(task.payload())) {
    if (!is_declared_path(inputs, path) && std::ranges::any_of(expand_pattern(path, entries_left), is_undeclared))
      paths.push_back(path);
  }
  if (paths.empty()) return {};
  return "the cache does not notice changes to " + join_first(paths, shown_max) +
         "; declare what the step reads as an external input, or set `cache: false`";
}

}  // namespace hive::apps
