#include "apps/hive-worker/staged_inputs.hpp"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <mutex>
#include <system_error>
#include <thread>
#include <utility>

#include "apps/executor/run_folder.hpp"
#include "apps/hive-worker/cwd_lock.hpp"
#include "base/file_tree.hpp"
#include "client/files.hpp"

namespace hive::apps {
namespace {

constexpr std::chrono::milliseconds claim_pause_min{2};
constexpr std::chrono::milliseconds claim_pause_max{250};
constexpr std::chrono::seconds lock_wait_max{30};

/// An input with `keeps_name` has no path itself, and a step with `cwd` gets no links to external inputs.
bool needs_claim(const v1::FileInput& input) { return !input.keeps_name() && input.external().empty(); }

bool is_path_taken(const std::filesystem::path& path) {
  std::error_code ignored;
  return std::filesystem::exists(std::filesystem::symlink_status(path, ignored));
}

/// -1 if there is no such file.
std::int64_t modified_ns_of(const std::filesystem::path& path) {
  struct stat facts {};
  if (::lstat(path.c_str(), &facts) != 0) return -1;
  constexpr std::int64_t ns_per_second = 1'000'000'000;
  return (facts.st_mtim.tv_sec * ns_per_second) + facts.st_mtim.tv_nsec;
}

bool has_content(const std::filesystem::path& path, const std::string& tree) {
  std::error_code ignored;
  if (std::filesystem::is_symlink(path, ignored)) return false;
  const auto found = file_client::reference_of(path);
  return found && found->tree() == tree;
}

/// Removes `path` if it holds nothing but folders, as after an input below it was removed.
void remove_if_only_folders(const std::filesystem::path& path) {
  std::error_code failure;
  if (!std::filesystem::is_directory(std::filesystem::symlink_status(path, failure))) return;
  std::vector<std::filesystem::path> folders{path};
  for (std::filesystem::recursive_directory_iterator at{path, failure}, end; !failure && at != end;
       at.increment(failure)) {
    if (!std::filesystem::is_directory(at->symlink_status(failure))) return;
    folders.push_back(at->path());
  }
  for (; !failure && !folders.empty(); folders.pop_back()) ::rmdir(folders.back().c_str());
}

/// Where one attempt downloads the input for `destination`.
std::filesystem::path download_folder(const std::filesystem::path& destination, task_id task, std::uint64_t attempt) {
  constexpr std::size_t digits = 16;
  const std::string name = to_string(task) + "/" + std::to_string(attempt) + "/" + destination.filename().string();
  return destination.parent_path() / (".hive-" + sha256_hex(name).substr(0, digits) + ".part");
}

/// Lists do not cover tasks with another `cwd`, or a read-only one. rename() alone would replace their files.
result<void> move_without_replacing(const std::filesystem::path& from, const std::filesystem::path& to) {
  if (::link(from.c_str(), to.c_str()) == 0) return {};
  if (is_path_taken(to)) return error{errc::already_exists, to.string() + " already exists", {}};
  std::error_code failure;
  std::filesystem::rename(from, to, failure);
  if (!failure) return {};
  return error{errc::failed_precondition, "cannot create " + to.string() + ": " + failure.message(), {}};
}

void pause_unless_stopped(const std::stop_token& stop, std::chrono::milliseconds pause) {
  std::mutex mutex;
  std::unique_lock lock(mutex);
  std::condition_variable_any{}.wait_for(lock, stop, pause, [] { return false; });
}

/// Returns false if the lock is still busy after lock_wait_max.
bool wait_for_cwd_lock(const std::filesystem::path& folder, std::optional<cwd_lock>& lock) {
  const auto deadline = std::chrono::steady_clock::now() + lock_wait_max;
  while (lock.emplace(folder).is_busy()) {
    if (std::chrono::steady_clock::now() > deadline) return false;
    std::this_thread::sleep_for(claim_pause_min);
  }
  return true;
}

}  // namespace

staged_inputs::staged_inputs(task_context& task, client& node, std::filesystem::path folder)
    : task_(task), node_(node), folder_(std::move(folder)), list_(folder_, task.id()) {}

std::optional<task_outcome> staged_inputs::claim_paths(const std::function<void(const std::string&)>& on_wait) {
  const auto known = node_.get_task(task_.id());
  input_list::contents own{
      task_.attempt().value, known ? known->status().created_unix_ms() : 0, input_list::mount_of(folder_), {}, {}, {}};
  for (const v1::FileInput& input : task_.spec().input_files()) {
    if (!needs_claim(input)) continue;
    own.add(input.path(), input.has_file() ? input.file().tree() : std::string{input_list::no_tree});
  }
  std::string waits_for;
  for (auto pause = claim_pause_min; !task_.is_canceled(); pause = std::min(pause * 2, claim_pause_max)) {
    bool has_claimed = false;
    if (const cwd_lock lock{folder_}; !lock.is_busy()) {
      claim_result claim = try_claim(own);
      if (claim.failure) return *std::move(claim.failure);
      has_claimed = claim.waits_for.empty();
      waits_for = std::move(claim.waits_for);
    } else if (waits_for.empty()) {
      waits_for = "waiting for the lock " + lock.path().string();
    }
    // Hashing is slow, so it happens without the lock.
    if (has_claimed && verify_shared()) return std::nullopt;
    release();
    if (!waits_for.empty()) on_wait(waits_for);
    pause_unless_stopped(task_.cancel_token(), pause);
  }
  return task_canceled{};
}

staged_inputs::claim_result staged_inputs::try_claim(input_list::contents own) {
  list_ = input_list{folder_, task_.id()};
  const input_list::contents earlier = list_.read();
  const auto refuse = [this](const std::string& why) {
    return claim_result{{}, task_failure{why + ": see " + list_.describe(), true, {}, {}}};
  };
  const bool is_foreign =
      own.created_unix_ms != 0 && earlier.created_unix_ms != 0 && earlier.created_unix_ms != own.created_unix_ms;
  if (is_foreign && list_.lock() == input_list::lock_state::busy)
    return refuse("a running task of another cluster has inputs in cwd");
  if (!is_foreign && earlier.attempt > own.attempt) return refuse("a later attempt has put its inputs into cwd");

  std::vector<other_list> others = read_overlapping(own);
  if (std::string obstacle = find_obstacle(others, own); !obstacle.empty()) return {std::move(obstacle), {}};
  std::optional<task_failure> conflict;
  std::map<std::string, input_list::entry> shared;
  for (const v1::FileInput& input : task_.spec().input_files()) {
    if (!needs_claim(input)) continue;
    if (earlier.attempt != 0)
      executor::remove_folder(download_folder(folder_ / input.path(), task_.id(), earlier.attempt).string());
    const input_list::entry& entry = own.entries.at(input_list::key_of(input.path()));
    if (entry.modified_ns != 0) {
      shared[input.path()] = entry;
    } else if (auto failure = clear_path(input, earlier, others); failure && !conflict) {
      conflict = std::move(failure);
    }
  }
  list_.remove();
  if (conflict) return {{}, std::move(conflict)};
  // The step runs without a list too: `cwd` may be read-only, with the inputs in a writable folder below it.
  has_list_ = list_.create(own);
  if (!has_list_ && !shared.empty())
    return {"waiting for the path '" + shared.begin()->first + "' in cwd, which another task is using", {}};
  staged_ = std::move(shared);
  for (const auto& one : staged_) {
    const std::string key = input_list::key_of(one.first);
    list_.mark_shared(key);
    for (other_list& other : others) {
      if (other.is_running && other.listed.has_file(key) && !other.listed.shared.contains(key))
        other.file.mark_shared(key);
    }
  }
  return {};
}

std::vector<staged_inputs::other_list> staged_inputs::read_overlapping(const input_list::contents& own) const {
  std::vector<other_list> others;
  for (const task_id task : input_list::tasks_in(folder_)) {
    if (task == task_.id()) continue;
    other_list other{task, input_list{folder_, task}, {}};
    other.listed = other.file.read();
    if (!own.overlaps(other.listed)) continue;
    check_if_running(other);
    others.push_back(std::move(other));
  }
  return others;
}

/// The node alone cannot say that an attempt is over, because a worker that is cut off can still run it. The lock alone
/// can say so only for this machine, because some shared file systems do not share locks.
void staged_inputs::check_if_running(other_list& other) const {
  const input_list::lock_state lock = other.file.lock();
  other.is_running = lock == input_list::lock_state::busy;
  if (other.is_running) return;
  const auto task = node_.get_task(other.task);
  const bool is_known = task && task->status().created_unix_ms() == other.listed.created_unix_ms;
  // If its worker has just crashed, the node will soon notice. A later attempt does not count: it may wait for this
  // one.
  other.is_running =
      is_known && task->status().attempt() == other.listed.attempt &&
      (task->status().state() == v1::TASK_STATE_LEASED || task->status().state() == v1::TASK_STATE_RUNNING);
  const std::string& mount = other.listed.mount;
  if (lock == input_list::lock_state::unknown) {
    other.why_kept = "whose list cannot be locked";
  } else if (!is_known && (mount == input_list::unknown_mount || mount != input_list::mount_of(folder_))) {
    other.is_retryable = !task && task.failure().code != errc::not_found;
    other.why_kept = other.is_retryable ? "whose state cannot be read (" + task.failure().message + ")"
                                        : "which was purged or belongs to another cluster";
  }
}

std::string staged_inputs::find_obstacle(const std::vector<other_list>& others, input_list::contents& own) const {
  for (const v1::FileInput& input : task_.spec().input_files()) {
    if (!needs_claim(input)) continue;
    const std::string key = input_list::key_of(input.path());
    input_list::entry& wanted = own.entries.at(key);
    const std::int64_t modified_ns = modified_ns_of(folder_ / input.path());
    const auto changed = changed_.find(input.path());
    const bool has_changed = changed != changed_.end() && changed->second == modified_ns;
    for (const other_list& other : others) {
      if (!other.is_running || !other.listed.overlaps(input.path())) continue;
      const auto theirs = other.listed.entries.find(key);
      const bool is_same = theirs != other.listed.entries.end() && theirs->second.tree == wanted.tree;
      if (is_same && !input.has_file()) continue;
      if (!is_same || theirs->second.modified_ns != modified_ns || has_changed)
        return "waiting for the path '" + input.path() + "' in cwd, which " + to_string(other.task) + " is using";
      wanted.modified_ns = modified_ns;
    }
  }
  return {};
}

std::optional<task_failure> staged_inputs::clear_path(const v1::FileInput& input, const input_list::contents& earlier,
                                                      std::vector<other_list>& others) {
  const std::filesystem::path path = folder_ / input.path();
  const std::string key = input_list::key_of(input.path());
  // If several tasks list the path, the owner is one whose input has the file's modification time.
  const other_list* owner = nullptr;
  bool is_unchanged = false;
  for (const other_list& other : others) {
    if (is_unchanged || !other.listed.has_file(key)) continue;
    owner = &other;
    is_unchanged = other.listed.entries.at(key).modified_ns == modified_ns_of(path);
  }
  if (!is_unchanged && earlier.has_file(key) && is_path_taken(path))
    clear_own_leftover(input.path(), earlier.entries.at(key).tree);
  std::optional<task_failure> conflict;
  if (owner != nullptr && is_path_taken(path)) conflict = clear_other_leftover(input.path(), *owner);
  if (input.has_file() && !conflict) remove_if_only_folders(path);
  if (is_path_taken(path)) {
    if (!input.has_file()) return std::nullopt;  // the user's file may stand in for a null input
    return conflict ? *conflict : path_is_taken(input.path(), "remove it, or give the input another path");
  }
  for (other_list& other : others) {
    if (other.is_running || !other.why_kept.empty() || other.listed.entries.erase(key) == 0) continue;
    executor::remove_folder(download_folder(path, other.task, other.listed.attempt).string());
    other.file.rewrite(other.listed);
    if (other.listed.entries.empty()) other.file.remove();
  }
  return std::nullopt;
}

void staged_inputs::clear_own_leftover(const std::string& path, const std::string& tree) {
  const std::filesystem::path leftover = folder_ / path;
  if (has_content(leftover, tree)) return executor::remove_folder(leftover.string());
  std::string kept = path + ".hive-saved";
  for (int number = 2; is_path_taken(folder_ / kept); ++number) kept = path + ".hive-saved-" + std::to_string(number);
  std::error_code failure;
  std::filesystem::rename(leftover, folder_ / kept, failure);
  if (failure) return;
  task_.log(v1::TaskLogChunk::STREAM_STDERR,
            "[hive: input '" + path + "' of an earlier attempt had changed, and was saved as '" + kept + "']\n");
}

std::optional<task_failure> staged_inputs::clear_other_leftover(const std::string& path, const other_list& owner) {
  const std::filesystem::path leftover = folder_ / path;
  const std::string origin = "it is an input of " + to_string(owner.task);
  const std::string by_hand = "; if that task no longer runs, remove the input and " + owner.file.describe();
  if (!owner.why_kept.empty()) return path_is_taken(path, origin + ", " + owner.why_kept + by_hand, owner.is_retryable);
  // The time tells the input from a copy that the user has put in its place. It is read last, because hashing is slow.
  const input_list::entry& entry = owner.listed.entries.at(input_list::key_of(path));
  if (!has_content(leftover, entry.tree) || modified_ns_of(leftover) != entry.modified_ns) {
    return path_is_taken(path, to_string(owner.task) +
                                   " left an input there when its worker crashed, but the file has changed since and "
                                   "may be yours; move or remove it, and remove " +
                                   owner.file.describe());
  }
  executor::remove_folder(leftover.string());
  if (is_path_taken(leftover)) return path_is_taken(path, origin + ", and this worker cannot remove it" + by_hand);
  task_.log(v1::TaskLogChunk::STREAM_STDERR,
            "[hive: removed input '" + path + "', which " + to_string(owner.task) + " had left behind]\n");
  return std::nullopt;
}

task_failure staged_inputs::path_is_taken(const std::string& path, const std::string& advice, bool is_retryable) const {
  const std::string place = (folder_ / path).string();
  return {"input '" + path + "': already_exists: " + place + " already exists: " + advice, is_retryable, {}, {}};
}

bool staged_inputs::verify_shared() {
  const auto changed = std::ranges::find_if(
      staged_, [this](const auto& one) { return !has_content(folder_ / one.first, one.second.tree); });
  if (changed == staged_.end()) return true;
  changed_[changed->first] = changed->second.modified_ns;
  return false;
}

result<void> staged_inputs::place(const v1::FileInput& input, const fetcher& fetch) {
  if (staged_.contains(input.path())) return {};
  const std::filesystem::path path = folder_ / input.path();
  const std::filesystem::path download = download_folder(path, task_.id(), task_.attempt().value);
  executor::remove_folder(download.string());
  result<void> placed = fetch(download / path.filename());
  if (placed) placed = move_without_replacing(download / path.filename(), path);
  executor::remove_folder(download.string());
  if (!placed) return placed;
  const input_list::entry& entry = staged_[input.path()] = {input.file().tree(), modified_ns_of(path)};
  if (has_list_) list_.append(input_list::key_of(input.path()), entry);
  return {};
}

void staged_inputs::hide_list() {
  std::optional<cwd_lock> lock;
  if (has_list_ && wait_for_cwd_lock(folder_, lock)) list_.move_to_attribute();
}

/// Folders are exempt, because programs add harmless files to them, such as Python's `__pycache__`.
std::optional<task_failure> staged_inputs::check_shared_files() const {
  const input_list::contents listed = list_.read();
  for (const auto& [input, entry] : staged_) {
    const std::filesystem::path path = folder_ / input;
    std::error_code ignored;
    if (!listed.shared.contains(input_list::key_of(input)) || !std::filesystem::is_regular_file(path, ignored) ||
        modified_ns_of(path) == entry.modified_ns || has_content(path, entry.tree))
      continue;
    return task_failure{
        "input '" + input + "' was changed, but parallel tasks in this cwd shared it; change a copy, or leave cwd out",
        true,
        {},
        {}};
  }
  return std::nullopt;
}

void staged_inputs::release() {
  const auto staged = std::exchange(staged_, {});
  const bool has_list = std::exchange(has_list_, false);
  if (staged.empty() && !has_list) return;
  std::optional<cwd_lock> lock;
  if (!wait_for_cwd_lock(folder_, lock)) return;  // the inputs stay behind, as after a crash
  // A worker that was cut off can still be here when the next attempt has begun.
  if (input_list{folder_, task_.id()}.read().attempt > task_.attempt().value) return;
  const input_list::contents listed = list_.read();
  std::vector<input_list::contents> others;
  for (const task_id task : input_list::tasks_in(folder_)) {
    if (task != task_.id()) others.push_back(input_list{folder_, task}.read());
  }
  for (const auto& one : staged) {
    const std::string key = input_list::key_of(one.first);
    const auto shares_it = [&](const input_list::contents& other) {
      return other.has_file(key) && other.entries.at(key) == one.second;
    };
    // A list that could not be written, as on a full disk, is no reason to leave inputs behind.
    if ((!has_list || listed.entries.contains(key)) && std::ranges::none_of(others, shares_it))
      executor::remove_folder((folder_ / one.first).string());
  }
  if (has_list && listed.attempt != 0) list_.remove();
}

}  // namespace hive::apps
