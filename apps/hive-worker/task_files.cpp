#include "apps/hive-worker/task_files.hpp"

#include <unistd.h>

#include <algorithm>
#include <condition_variable>
#include <mutex>
#include <system_error>
#include <thread>
#include <utility>

#include "apps/executor/run_folder.hpp"
#include "apps/hive-worker/path_state.hpp"
#include "apps/hive-worker/private_copy.hpp"
#include "apps/hive-worker/sidecars.hpp"
#include "apps/hive-worker/step_warning.hpp"
#include "base/external_inputs.hpp"

namespace hive::apps {
namespace {

/// Each report is a write to the log, so transfers that end sooner make none.
constexpr std::chrono::seconds report_interval{1};
constexpr int upload_passes_max = 3;
/// With the default --kill-grace of 5 s, the report still arrives within the node's default grace period of 10 s.
constexpr std::chrono::seconds upload_time_after_timeout{4};

/// The size of a file, or of the files in a folder. What cannot be read is left to the upload to report.
std::uint64_t bytes_at(const std::filesystem::path& path) {
  const auto bytes_of_file = [](const std::filesystem::path& file) -> std::uint64_t {
    std::error_code failure;
    const std::uint64_t bytes = std::filesystem::file_size(file, failure);
    return failure ? 0 : bytes;
  };
  std::uint64_t bytes = bytes_of_file(path);
  std::error_code failure;
  for (std::filesystem::recursive_directory_iterator at{path, failure}, end; !failure && at != end;
       at.increment(failure))
    bytes += bytes_of_file(at->path());
  return bytes;
}

/// Gives the files at or below `path` the modification time `time`, which the first of them sets if it is empty.
/// Tools distrust an index that is older than its data. Not every file system allows this.
void share_file_time(const std::filesystem::path& path, std::optional<std::filesystem::file_time_type>& time) {
  const auto set_time = [&time](const std::filesystem::path& file) {
    std::error_code failure;
    if (!std::filesystem::is_regular_file(std::filesystem::symlink_status(file, failure))) return;
    if (time) {
      std::filesystem::last_write_time(file, *time, failure);
    } else if (const auto own = std::filesystem::last_write_time(file, failure); !failure) {
      time = own;
    }
  };
  set_time(path);
  std::error_code failure;
  for (std::filesystem::recursive_directory_iterator at{path, failure}, end; !failure && at != end;
       at.increment(failure))
    set_time(at->path());
}

std::pair<std::uintmax_t, std::filesystem::file_time_type> size_and_time_of(const std::filesystem::path& file) {
  std::error_code ignored;
  return {std::filesystem::file_size(file, ignored), std::filesystem::last_write_time(file, ignored)};
}

/// Changes with a file's resolved path, size, times, inode and mode. Empty if there is no such file.
std::string version_of(const std::filesystem::path& file) {
  auto state = read_path_state(file.string(), {}, {});
  return state ? state->versions[file.string()] : "";
}

bool is_link_to_input(const std::filesystem::path& folder, const v1::FileInput& input) {
  std::error_code ignored;
  return std::filesystem::read_symlink(folder / input.path(), ignored) == input.external();
}

struct wanted_output {
  const v1::OutputSpec* spec;
  result<found_output> found;
  std::uint64_t bytes = 0;  // measured only after a failure
};

std::string describe_missing(const v1::OutputSpec& output) {
  if (output.is_glob()) return "no file matches " + output.path();
  const bool has_star = output.path().find('*') != std::string::npos;
  return "the step did not create " + output.path() + (has_star ? "; for a pattern, write {glob: PATTERN}" : "");
}

}  // namespace

task_files::task_files(task_context& task, const file_client& files, const std::string& workplace,
                       const std::string& cwd)
    : task_(task),
      files_(files.for_task(task.id(), task.attempt())),
      folder_(cwd.empty() ? workplace + "/" + to_string(task.id()) + "-" + std::to_string(task.attempt().value) : cwd),
      is_own_folder_(cwd.empty()) {}

task_files::~task_files() {
  if (is_own_folder_) executor::remove_folder(folder_.string());
}

bool task_files::report(double fraction, const std::string& message) {
  const auto now = std::chrono::steady_clock::now();
  if (now - reported_at_ < report_interval) return false;
  reported_at_ = now;
  shows_transfer_ = true;
  task_.progress(fraction, message);
  return true;
}

transfer_options task_files::options_for(const std::string& activity) {
  transfer_options options;
  options.on_progress = [this, activity](std::uint64_t done, std::uint64_t total) {
    if (total != 0) report(static_cast<double>(done) / static_cast<double>(total), activity);
  };
  options.on_wait = [last = std::string{}, this](const error& why) mutable {
    has_waited_ = true;
    if (why.message != last && report(0, "waiting for the file store: " + why.message)) last = why.message;
  };
  options.stop = stop_;
  options.waits_forever = true;
  return options;
}

result<void> task_files::note_input_paths(const v1::FileInput& input) {
  if (std::ranges::none_of(task_.spec().outputs(), &v1::OutputSpec::is_glob)) return {};
  input_paths_.insert(input.path());
  std::error_code ignored;
  if (!std::filesystem::is_directory(folder_ / input.path(), ignored)) return {};
  // The stored listing counts, because another task may have added files to a shared folder.
  const auto note_part = [&](const std::string&, const v1::TreeListing& listing) {
    for (const v1::TreeEntry& entry : listing.entries()) {
      std::string path = input.path() + "/" + entry.path();
      while (input_paths_.insert(path).second) path.resize(path.rfind('/'));
    }
    return result<void>{};
  };
  return files_.for_each_part(input.file().tree(), note_part, options_for("fetching " + input.path()));
}

std::optional<task_outcome> task_files::place_external_input(const v1::FileInput& input, bool is_copied) {
  const std::string name = "input '" + input.path() + "': ";
  if (!is_own_folder_) {
    return task_failure{
        name + "a step with `cwd` gets no links or copies; write the external input in its command", false, {}, {}};
  }
  const std::filesystem::path place = folder_ / input.path();
  std::error_code failure;
  std::filesystem::create_directories(place.parent_path(), failure);
  if (!failure && !is_copied) std::filesystem::create_symlink(input.external(), place, failure);
  if (failure) return task_failure{name + "cannot create it: " + failure.message(), true, {}, {}};
  input_paths_.insert(input.path());
  if (is_copied) return place_copy(input.external(), input.path());
  if (std::filesystem::is_regular_file(place, failure)) linked_files_[input.path()] = size_and_time_of(place);
  return std::nullopt;
}

std::optional<task_outcome> task_files::place_copy(const std::filesystem::path& original, const std::string& path) {
  if (const auto made = make_private_copy(original, folder_ / path, options_for("copying " + path)); !made) {
    const std::string why = "input '" + path + "': " + made.failure().message;
    if (task_.is_canceled()) return task_canceled{};
    if (made.failure().code == errc::resource_exhausted) return task_returned{why};
    return task_failure{why, true, {}, {}};
  }
  copies_[path] = version_of(folder_ / path);
  return std::nullopt;
}

std::optional<task_outcome> task_files::place_sidecars() {
  sidecar_finder finder;
  for (const v1::FileInput& input : task_.spec().input_files()) {
    if (!copies_.contains(input.path())) continue;
    for (const sidecar& one : finder.find(input.external())) {
      const std::string path = input.path() + one.ending;
      std::error_code unknown;
      // A sidecar without an ending finds the copy itself there.
      if (exists(symlink_status(folder_ / path, unknown)) || ::access(one.path.c_str(), R_OK) != 0) continue;
      if (auto ended = place_copy(one.path, path)) return ended;
    }
  }
  return std::nullopt;
}

std::optional<task_outcome> task_files::place_external_inputs() {
  std::vector<const v1::FileInput*> linked;  // last, so that no copy goes through a link
  for (const v1::FileInput& input : task_.spec().input_files()) {
    if (input.external().empty() || is_url(input.external())) continue;
    std::error_code failure;
    // A path that cannot be examined gets no link either, since it may turn out to be a file.
    const auto kind = std::filesystem::status(input.external(), failure);
    if (input.is_derived() || (!failure && !is_regular_file(kind))) {
      linked.push_back(&input);
    } else if (auto ended = place_external_input(input, /*is_copied=*/true)) {
      return ended;
    }
  }
  for (const v1::FileInput* input : linked) {
    if (auto ended = place_external_input(*input, /*is_copied=*/false)) return ended;
  }
  return place_sidecars();
}

void task_files::check_originals(task_outcome& outcome) {
  for (const v1::FileInput& input : task_.spec().input_files()) {
    const auto before = linked_files_.find(input.path());
    if (before == linked_files_.end() || !is_link_to_input(folder_, input)) continue;
    if (before->second == size_and_time_of(folder_ / input.path())) continue;
    const std::string text = "the external input " + input.external() + " has changed. '" + input.path() +
                             "' is a link, so writing to it changes the original";
    warn_of(task_, outcome, text);
    // Another attempt would read what this one has left. Without the process's result, no exit rule can accept it.
    if (!std::holds_alternative<task_canceled>(outcome.value()))
      outcome = task_failure{text + "; files: {PATH: FILE} gives a copy", false, {}, {}};
  }
}

void task_files::remove_inner_inputs() {
  const auto remove = [this](const std::string& path) {
    const auto leads_through = [&](const v1::OutputSpec& one) { return (one.path() + '/').starts_with(path + '/'); };
    // A glob would match a sidecar, which is not among the input paths, because the step may write its own.
    const bool is_inner = path.find('/') != std::string::npos || !input_paths_.contains(path);
    std::error_code ignored;
    if (is_inner && std::ranges::none_of(task_.spec().outputs(), leads_through))
      std::filesystem::remove(folder_ / path, ignored);
  };
  // The version also differs if the step has put a link on the way, and what lies behind that is not hive's to remove.
  for (const auto& [path, version] : copies_) {
    if (version == version_of(folder_ / path)) remove(path);
  }
  for (const v1::FileInput& input : task_.spec().input_files()) {
    if (!input.external().empty() && is_link_to_input(folder_, input)) remove(input.path());
  }
}

std::optional<task_outcome> task_files::stage_inputs(client& node) {
  std::error_code failure;
  if (is_own_folder_) std::filesystem::create_directory(folder_, failure);
  if (failure) return task_returned{"cannot create " + folder_.string() + ": " + failure.message(), true};
  if (!std::filesystem::is_directory(folder_, failure))
    return task_failure{"cwd: there is no folder " + folder_.string(), false, {}, {}};
  if (!is_own_folder_ && !task_.spec().input_files().empty()) {
    auto on_wait = [last = std::string{}, this](const std::string& message) mutable {
      if (message != last && report(0, message)) last = message;
    };
    if (auto outcome = in_cwd_.emplace(task_, node, folder_).claim_paths(on_wait)) return outcome;
  }
  std::optional<std::filesystem::file_time_type> staged_at;
  for (const v1::FileInput& input : task_.spec().input_files()) {
    if (!input.has_file()) continue;
    const auto fetch = [&](const std::filesystem::path& to) {
      auto fetched = files_.get(input.file().tree(), to, options_for("fetching " + input.path()));
      if (fetched) share_file_time(to, staged_at);
      return fetched;
    };
    auto got = in_cwd_ ? in_cwd_->place(input, fetch) : fetch(folder_ / input.path());
    if (got) got = note_input_paths(input);
    if (got) continue;
    if (task_.is_canceled()) return task_canceled{};
    const std::string why =
        "input '" + input.path() + "': " + to_string(got.failure().code) + ": " + got.failure().message;
    // This worker's disk is full, which another's may not be.
    if (got.failure().code == errc::resource_exhausted) return task_returned{why};
    // The node does not know this lease. It is probably over.
    if (got.failure().code == errc::permission_denied && got.failure().field == "task_id")
      return task_returned{why, true};
    return task_failure{why, false, {}, {}};
  }
  if (in_cwd_) in_cwd_->hide_list();
  auto ended = place_external_inputs();  // last, so that no download goes through a link
  if (std::exchange(shows_transfer_, false)) task_.progress(0);
  return ended;
}

result<v1::FileRef> task_files::upload_output(const v1::OutputSpec& output, const found_output& found) {
  if (found.paths.empty()) return error{errc::not_found, describe_missing(output), {}};
  const transfer_options options = options_for("storing " + output.name());
  return output.is_glob() ? files_.put_paths(found.base, found.paths, options)
                          : files_.put(folder_ / output.path(), options);
}

result<std::vector<v1::NamedFile>> task_files::upload_outputs(bool has_succeeded) {
  std::vector<wanted_output> wanted;
  for (const v1::OutputSpec& output : task_.spec().outputs()) {
    if (!has_succeeded && !output.is_always()) continue;
    wanted.push_back({&output, find_output(folder_, input_paths_, output, stop_)});
    wanted_output& one = wanted.back();
    if (has_succeeded || !one.found) continue;
    for (const std::string& path : one.found->paths) one.bytes += bytes_at(one.found->base / path);
  }
  // A timeout may cut the uploads short, and a large output must not cost the small ones.
  std::stable_sort(wanted.begin(), wanted.end(), [](const auto& a, const auto& b) { return a.bytes < b.bytes; });
  std::vector<v1::NamedFile> files;
  for (const auto& [spec, found, bytes] : wanted) {
    const v1::OutputSpec& output = *spec;
    if (found && found->paths.empty() && output.is_optional()) continue;
    const auto file = found ? upload_output(output, *found) : found.failure();
    if (file) {
      v1::NamedFile& named = files.emplace_back();
      named.set_name(output.name());
      *named.mutable_file() = *file;
    } else if (has_succeeded) {
      return error{file.failure().code, "output '" + output.name() + "': " + file.failure().message, {}};
    }
  }
  const auto place_of = [&outputs = task_.spec().outputs()](const v1::NamedFile& file) {
    return std::find_if(outputs.begin(), outputs.end(), [&](const auto& one) { return one.name() == file.name(); });
  };
  if (!has_succeeded)
    std::sort(files.begin(), files.end(), [&](const auto& a, const auto& b) { return place_of(a) < place_of(b); });
  return files;
}

result<std::vector<v1::NamedFile>> task_files::upload_outputs_together(bool has_succeeded) {
  for (int pass = 1;; ++pass) {
    has_waited_ = false;
    auto files = upload_outputs(has_succeeded);
    if (!files || files->size() < 2 || !has_waited_ || task_.is_canceled() || pass == upload_passes_max) return files;
  }
}

result<std::vector<v1::NamedFile>> task_files::upload_outputs_after_timeout() {
  std::stop_source deadline;
  stop_ = deadline.get_token();
  const std::jthread timer{[&deadline](const std::stop_token& is_done) {
    std::mutex mutex;
    std::unique_lock lock(mutex);
    std::condition_variable_any{}.wait_for(lock, is_done, upload_time_after_timeout, [] { return false; });
    deadline.request_stop();
  }};
  return upload_outputs(/*has_succeeded=*/false);
}

void task_files::log_dropped_outputs(const std::vector<v1::NamedFile>& stored) {
  for (const v1::OutputSpec& output : task_.spec().outputs()) {
    const auto is_it = [&output](const v1::NamedFile& file) { return file.name() == output.name(); };
    if (!output.is_always() || std::ranges::any_of(stored, is_it)) continue;
    if (const auto found = find_output(folder_, input_paths_, output, {}); !found || !found->paths.empty())
      task_.log(v1::TaskLogChunk::STREAM_STDERR, "\n[hive: output '" + output.name() + "' could not be stored]\n");
  }
}

task_outcome task_files::store_outputs(task_outcome outcome) {
  check_originals(outcome);
  remove_inner_inputs();
  if (in_cwd_ && !task_.is_canceled()) {
    if (auto changed = in_cwd_->check_shared_files()) outcome = *std::move(changed);
  }
  if (auto* const output = std::get_if<task_output>(&outcome.value())) {
    auto files = upload_outputs_together(/*has_succeeded=*/true);
    if (files) {
      output->files = *std::move(files);
      return outcome;
    }
    if (task_.is_canceled() && !task_.is_time_over()) return task_canceled{};
    // Without the process's result, whose exit code 0 would let an exit rule complete the step.
    outcome = task_failure{files.failure().message, false, {}, {}};
  }
  if (auto* const failure = std::get_if<task_failure>(&outcome.value())) {
    auto files = upload_outputs_together(/*has_succeeded=*/false);
    // A timeout has stopped those uploads, before they began or midway.
    if (task_.is_time_over()) files = upload_outputs_after_timeout();
    if (files) failure->files = *std::move(files);
    if (task_.is_time_over() || !task_.is_canceled()) log_dropped_outputs(failure->files);
  }
  return outcome;
}

void task_files::keep_folder(failed_folders& keeper) {
  if (!is_own_folder_ || !keeper.is_enabled()) return;
  const auto kept = keeper.keep(folder_);
  const std::string fate = kept ? "is kept on its worker at " + *kept : "could not be kept: " + kept.failure().message;
  task_.log(v1::TaskLogChunk::STREAM_STDERR, "\n[hive: the folder of this attempt " + fate + "]\n");
}

}  // namespace hive::apps
