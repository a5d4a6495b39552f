#include "apps/hive-worker/fingerprint_task.hpp"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>
#include <vector>

#include "apps/hive-worker/input_fingerprints.hpp"
#include "apps/hive-worker/step_warning.hpp"
#include "base/text.hpp"
#include "base/utf8.hpp"

namespace hive::apps {
namespace {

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

/// Takes the fingerprints of the task's inputs, and then those of the files in its listed folders.
class fingerprint_taker {
 public:
  explicit fingerprint_taker(task_context& task) : task_(task) {}

  task_outcome run() {
    std::vector<external_input> inputs = read_input_list(task_.payload());
    listing_bytes_ = inputs.size() * fingerprint_line_bytes;
    take(inputs);
    if (unreadable_.empty()) take(files_);
    if (task_.is_canceled()) return task_canceled{};
    if (!unreadable_.empty()) {
      task_failure failure =
          fail_for_inputs(task_, "cannot read " + plural(unreadable_.size(), "input"), unreadable_, may_pass_);
      failure.retry_after = std::min<std::chrono::seconds>(asked_delay_, std::chrono::hours{1});
      return failure;
    }
    if (!changed_.empty()) {
      return fail_for_inputs(task_,
                             "a retry would mix results of old and new data, so use hivectl plan rerun --failed. "
                             "Changed since the plan began",
                             changed_, /*is_retryable=*/false);
    }
    std::string payload = write_fingerprints(inputs, files_);
    // Readers of the fingerprints skip these lines.
    if (!causes_.empty() && payload.size() + causes_.size() < result_bytes_max) payload += '\n' + causes_;
    std::get<task_output>(success_.value()).payload = std::move(payload);
    return std::move(success_);
  }

 private:
  /// Upper bounds for what write_fingerprints() adds for an input, and for a listed file besides its location.
  static constexpr std::size_t fingerprint_line_bytes = 36;
  static constexpr std::size_t listed_line_bytes = 54;
  static constexpr std::size_t result_bytes_max = 1U << 20U;

  void take(std::vector<external_input>& inputs) {
    const auto states = read_whole_states(inputs, task_.cancel_token(), &asked_delay_);
    for (std::size_t i = 0; i < inputs.size() && !task_.is_canceled(); ++i) {
      const result<void> taken = states[i] ? take_one(inputs[i], *states[i]) : states[i].failure();
      if (taken) continue;
      unreadable_.push_back(shown_location(inputs[i].location) + " (" + taken.failure().message + ")");
      may_pass_ = may_pass_ && taken.failure().code == errc::unavailable;
    }
  }

  result<void> take_one(external_input& input, const input_state& state) {
    const bool is_retry = !input.fingerprint.empty();
    if (is_retry) check_for_retry(input, state);
    input.fingerprint = fingerprint_of(state);
    input.stamp = stamp_of(input, state);
    if (!input.data_stamp.empty()) input.data_stamp = data_stamp_of(state.data);
    note_doubt(input, state.why_unknown);
    return input.is_listed && !is_retry ? add_listed_files(input, state) : result<void>{};
  }

  /// Drops what the input cannot rely on.
  void note_doubt(external_input& input, const std::string& why) {
    if (!why.empty()) {
      input.stamp = no_fingerprint;
      if (!input.is_by_content) input.fingerprint = no_fingerprint;
    }
    if (input.fingerprint != no_fingerprint) return;
    const std::string shown = shown_location(input.location);
    log_note(task_, shown + " has no fingerprint, so its steps are not cached" + (why.empty() ? "" : ": ") + why);
    if (!why.empty() && why.find_first_of("\t\n") == std::string::npos) causes_ += shown + ": " + as_utf8(why) + '\n';
  }

  /// The node keeps the first fingerprints, and the first listing of a folder, so new files there mix with nothing.
  /// Each listed file has its own check, and a step that reads the whole folder checks that itself.
  void check_for_retry(const external_input& input, const input_state& state) {
    const input_change change = find_change(input, state);
    if ((change == input_change::certain || change == input_change::grown) && !input.is_listed) {
      changed_.push_back(shown_location(input.location));
    } else if (change != input_change::none) {
      warn_of(task_, success_,
              shown_location(input.location) + " may have changed; the retry keeps the plan's first fingerprints");
    }
  }

  result<void> add_listed_files(const external_input& folder, const input_state& state) {
    const auto refusal = [](const std::string& text) { return error{errc::invalid_argument, "foreach " + text, {}}; };
    if (is_url(folder.location)) return refusal("cannot list a URL; name its files in a sheet");
    const std::string start = folder.location.substr(0, folder.location.find_last_not_of('/') + 1);
    if (!state.broken_links.empty()) {
      const std::string links = as_utf8(join_first(state.broken_links, 5));
      warn_of(task_, success_, "foreach skips the broken links in " + folder.location + ": " + links);
    }
    for (const std::string& name : state.files) {
      external_input file{start + name, folder.is_by_content, {}, {}, no_fingerprint};
      const std::string fault = is_utf8(name) ? location_fault(file.location) : "must be UTF-8";
      if (!fault.empty()) return refusal("cannot take '" + name.substr(1) + "', because a path " + fault);
      listing_bytes_ += file.location.size() + listed_line_bytes;
      if (listing_bytes_ > result_bytes_max) {
        return refusal("cannot take its " + plural(state.files.size(), "file") +
                       ", because a plan's listings can have at most 1 MiB; name the files in a sheet");
      }
      files_.push_back(std::move(file));
    }
    return {};
  }

  task_context& task_;
  task_outcome success_ = task_output{{}, "text/plain"};  // collects the warnings
  std::vector<external_input> files_;
  std::size_t listing_bytes_ = 0;
  std::vector<std::string> unreadable_;
  bool may_pass_ = true;  // another attempt may be able to read all inputs
  std::chrono::seconds asked_delay_{};
  std::vector<std::string> changed_;
  std::string causes_;  // a line "LOCATION: WHY" for each input without a fingerprint, for the node's warnings
};

}  // namespace

task_outcome take_fingerprints(task_context& task) { return fingerprint_taker{task}.run(); }

}  // namespace hive::apps
